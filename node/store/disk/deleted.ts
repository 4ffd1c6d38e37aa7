import { closeSync, fstatSync, openSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as after } from 'node:timers/promises'
import { reasonOf } from '../../../proto/util/reason.ts'
import { EVENT_LOOP } from '../../shared/event-loop.ts'
import { DATA_FILE, inodeOf, isMissing, OWNER_ONLY_FILE, prepareDirectory } from '../directory/directory.ts'
import { type Lock, lockDirectory } from '../directory/lock.ts'
import type { DurableStore } from '../durable-store.ts'
import { StoreError } from '../errors.ts'
import { readState, type StoreLog } from '../format/node-state.ts'
import { directoryFiles } from '../sorted/files.ts'
import { isEngineFile } from '../sorted/list.ts'
import type { Rescue } from '../sorted/rescue.ts'
import type { SortedTables } from '../sorted/tables.ts'
import { DirectorySegmentFiles, segmentFile } from '../wal/files.ts'
import { type SegmentLogOptions, SegmentLogPlace } from '../wal/segments.ts'
import { SYNC_MARK_FILE } from '../wal/sync-mark.ts'
import { NEW_STUB_FILE, removeFiles } from './contents.ts'
import { tidyUp } from './conversion.ts'

/** How long `CarryOver.open` waits after an error before it tries to restore the files again, in ms. */
const RETRY_DELAY_MS = 1_000

/** The parts of an open store. */
interface StoreParts {
  readonly tables: SortedTables
  readonly segments: DirectorySegmentFiles
  readonly logOptions: SegmentLogOptions
  readonly carryOver: CarryOver
}

/**
 * Detects that the files of an open store were deleted, and writes them again. It owns the directory's lock, which may have to be
 * taken again. `DeletionRecovery` decides when to save.
 *
 * The stub never changes, so it stands for the directory: it stays open, and shows whether the files were moved or deleted.
 */
export class FileSaver {
  readonly #path: string
  readonly #parts: StoreParts
  #lock: Lock
  #stub: number | undefined
  /** Whether `stat` and `fstat` report the same inode for the stub. On some network file systems they do not. */
  #hasStableInode = true
  /** Whether this process has begun to write the files again, so that any stub in the directory is its own. */
  #isSaving = false

  constructor(parts: StoreParts, lock: Lock) {
    this.#path = parts.tables.place
    this.#parts = parts
    this.#lock = lock
  }

  /** Call this once the stub is in place. */
  begin(): void {
    const path = join(this.#path, DATA_FILE)
    this.#stub = openSync(path, 'r')
    this.#hasStableInode = inodeOf(path) === fstatSync(this.#stub).ino
    this.#parts.tables.attach()
  }

  /** Whether the stub's path still refers to the file that is open. If not, a restart would not find this store. */
  isInPlace(): boolean {
    const found = inodeOf(join(this.#path, DATA_FILE))
    if (this.#stub === undefined || found === undefined || found === fstatSync(this.#stub).ino) return true
    return found !== null && !this.#hasStableInode
  }

  /** Whether the files are elsewhere now, where a second process could open them. */
  isMoved(): boolean {
    return this.#stub !== undefined && !this.isInPlace() && fstatSync(this.#stub).nlink > 0
  }

  /** See `OpenStorage.isDeleted`. If the result is true, the tables stop using the directory. */
  isDeleted(): boolean {
    const { tables, segments } = this.#parts
    const isDeleted = this.isInPlace()
      ? segments.isDeleted() || !this.#lock.isHeld() || lacksAny(this.#path, tables.names)
      : !this.isMoved()
    if (isDeleted) tables.detach()
    return isDeleted
  }

  /** See `OpenStorage.save`. */
  async save(checkpoint: <T>(act: () => T) => Promise<T>): Promise<void> {
    const path = this.#path
    const { tables, segments, logOptions, carryOver } = this.#parts
    const closed = segments.close()
    claimDirectory(path)
    await closed
    await this.#lockAgain()
    const { log, rescuing } = await checkpoint(() => ({ ...readState(tables, path), rescuing: tables.rescue() }))
    const rescue = await rescuing
    if (log === null) return
    const saved = { directory: path, rescue, log, logOptions }
    await writeFiles(saved)
    carryOver.keep({ ...saved, rescue: rescue.reopen(directoryFiles(path)) })
    if (!this.#lock.isHeld()) throw new StoreError('unusable', `the files in ${path} were deleted again.`)
  }

  unlock(): Promise<void> {
    if (this.#stub !== undefined) closeSync(this.#stub)
    this.#stub = undefined
    return this.#lock.unlock()
  }

  /** Takes the lock again if it was lost. Throws if another process is using the directory, or has left its own data there. */
  async #lockAgain(): Promise<void> {
    const path = this.#path
    if (!this.#lock.isHeld()) {
      await this.#lock.unlock()
      this.#lock = await lockDirectory(path).catch((thrown: unknown) => {
        // Closing a store whose files are deleted would lose its data. The code `unusable` keeps it open.
        throw this.isInPlace() ? thrown : new StoreError('unusable', reasonOf(thrown), thrown)
      })
      this.#isSaving = false
    }
    this.#isSaving ||= this.isInPlace() || isMissing(join(path, DATA_FILE))
    if (this.#isSaving) return
    const message = `the files of another node are in ${path} now; move them away so that this node can save its own data there.`
    throw new StoreError('unusable', message)
  }
}

/** Files that have been written again, and that are still open. */
interface Saved {
  readonly directory: string
  readonly rescue: Rescue
  readonly log: StoreLog
  readonly logOptions: SegmentLogOptions
}

/**
 * Keeps the rewritten files open until the store has been opened again, in case they are deleted a second time. Pass the same
 * object to every opening, and call `release` if no opening will follow.
 */
export class CarryOver {
  #saved: Saved | null = null

  keep(saved: Saved): void {
    this.release()
    this.#saved = saved
  }

  /** Opens the store, after restoring the kept files if necessary. Retries if they disappear again, and reports each error. */
  async open(
    directory: string,
    open: () => Promise<DurableStore>,
    failed?: (why: unknown) => void,
  ): Promise<DurableStore> {
    const saved = this.#saved
    if (saved?.directory !== directory) return open()
    const names = [DATA_FILE, segmentFile(saved.log.position.segment), ...saved.rescue.names]
    let isReplaced = false
    const isLost = (): boolean => isReplaced || lacksAny(directory, names)
    for (;;) {
      try {
        if (isLost()) await restoreFiles(saved, isReplaced)
        isReplaced = false
        const store = await open()
        if (store.restored.identity !== null) {
          this.release()
          return store
        }
        // The files vanished after the check, so `open` has created an empty store.
        isReplaced = true
        await store.close()
      } catch (thrown) {
        if (!isLost()) throw thrown
        failed?.(thrown)
        await after(RETRY_DELAY_MS)
      }
    }
  }

  /** Closes the kept files. Idempotent. */
  release(): void {
    this.#saved?.rescue.close()
    this.#saved = null
  }
}

/** One listing is cheaper than a call for each file, but may miss a file that is being replaced. */
function lacksAny(directory: string, names: readonly string[]): boolean {
  let listed: ReadonlySet<string> = new Set()
  try {
    listed = new Set(readdirSync(directory))
  } catch {
    // `isMissing` tells a deleted directory from an unreadable one.
  }
  return names.some((name) => !listed.has(name) && isMissing(join(directory, name)))
}

/** After a crash, a node that found an empty directory would form a new cluster. An empty segment makes it refuse to start. */
function claimDirectory(directory: string): void {
  prepareDirectory(directory)
  closeSync(openSync(join(directory, segmentFile(1)), 'a', OWNER_ONLY_FILE))
}

/** The log needs no records, because the tables contain all data. Until it is complete, the directory does not open. */
async function writeFiles({ directory, rescue, log, logOptions }: Saved): Promise<void> {
  await rescue.restore(directoryFiles(directory))
  tidyUp(directory)
  // The old log may have advanced beyond the position, with writes that were never reported as durable.
  rmSync(join(directory, SYNC_MARK_FILE), { force: true })
  await new Promise<void>((resolve, reject) => {
    const segments = new DirectorySegmentFiles(directory, reject)
    new SegmentLogPlace(segments, EVENT_LOOP.soon, logOptions).beginAt(log.storeId, log.position, () => resolve())
  })
}

async function restoreFiles(saved: Saved, isReplaced: boolean): Promise<void> {
  const { directory } = saved
  claimDirectory(directory)
  const lock = await lockDirectory(directory)
  try {
    // The files of an empty store can have the same names as the saved ones.
    removeFiles(directory, (name) => name === NEW_STUB_FILE || (isReplaced && isEngineFile(name)))
    await writeFiles(saved)
  } finally {
    await lock.unlock()
  }
}
