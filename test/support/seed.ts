import fc from 'fast-check'
import { IS_SHORT } from './rounds.ts'

// Every change must pass the short test runs, so they use a fixed seed to be repeatable. `npm run test:all` uses a
// random seed, and reports the seed on failure.
if (IS_SHORT) fc.configureGlobal({ seed: 1 })
