import { serveSeeds } from '../support/seed-worker.ts'
import { run } from './run.ts'

serveSeeds(run)
