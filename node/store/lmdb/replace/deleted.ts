import { closeSync, createReadStream, createWriteStream, fstatSync, openSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { setTimeout as after } from 'node:timers/promises'
import { reasonOf } from '../../../../proto/util/reason.ts'
import { EVENT_LOOP } from '../../../shared/event-loop.ts'
import { DATA_FILE, hasData, inodeOf, isMissing, OWNER_ONLY_FILE, prepareDirectory } from '../../directory/directory.ts'
import { type Lock, lockDirectory } from '../../directory/lock.ts'
import type { DurableStore } from '../../durable-store.ts'
import { StoreError } from '../../errors.ts'
import { readState, type StoreLog } from '../../format/node-state.ts'
import type { Tables } from '../../tables.ts'
import { DirectorySegmentFiles, segmentFile } from '../../wal/files.ts'
import { type SegmentLogOptions, SegmentLogPlace } from '../../wal/segments.ts'
import { SYNC_MARK_FILE } from '../../wal/sync-mark.ts'
import type { DataFile } from '../data-file.ts'
import { rewriteTables } from '../opening.ts'
import type { CarryOver, SavedDataFile } from './carry-over.ts'
import { Replacement } from './replacement.ts'

/** How long `openSaved` waits after an error before it tries to restore the files again, in ms. */
const RETRY_DELAY_MS = 1_000

/** The parts of an open store. */
export interface StoreParts {
  readonly file: DataFile
  readonly tables: Tables
  readonly segments: DirectorySegmentFiles
  readonly logOptions: SegmentLogOptions
  readonly carryOver: CarryOver
}

/**
 * Detects that the files of an open store were deleted, and writes them again. It owns the directory's lock, which may have to be
 * taken again. `DeletionRecovery` decides when to save.
 */
export class FileSaver {
  readonly #path: string
  readonly #parts: StoreParts
  /** Whether `stat` and `fstat` report the same inode for the data file. On some network file systems they do not. */
  readonly #hasStableInode: boolean
  #lock: Lock
  /**
   * Whether this process has started to recreate the store's deleted files. If so, any data file in the directory was
   * written by this process and is safe to overwrite.
   */
  #isSaving = false

  constructor(parts: StoreParts, lock: Lock) {
    this.#path = parts.file.place
    this.#parts = parts
    this.#hasStableInode = inodeOf(join(this.#path, DATA_FILE)) === fstatSync(parts.file.descriptor).ino
    this.#lock = lock
  }

  /** Whether the data file's path still refers to the file that we have open. If not, a restart would not find our data. */
  isDataFileInPlace(): boolean {
    const { file } = this.#parts
    const found = inodeOf(join(this.#path, DATA_FILE))
    if (file.isBeingReplaced || found === undefined || found === fstatSync(file.descriptor).ino) return true
    return found !== null && !this.#hasStableInode
  }

  /** See `OpenStorage.isDeleted`. */
  isDeleted(): boolean {
    const { file, segments } = this.#parts
    if (!file.isBeingReplaced && fstatSync(file.descriptor).nlink === 0) return true
    return this.isDataFileInPlace() && (segments.isDeleted() || !this.#lock.isHeld())
  }

  /** See `OpenStorage.save`. */
  async save(checkpoint: <T>(act: () => T) => Promise<T>): Promise<void> {
    const path = this.#path
    const { file, tables, segments, logOptions, carryOver } = this.#parts
    const closed = segments.close()
    prepareDirectory(path)
    // Create an empty log segment right away, in case we crash while recreating the deleted files. A node that
    // restarts in an empty directory would form a new cluster, whereas a node that finds only a log segment refuses
    // to start.
    closeSync(openSync(join(path, segmentFile(1)), 'a', OWNER_ONLY_FILE))
    await closed
    await this.#lockAgain()
    const { log, snapshot } = await checkpoint(() => ({ ...readState(tables, path), snapshot: file.lmdb.snapshot() }))
    try {
      if (log !== null) await writeEmptyLog(path, log, logOptions)
      await rewriteTables(file.lmdb, snapshot)
      if (log !== null)
        carryOver.keepSaved(path, join(path, segmentFile(log.position.segment)), () =>
          writeEmptyLog(path, log, logOptions),
        )
    } finally {
      snapshot.release()
    }
    if (!this.#lock.isHeld()) throw new StoreError('unusable', `the files in ${path} were deleted again.`)
  }

  unlock(): Promise<void> {
    return this.#lock.unlock()
  }

  /**
   * Reacquires the directory lock if it was lost. Throws if another process is using the directory or has left its own
   * data file there.
   */
  async #lockAgain(): Promise<void> {
    const path = this.#path
    if (!this.#lock.isHeld()) {
      await this.#lock.unlock()
      this.#lock = await lockDirectory(path).catch((thrown: unknown) => {
        // If the data file has been deleted, closing the store would lose its data. In that case, use the error code
        // `unusable`, which the caller handles by keeping the store open and retrying.
        throw this.isDataFileInPlace() ? thrown : new StoreError('unusable', reasonOf(thrown), thrown)
      })
      this.#isSaving = false
    }
    if (!this.#isSaving && hasData(path) && !this.isDataFileInPlace()) {
      const message = `another ${DATA_FILE} is in ${path} now; move it away so that the node can save its own data there.`
      throw new StoreError('unusable', message)
    }
    this.#isSaving = true
  }
}

/** No records are needed, because the tables already contain all data. */
function writeEmptyLog(directory: string, { storeId, position }: StoreLog, options: SegmentLogOptions): Promise<void> {
  return new Promise((resolve, reject) => {
    // The old log may have advanced beyond `position`, with writes that were never reported as durable.
    rmSync(join(directory, SYNC_MARK_FILE), { force: true })
    const segments = new DirectorySegmentFiles(directory, reject)
    new SegmentLogPlace(segments, EVENT_LOOP.soon, options).beginAt(storeId, position, () => resolve())
  })
}

/**
 * Opens the store, first restoring any deleted files from the data that `keepSaved` preserved. Retries if the files
 * disappear again, and reports each error to the `failed` callback.
 */
export async function openSaved(
  directory: string,
  carryOver: CarryOver,
  open: () => Promise<DurableStore>,
  failed: (why: unknown) => void = () => undefined,
): Promise<DurableStore> {
  const data = carryOver.savedIn(directory)
  if (data === null) return open()
  let isReplaced = false
  const isLost = (): boolean => isReplaced || isMissing(join(directory, DATA_FILE)) || isMissing(data.segment)
  for (;;) {
    try {
      if (isLost()) await restoreFiles(directory, data)
      isReplaced = false
      const store = await open()
      if (store.restored.identity !== null) {
        carryOver.release()
        return store
      }
      // The files vanished after our check, so `open` created an empty store. Restore the files and try again.
      isReplaced = true
      await store.close()
    } catch (thrown) {
      if (!isLost()) throw thrown
      failed(thrown)
      await after(RETRY_DELAY_MS)
    }
  }
}

async function restoreFiles(directory: string, { descriptor, writeLog }: SavedDataFile): Promise<void> {
  prepareDirectory(directory)
  const lock = await lockDirectory(directory)
  try {
    await writeLog()
    const replacement = Replacement.begin(directory)
    const copy = createWriteStream(replacement.file, { mode: OWNER_ONLY_FILE })
    await pipeline(createReadStream('', { fd: descriptor, start: 0, autoClose: false }), copy)
    await replacement.finish()
    replacement.install()
  } finally {
    await lock.unlock()
  }
}
