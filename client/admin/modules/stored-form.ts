import { definitionOf } from '../../../lang/indexes/definition.ts'
import type { Module } from '../../../lang/module/module.ts'
import { type DeployModuleRequest, StoredModule } from '../../../proto/gen/decree/v1/store.ts'
import { LEVEL, PREVIOUS_RELEASE } from '../../../proto/wire/features.ts'
import { packModule } from '../../../proto/wire/packed-module.ts'
import { descriptionOf } from './description.ts'

/** Returns the request that deploys a module, and the module's stored size. */
export function storedFormOf(module: Module, source: string): { request: DeployModuleRequest; bytes: number } {
  const programs = module.programs.map(({ name, canWrite, text }) => ({ name, canWrite, text }))
  const description = descriptionOf(module)
  const stored = packModule({ name: module.name, source, description, programs, indexes: [], hash: '', deployedMs: 0 })
  // The limits include the fields that the leader sets. An index's id takes at most two bytes, as 128 does.
  const added = { hash: '0'.repeat(64), deployedMs: Date.now(), indexes: module.indexes.map(() => 128) }
  const bytes = StoredModule.encode({ ...stored, ...added }).finish().byteLength
  const level = module.needsLatestRelease ? LEVEL : PREVIOUS_RELEASE.level
  const leveledModule = { module: stored, level, indexes: module.indexes.map(definitionOf) }
  return { request: { module: undefined, leveledModule }, bytes }
}
