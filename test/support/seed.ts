import fc from 'fast-check'
import { IS_SHORT } from './rounds.ts'

// The tests that every change must pass use a fixed seed. `npm run test:all` uses a random seed, and reports it on
// failure.
if (IS_SHORT) fc.configureGlobal({ seed: 1 })
