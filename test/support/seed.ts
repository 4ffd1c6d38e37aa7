import fc from 'fast-check'
import { IS_SHORT } from './rounds.ts'

// Use a fixed seed in the short test runs, which every change must pass. `npm run test:all` uses a random seed, and
// reports the seed on failure.
if (IS_SHORT) fc.configureGlobal({ seed: 1 })
