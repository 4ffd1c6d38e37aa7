// The platform must be replaced before the product's modules capture it.
import './platform.ts'
// Loading a module during a run would make the first run of a thread differ from the later ones.
import '../../client/admin/modules/compile-cache.ts'
import '../../lang/module/data-model.ts'
import { serveSeeds } from '../support/seed-worker.ts'
import { run } from './run.ts'

serveSeeds(run)
