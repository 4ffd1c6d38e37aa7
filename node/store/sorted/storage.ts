import { EVENT_LOOP } from '../../shared/event-loop.ts'
import { workerScript } from '../../shared/worker-script.ts'
import type { Lock } from '../directory/lock.ts'
import { diskSpaceAt, reserveOf } from '../directory/space.ts'
import type { OpenStorage } from '../storage.ts'
import { DirectorySegmentFiles, type OnSync } from '../wal/files.ts'
import { SEGMENT_LOG_DEFAULTS, type SegmentLogOptions, SegmentLogPlace } from '../wal/segments.ts'
import { directoryFiles } from './files.ts'
import { LocalJobs } from './jobs.ts'
import { SETTINGS } from './settings.ts'
import { SortedTables } from './tables.ts'
import { startThread } from './thread.ts'

export interface SortedOptions extends SegmentLogOptions {
  readonly onSync: OnSync
  /** A disk sync counts as slow if it takes longer than this many ms. See `DiskSync`. */
  readonly slowSyncMs: number
  readonly warn: (message: string) => void
  /** Whether files are written and merged in a worker thread. Default false. */
  readonly hasThread: boolean
  /** The number of descriptors that the sorted files may use. Default 128. */
  readonly descriptors: number
}

/** Whether data directories use sorted files instead of LMDB. The variable is undocumented. */
export function usesSortedFiles(): boolean {
  return process.env.DECREE_ENGINE === 'files'
}

/** How many of a server's descriptors go to the sorted files. The maximum keeps about 100 GiB of files open. */
export function sortedDescriptors(processMax: number): number {
  return usesSortedFiles() ? Math.min(16_384, Math.floor(processMax / 4)) : 0
}

/** Opens the tables and the log in a locked directory. Closing the storage releases the lock. */
export async function openSortedDirectory(
  place: string,
  lock: Lock,
  options: Partial<SortedOptions>,
  failed: (failure: unknown) => void,
): Promise<OpenStorage> {
  const files = directoryFiles(place)
  const settings = {
    ...SETTINGS,
    fileBytes: Math.min(SETTINGS.fileBytes, reserveOf(diskSpaceAt(place)) / 16),
    openFilesMax: options.descriptors === undefined ? SETTINGS.openFilesMax : options.descriptors / 2,
  }
  const script = options.hasThread === true ? workerScript('store/sorted/worker') : null
  const tables = await SortedTables.open({
    files,
    settings,
    loop: EVENT_LOOP,
    startJobs: (onCorrected) =>
      script !== null
        ? startThread(script, { place, settings }, onCorrected)
        : new LocalJobs(files, settings, EVENT_LOOP, onCorrected),
    failed,
    warn: options.warn ?? (() => undefined),
  })
  const segments = new DirectorySegmentFiles(place, failed, options.onSync, options.slowSyncMs)
  return {
    tables,
    log: new SegmentLogPlace(segments, EVENT_LOOP.soon, { ...SEGMENT_LOG_DEFAULTS, ...options }),
    begin: () => tables.begin(),
    transfer: tables,
    isSlow: () => segments.isSlow,
    syncMs: () => segments.syncMs,
    measure: () => segments.measure(() => tables.fileBytes),
    close: () =>
      segments
        .close()
        .finally(() => tables.close())
        .finally(() => lock.unlock()),
  }
}
