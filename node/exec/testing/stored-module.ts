import { compileModule } from '../../../lang/index.ts'
import type { StoredModule } from '../../../proto/gen/decree/v1/store.ts'
import { PREVIOUS_RELEASE } from '../../../proto/wire/features.ts'

/** Compiles a module for deployment, as the admin client would. */
export function storedModule(source: string): StoredModule {
  const module = compileModule(source)
  const programs = module.programs.map(({ name, canWrite, text }) => ({ name, canWrite, text }))
  return { name: module.name, hash: '', deployedMs: 0, programs, source, description: '', indexes: [] }
}

/** The request that deploys a module. `indexes` contains definitions. */
export function deploymentOf(module: StoredModule, indexes: string[] = [], level: number = PREVIOUS_RELEASE.level) {
  return { module: undefined, leveledModule: { module, level, indexes } }
}
