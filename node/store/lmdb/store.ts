import { readdirSync, statSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { ADMIN_TOKEN_FILE } from '../../../proto/util/secret.ts'
import { EVENT_LOOP } from '../../shared/event-loop.ts'
import { DAMAGED_DIRECTORY, DATA_FILE, hasData, prepareDirectory, restrictToOwner } from '../directory/directory.ts'
import { isLockFile, type Lock, lockDirectory } from '../directory/lock.ts'
import { checkFreeSpace, SPACE_CHECK_FILE } from '../directory/space.ts'
import { type DurableStore, type DurableStoreOptions, openStore } from '../durable-store.ts'
import { StoreError } from '../errors.ts'
import { isEngineFile, NEW_LIST_FILE } from '../sorted/list.ts'
import { openSortedDirectory, type SortedOptions, usesSortedFiles } from '../sorted/storage.ts'
import type { OpenStorage, Storage } from '../storage.ts'
import { DirectorySegmentFiles, isSegmentFile, isSpareFile } from '../wal/files.ts'
import { SEGMENT_LOG_DEFAULTS, SegmentLogPlace } from '../wal/segments.ts'
import { SYNC_MARK_FILE } from '../wal/sync-mark.ts'
import { openDataFile } from './data-file.ts'
import type { DataFileEvents } from './progress.ts'
import { CRASH_RECORD_FILE } from './repair/crash-record.ts'
import { DAMAGE_MARKER_FILE, throwIfMarkedDamaged } from './repair/damage.ts'
import { checkDigest } from './repair/digest.ts'
import { CarryOver } from './replace/carry-over.ts'
import { FileSaver, openSaved, type StoreParts } from './replace/deleted.ts'
import { COPY_DIRECTORY, RECEIVED_DIRECTORY, Replacement, STAGING_DIRECTORY } from './replace/replacement.ts'
import { offerDataFile, ReceivedDataFile } from './replace/transfer.ts'

/**
 * Opens a store in `directory`, creating the directory if necessary. The directory stays locked until the store is
 * closed.
 *
 * Rejects with a StoreError: `locked`, `newer_format`, `corrupt` or `unusable`.
 */
export function openLmdbStore(directory: string, options: Partial<LmdbStoreOptions> = {}): Promise<DurableStore> {
  const { carryOver = new CarryOver() } = options
  const storage = lmdbStorage(directory, { ...options, carryOver })
  return openSaved(resolve(directory), carryOver, () => openStore(storage, options), options.onDeleted)
}

/** Returns a `Storage` that keeps its data in `directory`. The directory is created if necessary. */
export function lmdbStorage(directory: string, options: Partial<LmdbStoreOptions> = {}): Storage {
  const { carryOver = new CarryOver() } = options
  return { open: (failed) => openDirectory(resolve(directory), options, carryOver, failed) }
}

async function openDirectory(
  path: string,
  options: Partial<LmdbStoreOptions>,
  carryOver: CarryOver,
  failed: (failure: unknown) => void,
): Promise<OpenStorage> {
  prepareDirectory(path)
  const lock = await lockDirectory(path)
  try {
    throwIfMarkedDamaged(path)
    const { isSorted = usesSortedFiles() } = options
    if (isSorted ? hasData(path) : readdirSync(path).some(isEngineFile))
      throw new StoreError('unusable', `${path} contains the files of another storage engine; see DECREE_ENGINE.`)
    checkDirectoryContents(path, options)
    restrictToOwner(path)
    if (isSorted) return await openSortedDirectory(path, lock, options, failed)
    await checkDigest(path)
    // An interrupted compaction may have filled the disk with a partial copy of the data file. Remove the copy before
    // checking for free space.
    Replacement.removeLeftovers(path)
    checkFreeSpace(path)
    const fail = (failure: unknown): void => failed(hasData(path) ? failure : filesMovedError(path))
    const { file, tables } = await openDataFile(path, options, fail, carryOver.takeVerified(path))
    const segments = new DirectorySegmentFiles(path, fail, options.onSync, options.slowSyncMs)
    const logOptions = { ...SEGMENT_LOG_DEFAULTS, ...options }
    return createOpenStorage({ file, tables, segments, logOptions, carryOver }, lock)
  } catch (thrown) {
    await lock.unlock()
    throw thrown
  }
}

/** Options for an lmdb store. Production code needs only the callbacks and `carryOver`. The other options exist for tests. */
export interface LmdbStoreOptions extends DurableStoreOptions, SortedOptions, DataFileEvents {
  /** Whether the tables are sorted files. The default is `usesSortedFiles()`. */
  readonly isSorted: boolean
  /** Pass this if the store may be reopened after a RewrittenError. */
  readonly carryOver: CarryOver
  /** Whether a file that is not the store's may be in a new data directory. */
  readonly isExpectedFile: (name: string) => boolean
}

/**
 * Creates the `OpenStorage` for a data directory. The tables are in lmdb's data file, and the log is in separate files.
 */
function createOpenStorage(parts: StoreParts, lock: Lock): OpenStorage {
  const { file, tables, segments, logOptions } = parts
  const path = file.place
  const saver = new FileSaver(parts, lock)

  return {
    tables,
    log: new SegmentLogPlace(segments, EVENT_LOOP.soon, logOptions),
    isDeleted: () => saver.isDeleted(),
    save: (checkpoint) => saver.save(checkpoint),
    transfer: {
      offer: () => offerDataFile(file),
      receive: (bytes) => ReceivedDataFile.create(parts, bytes),
    },
    isSlow: () => segments.isSlow,
    syncMs: () => segments.syncMs,
    measure: () => {
      if (!saver.isDataFileInPlace() && !saver.isDeleted()) throw filesMovedError(path)
      return segments.measure(() => statSync(join(path, DATA_FILE)).size)
    },
    close: async () => {
      try {
        await segments.close()
        await file.close()
      } finally {
        await saver.unlock()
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

/**
 * A directory that contains only these files still counts as empty. They come from an interrupted startup or from the
 * operating system.
 */
const IGNORED_FILES = new Set([
  'lock.mdb',
  NEW_LIST_FILE,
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
  if (names.includes(DATA_FILE) || names.some(isEngineFile)) return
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
