import { resolve } from 'node:path'
import type { RestoreRequest } from '../../proto/gen/decree/v1/store.ts'
import { ACCESS_KEY } from '../access/index.ts'
import { asBuffer } from '../codec/records.ts'
import { decodeRestoreChunk } from '../exec/index.ts'
import { BulkLoad, beginStaging, encodePatch, type Staging } from '../store/index.ts'

/** Starts a single node in a new directory, has it merge a decree without entries and then the request, and stops it. */
type RestoreOnNode = (directory: string, request: RestoreRequest) => Promise<unknown>

/**
 * Restores a backup into a directory without data, bypassing the log and consensus. A real node first restores the backup without
 * its entries, so the new cluster gets its id, revision, time and source as in any restore. The entries are then added to its files.
 */
export class DirectoryRestore {
  readonly #staging: Staging
  readonly #restoreOnNode: RestoreOnNode
  #load: BulkLoad | undefined

  static async begin(directory: string, restoreOnNode: RestoreOnNode): Promise<DirectoryRestore> {
    return new DirectoryRestore(await beginStaging(resolve(directory)), restoreOnNode)
  }

  private constructor(staging: Staging, restoreOnNode: RestoreOnNode) {
    this.#staging = staging
    this.#restoreOnNode = restoreOnNode
  }

  /** Takes the chunks in order, from the first one. Returns the number of entries so far. */
  async write(request: RestoreRequest): Promise<number> {
    if (request.undo) {
      this.#staging.undo()
      if (!this.#staging.wasInterrupted) throw new Error('no restore is in progress, so there is nothing to undo.')
      return 0
    }
    const patch = decodeRestoreChunk(request)
    if ('code' in patch) throw new Error(patch.message)
    if (this.#load === undefined) {
      const empty = asBuffer(encodePatch({ ...patch, entries: new Map() }))
      await this.#restoreOnNode(this.#staging.path, { ...request, entries: 0, patch: empty })
      this.#load = await BulkLoad.open(this.#staging.path)
    }
    // As in `activateRestoredTokens`, the tokens count as written by the restore.
    const value = patch.entries.get(ACCESS_KEY)?.value
    const { revision } = this.#load
    await this.#load.add(
      value ? new Map(patch.entries).set(ACCESS_KEY, { revision, version: 0, value }) : patch.entries,
    )
    const restored = request.from + patch.entries.size
    if (restored < request.entries) return restored
    await this.#load.finish()
    this.#staging.install()
    return restored
  }

  /** Unless the restore has finished or was undone, no node can start in the directory afterwards. */
  async close(): Promise<void> {
    await this.#load?.close()
    await this.#staging.close()
  }
}
