import fc from 'fast-check'
import { IS_SHORT } from './rounds.ts'

// Short test runs use a fixed seed, so that their results are reproducible. `npm run test:all` uses a random seed, and
// reports the seed on failure.
if (IS_SHORT) fc.configureGlobal({ seed: 1 })
