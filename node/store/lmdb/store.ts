import { closeSync, fstatSync, openSync, readdirSync, rmSync, statSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { reasonOf } from '../../../proto/util/reason.ts'
import { ADMIN_TOKEN_FILE } from '../../../proto/util/secret.ts'
import { EVENT_LOOP } from '../../shared/event-loop.ts'
import {
  DAMAGED_DIRECTORY,
  DATA_FILE,
  hasData,
  inodeOf,
  OWNER_ONLY_FILE,
  prepareDirectory,
  restrictToOwner,
} from '../directory/directory.ts'
import { isLockFile, type Lock, lockDirectory } from '../directory/lock.ts'
import { checkFreeSpace, diskSpaceAt, SPACE_CHECK_FILE } from '../directory/space.ts'
import { type DurableStore, type DurableStoreOptions, openStore } from '../durable-store.ts'
import { StoreError } from '../errors.ts'
import { readState, type StoreLog } from '../format/node-state.ts'
import type { OpenStorage, Storage, StorageUsage } from '../storage.ts'
import { DirectorySegmentFiles, isSegmentFile, isSpareFile, type OnSync, segmentFile } from '../wal/files.ts'
import { SEGMENT_LOG_DEFAULTS, type SegmentLogOptions, SegmentLogPlace } from '../wal/segments.ts'
import { SYNC_MARK_FILE } from '../wal/sync-mark.ts'
import { openDataFile } from './data-file.ts'
import { rewriteTables } from './opening.ts'
import type { DataFileEvents } from './progress.ts'
import { CRASH_RECORD_FILE } from './repair/crash-record.ts'
import { DAMAGE_MARKER_FILE, throwIfMarkedDamaged } from './repair/damage.ts'
import { checkDigest } from './repair/digest.ts'
import { COPY_DIRECTORY, RECEIVED_DIRECTORY, Replacement, STAGING_DIRECTORY } from './replace/replacement.ts'
import { keepSaved, openSaved } from './replace/saved.ts'
import { offerDataFile, ReceivedDataFile } from './replace/transfer.ts'

/**
 * Opens a store in `directory`, creating the directory if necessary. The directory stays locked until the store is
 * closed.
 *
 * Rejects with a StoreError: `locked`, `newer_format`, `corrupt` or `unusable`.
 */
export function openLmdbStore(directory: string, options: Partial<LmdbStoreOptions> = {}): Promise<DurableStore> {
  return openSaved(resolve(directory), () => openStore(lmdbStorage(directory, options), options), options.onDeleted)
}

/** Returns a `Storage` that keeps its data in `directory`. The directory is created if necessary. */
export function lmdbStorage(directory: string, options: Partial<LmdbStoreOptions> = {}): Storage {
  return { open: (failed) => openDirectory(resolve(directory), options, failed) }
}

async function openDirectory(
  path: string,
  options: Partial<LmdbStoreOptions>,
  failed: (failure: unknown) => void,
): Promise<OpenStorage> {
  prepareDirectory(path)
  const lock = await lockDirectory(path)
  try {
    throwIfMarkedDamaged(path)
    checkDirectoryContents(path, options)
    restrictToOwner(path)
    await checkDigest(path)
    // An interrupted compaction may have filled the disk with a partial copy of the data file. Remove the copy before
    // checking for free space.
    Replacement.removeLeftovers(path)
    checkFreeSpace(path)
    const fail = (failure: unknown): void => failed(hasData(path) ? failure : filesMovedError(path))
    const data = await openDataFile(path, options, fail)
    const files = new DirectorySegmentFiles(path, fail, options.onSync, options.slowSyncMs)
    return createOpenStorage(path, data, lock, files, { ...SEGMENT_LOG_DEFAULTS, ...options })
  } catch (thrown) {
    await lock.unlock()
    throw thrown
  }
}

/** Options for an lmdb store. Production code needs only the callbacks. The other options exist for tests. */
export interface LmdbStoreOptions extends DurableStoreOptions, SegmentLogOptions, DataFileEvents {
  readonly onSync: OnSync
  /** A disk sync counts as slow if it takes longer than this many ms. See `DiskSync`. */
  readonly slowSyncMs: number
  /** Whether a file that is not the store's may be in a new data directory. */
  readonly isExpectedFile: (name: string) => boolean
}

/**
 * Creates the `OpenStorage` for a data directory. The tables are in lmdb's data file, and the log is in separate files.
 */
function createOpenStorage(
  path: string,
  { file, tables }: Awaited<ReturnType<typeof openDataFile>>,
  firstLock: Lock,
  files: DirectorySegmentFiles,
  options: SegmentLogOptions,
): OpenStorage {
  const data = join(path, DATA_FILE)
  /** Whether `stat` and `fstat` report the same inode for the data file. On some network file systems they do not. */
  const hasStableInode = inodeOf(data) === fstatSync(file.descriptor).ino
  let lock = firstLock
  /**
   * Whether this process has started to recreate the store's deleted files. If so, any data file in the directory was
   * written by this process and is safe to overwrite.
   */
  let isSaving = false

  /**
   * Whether the data file's path still refers to the file that we have open. If not, a restart would not find our data.
   */
  const isDataFileInPlace = (): boolean => {
    const found = inodeOf(data)
    if (file.isBeingReplaced || found === undefined || found === fstatSync(file.descriptor).ino) return true
    return found !== null && !hasStableInode
  }

  const isDeleted = (): boolean =>
    (!file.isBeingReplaced && fstatSync(file.descriptor).nlink === 0) ||
    (isDataFileInPlace() && (files.isDeleted() || !lock.isHeld()))

  /**
   * Reacquires the directory lock if it was lost. Throws if another process is using the directory or has left its own
   * data file there.
   */
  const lockAgain = async (): Promise<void> => {
    if (!lock.isHeld()) {
      await lock.unlock()
      lock = await lockDirectory(path).catch((thrown: unknown) => {
        // If the data file has been deleted, closing the store would lose its data. In that case, use the error code
        // `unusable`, which the caller handles by keeping the store open and retrying.
        throw isDataFileInPlace() ? thrown : new StoreError('unusable', reasonOf(thrown), thrown)
      })
      isSaving = false
    }
    if (!isSaving && hasData(path) && !isDataFileInPlace()) {
      const message = `another ${DATA_FILE} is in ${path} now; move it away so that the node can save its own data there.`
      throw new StoreError('unusable', message)
    }
    isSaving = true
  }

  /** Creates an empty log. No records are needed, because the tables already contain all data. */
  const rewriteLog = ({ storeId, position }: StoreLog): Promise<void> =>
    new Promise((resolve, reject) => {
      // The old log may have advanced beyond `position`, with writes that were never reported as durable.
      rmSync(join(path, SYNC_MARK_FILE), { force: true })
      const rewritten = new DirectorySegmentFiles(path, reject)
      new SegmentLogPlace(rewritten, EVENT_LOOP.soon, options).beginAt(storeId, position, () => resolve())
    })

  const fileSizes = (): Pick<StorageUsage, 'fileBytes' | 'logReserveBytes'> => {
    const sizeOf = (names: readonly string[]): number =>
      names.reduce((sum, name) => sum + statSync(join(path, name)).size, 0)
    try {
      const names = readdirSync(path)
      const logReserveBytes = sizeOf(names.filter((name) => files.isReserve(name)))
      return { fileBytes: sizeOf(names.filter(isDataFile)), logReserveBytes }
    } catch {
      // A file may have been removed during the measurement. Ignore the error, because usage is measured again soon.
      return { fileBytes: 0, logReserveBytes: 0 }
    }
  }

  return {
    tables,
    log: new SegmentLogPlace(files, EVENT_LOOP.soon, options),
    isDeleted,
    save: async (checkpoint) => {
      const closed = files.close()
      prepareDirectory(path)
      // Create an empty log segment right away, in case we crash while recreating the deleted files. A node that
      // restarts in an empty directory would form a new cluster, whereas a node that finds only a log segment refuses
      // to start.
      closeSync(openSync(join(path, segmentFile(1)), 'a', OWNER_ONLY_FILE))
      await closed
      await lockAgain()
      const { log, snapshot } = await checkpoint(() => ({ ...readState(tables, path), snapshot: file.lmdb.snapshot() }))
      try {
        if (log !== null) await rewriteLog(log)
        await rewriteTables(file.lmdb, snapshot)
        if (log !== null) keepSaved(path, join(path, segmentFile(log.position.segment)), () => rewriteLog(log))
      } finally {
        snapshot.release()
      }
      if (!lock.isHeld()) throw new StoreError('unusable', `the files in ${path} were deleted again.`)
    },
    transfer: {
      offer: () => offerDataFile(file),
      receive: (bytes) => ReceivedDataFile.create(path, bytes, () => (file.isBeingReplaced = true)),
    },
    isSlow: () => files.isSlow,
    syncMs: () => files.syncMs,
    measure: () => {
      if (!isDataFileInPlace() && !isDeleted()) throw filesMovedError(path)
      return { ...fileSizes(), ...diskSpaceAt(path) }
    },
    close: async () => {
      try {
        await files.close()
        await file.close()
      } finally {
        await lock.unlock()
      }
    },
  }
}

/**
 * Creates an error reporting that a running node's files were moved. The node must stop, because a second process could
 * open the files in their new location.
 */
function filesMovedError(path: string): StoreError {
  const undo = `to undo that, move them back and delete the file ${DAMAGE_MARKER_FILE}`
  return new StoreError('corrupt', `the files of the node were moved out of ${path} while it ran (${undo}).`)
}

function isDataFile(name: string): boolean {
  return name === DATA_FILE || isSegmentFile(name) || isSpareFile(name)
}

/**
 * A directory that contains only these files still counts as empty. They come from an interrupted startup or from the
 * operating system.
 */
const IGNORED_FILES = new Set([
  'lock.mdb',
  SYNC_MARK_FILE,
  COPY_DIRECTORY,
  RECEIVED_DIRECTORY,
  CRASH_RECORD_FILE,
  DAMAGED_DIRECTORY,
  SPACE_CHECK_FILE,
  ADMIN_TOKEN_FILE,
  'lost+found',
  '.DS_Store',
])

/** Rejects a directory that contains other files but no Decree data, because the path is probably a mistake. */
export function checkDirectoryContents(path: string, { isExpectedFile }: Partial<LmdbStoreOptions>): void {
  const names = readdirSync(path)
  if (names.includes(DATA_FILE)) return
  if (names.includes(STAGING_DIRECTORY)) {
    const remedy = `repeat it, or cancel it with \`decree-client restore --undo --directory ${path}\``
    throw new StoreError('unusable', `a restore into ${path} has not finished; ${remedy}.`)
  }
  if (names.some(isSegmentFile)) {
    throw new StoreError(
      'corrupt',
      `the data directory ${path} contains a write-ahead log, but ${DATA_FILE} is missing.`,
    )
  }
  const foreign = names.filter(
    (name) => !IGNORED_FILES.has(name) && !isLockFile(name) && !isSpareFile(name) && !isExpectedFile?.(name),
  )
  if (foreign.length === 0) return
  const some = foreign.slice(0, 3).join(', ')
  throw new StoreError(
    'unusable',
    `the data directory ${path} contains files that do not belong to Decree (${some}); choose an empty or a new one.`,
  )
}
