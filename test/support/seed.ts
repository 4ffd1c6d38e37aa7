import fc from 'fast-check'
import { IS_SHORT } from './rounds.ts'

// What every change must pass is the same each time. `npm run test:all` draws new values, and names the seed of a failure.
if (IS_SHORT) fc.configureGlobal({ seed: 1 })
