import { resolve } from 'node:path'
import { reasonOf } from '../../../proto/util/reason.ts'
import { EVENT_LOOP } from '../../shared/event-loop.ts'
import { workerScript } from '../../shared/worker-script.ts'
import { CHECKPOINTER_DEFAULTS } from '../checkpointer.ts'
import { prepareDirectory, restrictToOwner } from '../directory/directory.ts'
import { type Lock, lockDirectory } from '../directory/lock.ts'
import { diskFullHint, diskSpaceAt, growBallast, RESERVE_BYTES_MAX, reserveOf } from '../directory/space.ts'
import { type DurableStore, type DurableStoreOptions, openStore } from '../durable-store.ts'
import { StoreError } from '../errors.ts'
import { directoryFiles } from '../sorted/files.ts'
import { LocalJobs } from '../sorted/jobs.ts'
import { SETTINGS, type Settings } from '../sorted/settings.ts'
import { SortedTables, type SortedTablesHost } from '../sorted/tables.ts'
import { startThread } from '../sorted/thread.ts'
import type { OpenStorage, Storage } from '../storage.ts'
import { DirectorySegmentFiles, type OnSync } from '../wal/files.ts'
import { SEGMENT_LOG_DEFAULTS, type SegmentLogOptions, SegmentLogPlace } from '../wal/segments.ts'
import { checkDirectoryContents } from './contents.ts'
import { Conversion, type OnConversion, tidyUp } from './conversion.ts'
import { filesMovedError, throwIfMarkedDamaged } from './damage.ts'
import { CarryOver, FileSaver } from './deleted.ts'

/** A server needs only the callbacks, `carryOver`, `hasThread` and `descriptors`. The other options exist for tests. */
export interface DiskStoreOptions extends DurableStoreOptions, SegmentLogOptions {
  readonly onSync: OnSync
  /** A disk sync counts as slow if it takes longer than this many ms. See `DiskSync`. */
  readonly slowSyncMs: number
  readonly warn: (message: string) => void
  readonly onConversion: OnConversion
  /** Whether files are written and merged in a worker thread. Default false. */
  readonly hasThread: boolean
  /** The number of descriptors that the sorted files may use. Default 128. */
  readonly descriptors: number
  readonly settings: Partial<Settings>
  /** Pass this if the store may be reopened after a RewrittenError. */
  readonly carryOver: CarryOver
  /** Whether a file that is not the store's may be in a new data directory. */
  readonly isExpectedFile: (name: string) => boolean
}

/** How many of a server's descriptors go to the sorted files. The maximum keeps about 100 GiB of files open. */
export function storeDescriptors(processMax: number): number {
  return Math.min(16_384, Math.floor(processMax / 4))
}

/**
 * Opens a store in `directory`, which is created if necessary, and converted if an earlier release wrote it. The directory
 * stays locked until the store is closed.
 *
 * Rejects with a StoreError: `locked`, `newer_format`, `corrupt` or `unusable`.
 */
export function openDiskStore(directory: string, options: Partial<DiskStoreOptions> = {}): Promise<DurableStore> {
  const { carryOver = new CarryOver() } = options
  const storage = diskStorage(directory, { ...options, carryOver })
  return carryOver.open(resolve(directory), () => openStore(storage, options), options.onDeleted)
}

/** Returns the `Storage` of `openDiskStore`. */
export function diskStorage(directory: string, options: Partial<DiskStoreOptions> = {}): Storage {
  return { open: (failed) => openDirectory(resolve(directory), options, failed) }
}

async function openDirectory(
  path: string,
  options: Partial<DiskStoreOptions>,
  failed: (failure: unknown) => void,
): Promise<OpenStorage> {
  prepareDirectory(path)
  const lock = await lockDirectory(path)
  let conversion: Conversion | null = null
  let tables: SortedTables | undefined
  let saver: FileSaver | undefined
  const fail = (failure: unknown): void => failed(saver?.isMoved() ? filesMovedError(path) : failure)
  try {
    throwIfMarkedDamaged(path)
    checkDirectoryContents(path, options.isExpectedFile)
    restrictToOwner(path)
    conversion = Conversion.ifNeeded(path)
    await conversion?.prepare()
    const onCommitFailure = (failure: unknown): void => fail(withHint(path, failure))
    tables = await openTables(path, options, { failed: fail, onCommitFailure })
    await conversion?.fill(tables, options.onConversion)
    const segments = new DirectorySegmentFiles(path, fail, options.onSync, options.slowSyncMs)
    const logOptions = {
      ...SEGMENT_LOG_DEFAULTS,
      segmentBytes: scaled(path, SEGMENT_LOG_DEFAULTS.segmentBytes),
      ...options,
    }
    saver = new FileSaver({ tables, segments, logOptions, carryOver: options.carryOver ?? new CarryOver() }, lock)
    return storageOf(tables, segments, logOptions, saver, conversion, options.warn)
  } catch (thrown) {
    await closeAll(tables, conversion, lock)
    const error = conversion?.explain(thrown) ?? thrown
    if (error instanceof StoreError) throw error
    throw new StoreError('unusable', `the data directory ${path} cannot be used: ${reasonOf(error)}.`, error)
  }
}

/** Opens the sorted files of a directory that the caller has locked. */
export function openTables(
  place: string,
  options: Partial<DiskStoreOptions>,
  reports: Pick<SortedTablesHost, 'failed' | 'onCommitFailure'>,
): Promise<SortedTables> {
  const files = directoryFiles(place)
  const settings = {
    ...SETTINGS,
    fileBytes: scaled(place, SETTINGS.fileBytes),
    openFilesMax: options.descriptors === undefined ? SETTINGS.openFilesMax : options.descriptors / 2,
    ...options.settings,
  }
  const script = options.hasThread === true ? workerScript('store/sorted/worker') : null
  return SortedTables.open({
    files,
    settings,
    loop: EVENT_LOOP,
    startJobs: (onCorrected) =>
      script !== null
        ? startThread(script, { place, settings }, onCorrected)
        : new LocalJobs(files, settings, EVENT_LOOP, onCorrected),
    warn: options.warn ?? (() => undefined),
    ...reports,
  })
}

/** The log, a checkpoint and a merge must fit into the reserve, so their sizes shrink with it on a small file system. */
function scaled(place: string, bytes: number): number {
  const { pageBytes } = SETTINGS
  return Math.ceil((bytes * reserveOf(diskSpaceAt(place))) / RESERVE_BYTES_MAX / pageBytes) * pageBytes
}

function storageOf(
  tables: SortedTables,
  segments: DirectorySegmentFiles,
  logOptions: SegmentLogOptions,
  saver: FileSaver,
  conversion: Conversion | null,
  warn?: (message: string) => void,
): OpenStorage {
  const { place } = tables
  let growing: Promise<void> | undefined
  const grow = (dataBytes: number): Promise<void> =>
    growBallast(place, dataBytes).then(
      () => {
        growing = undefined
      },
      // `growing` stays set, so this run does not try again.
      (thrown: unknown) => warn?.(`space cannot be reserved in ${place}: ${reasonOf(thrown)}`),
    )
  return {
    tables,
    log: new SegmentLogPlace(segments, EVENT_LOOP.soon, logOptions),
    begin: async () => {
      conversion?.commit()
      tidyUp(place)
      saver.begin()
      await tables.begin().catch((thrown: unknown) => Promise.reject(withHint(place, thrown)))
    },
    isDeleted: () => saver.isDeleted(),
    save: (checkpoint) => saver.save(checkpoint),
    transfer: tables,
    isSlow: () => segments.areSyncsCostly,
    syncMs: () => segments.syncMs,
    checkpointBytes: scaled(place, CHECKPOINTER_DEFAULTS.checkpointBytes),
    measure: (pendingBytes = 0) => {
      if (saver.isMoved()) throw filesMovedError(place)
      const { fileBytes } = tables
      // A checkpoint stores the latest writes twice, as rows and as decrees.
      if (saver.isInPlace()) growing ??= grow(fileBytes + 2 * pendingBytes)
      return segments.measure(() => fileBytes)
    },
    close: () =>
      Promise.all([segments.close(), growing])
        .then(ignore)
        .finally(() => closeAll(tables, conversion, saver)),
  }
}

async function closeAll(
  tables: SortedTables | undefined,
  conversion: Conversion | null,
  lock: Pick<Lock, 'unlock'>,
): Promise<void> {
  try {
    await tables?.close()
    conversion?.close()
  } finally {
    await lock.unlock()
  }
}

function withHint(directory: string, failure: unknown): unknown {
  if (failure instanceof StoreError) return failure
  return new Error(`${reasonOf(failure)}${diskFullHint(directory)}`, { cause: failure })
}

function ignore(): void {}
