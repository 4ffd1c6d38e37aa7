// The platform must be replaced before the product's modules capture it.
import './platform.ts'
import { parentPort } from 'node:worker_threads'
// Loading a module during a run would make the first run of a thread differ from the later ones.
import '../../client/admin/modules/compile-cache.ts'
import '../../lang/module/data-model.ts'
import { loadOpen } from '../../node/store/lmdb/library.ts'
import { run } from './run.ts'

export interface Job {
  readonly seed: number
  readonly isTraced?: boolean
  /** The index of a mutant in a build that has them. */
  readonly mutant?: number
}

await loadOpen('')
parentPort?.on('message', async ({ seed, isTraced, mutant }: Job) => {
  Object.assign(globalThis, { activeMutant: mutant })
  parentPort?.postMessage(await run(seed, isTraced ? (line) => parentPort?.postMessage(line) : undefined))
})
