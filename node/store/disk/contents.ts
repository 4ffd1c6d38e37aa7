import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { ADMIN_TOKEN_FILE } from '../../../proto/util/secret.ts'
import { DAMAGED_DIRECTORY, DATA_FILE, isMissing, syncDirectory } from '../directory/directory.ts'
import { isLockFile } from '../directory/lock.ts'
import { BALLAST_FILE } from '../directory/space.ts'
import { StoreError } from '../errors.ts'
import { isEngineFile, LIST_FILES, NEW_LIST_FILE } from '../sorted/list.ts'
import { isSegmentFile, isSpareFile } from '../wal/files.ts'
import { SYNC_MARK_FILE } from '../wal/sync-mark.ts'

/** The subdirectory in which a restore builds the store. See `beginStaging`. */
export const STAGING_DIRECTORY = 'restoring.tmp'
/** The stub has this name until the sorted files are complete. See `Conversion`. */
export const NEW_STUB_FILE = 'converting.tmp'
/** The subdirectories in which releases up to 0.9.0 write a new data file. */
export const OLD_COPIES = ['compacted.tmp', 'received.tmp']
/** What those releases keep beside their data file. */
export const OLD_FILES = ['lock.mdb', 'unfinished-runs', 'room.tmp', ...OLD_COPIES]

/** A directory with only these files counts as empty. They come from an interrupted start, or from the operating system. */
const IGNORED_FILES = new Set([
  ...OLD_FILES,
  NEW_STUB_FILE,
  NEW_LIST_FILE,
  SYNC_MARK_FILE,
  BALLAST_FILE,
  DAMAGED_DIRECTORY,
  ADMIN_TOKEN_FILE,
  'lost+found',
  '.DS_Store',
])

/** Whether the directory may contain a store. The files of an unfinished restore or first start do not count. */
export function hasData(directory: string): boolean {
  const has = (name: string): boolean => !isMissing(join(directory, name))
  return has(DATA_FILE) || (LIST_FILES.some(has) && !has(STAGING_DIRECTORY) && !has(NEW_STUB_FILE))
}

/** Rejects a directory that contains other files but no store, because the path is probably a mistake. */
export function checkDirectoryContents(path: string, isExpectedFile?: (name: string) => boolean): void {
  const names = readdirSync(path)
  if (names.includes(STAGING_DIRECTORY) && !names.includes(DATA_FILE)) {
    const remedy = `repeat it, or cancel it with \`decree-client restore --undo --directory ${path}\``
    throw new StoreError('unusable', `a restore into ${path} has not finished; ${remedy}.`)
  }
  if (names.some((name) => name === DATA_FILE || isEngineFile(name) || isSegmentFile(name))) return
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

export function isLogFile(name: string): boolean {
  return isSegmentFile(name) || name === SYNC_MARK_FILE
}

/** Durably deletes some of a directory's files and subdirectories. */
export function removeFiles(directory: string, isUnwanted: (name: string) => boolean): void {
  const names = readdirSync(directory).filter(isUnwanted)
  for (const name of names) rmSync(join(directory, name), { recursive: true, force: true })
  if (names.length > 0) syncDirectory(directory)
}
