import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { DAMAGED_DIRECTORY, DATA_FILE, OWNER_ONLY, OWNER_ONLY_FILE, syncDirectory } from '../directory/directory.ts'
import { lockDirectory } from '../directory/lock.ts'
import { diskSpaceAt, hasSpaceFor } from '../directory/space.ts'
import { StoreError, WriteError } from '../errors.ts'
import { jobOf, LIST_FILES } from '../sorted/list.ts'
import { isLogFile } from './contents.ts'

/** The marker file that a node writes when it detects damaged data at runtime. */
const DAMAGE_MARKER_FILE = 'damage-found'

/** Returns the description of the data damage that caused the error, or null if the error has another cause. */
export function damageIn(error: unknown): string | null {
  const cause = error instanceof WriteError ? error.cause : error
  return cause instanceof StoreError && cause.code === 'corrupt' ? cause.message : null
}

/** Marks the data directory as damaged, so that later attempts to start a node in it fail with `message`. */
export function markDamaged(directory: string, message: string): void {
  mkdirSync(directory, { recursive: true, mode: OWNER_ONLY })
  writeFileSync(join(directory, DAMAGE_MARKER_FILE), `${message}\n`, { mode: OWNER_ONLY_FILE, flush: true })
  syncDirectory(directory)
}

/** Version 0.3.0 recorded this message when LMDB failed to split a page, although the files were intact. */
const FAILED_SPLIT = /^the data file in .* is damaged: MDB_(BAD_TXN|PAGE_FULL)/

/** Throws a StoreError `corrupt` if a previous run recorded damage. */
export function throwIfMarkedDamaged(directory: string): void {
  const file = join(directory, DAMAGE_MARKER_FILE)
  if (!existsSync(file)) return
  const message = readFileSync(file, 'utf8').trim()
  if (!FAILED_SPLIT.test(message)) throw new StoreError('corrupt', message)
  rmSync(file)
}

/** The error for a running node whose files were moved. It must stop, because a second process could open them. */
export function filesMovedError(path: string): StoreError {
  const undo = `to undo that, move them back and delete the file ${DAMAGE_MARKER_FILE}`
  return new StoreError('corrupt', `the files of the node were moved out of ${path} while it ran (${undo}).`)
}

/** Whether `setAside` has ever been run on this data directory. */
export function wasSetAside(directory: string): boolean {
  return existsSync(join(directory, DAMAGED_DIRECTORY))
}

/**
 * Clears the damaged files out of a data directory, so that a new store can be opened. The files are moved into a
 * subdirectory, where they replace any files from an earlier call. If keeping the files would leave too little space
 * for the new store, they are deleted instead.
 *
 * Returns the path of the subdirectory, or null if the files were not kept. Rejects with a StoreError `locked` if the
 * data directory is in use.
 */
export async function setAside(directory: string): Promise<string | null> {
  const place = resolve(directory)
  const aside = join(place, DAMAGED_DIRECTORY)
  const lock = await lockDirectory(place)
  try {
    // If the node has a log again, an earlier call has finished, and its files are replaced. An interrupted call is continued.
    const markers = [DATA_FILE, ...LIST_FILES.slice(-1)]
    const isFinished = markers.some((name) => existsSync(join(aside, name))) && readdirSync(place).some(isLogFile)
    if (isFinished) rmSync(aside, { recursive: true })
    mkdirSync(aside, { recursive: true, mode: OWNER_ONLY })
    syncDirectory(place)
    const names = [
      ...readdirSync(place).filter((name) => isLogFile(name) || jobOf(name) !== undefined),
      ...LIST_FILES,
      DATA_FILE,
      DAMAGE_MARKER_FILE,
    ]
    let bytes = 0
    for (const name of names) {
      if (!existsSync(join(place, name))) continue
      bytes += statSync(join(place, name)).size
      renameSync(join(place, name), join(aside, name))
    }
    // The factors leave space for the node's new data, and for other uses of the disk.
    const hasRoom = hasSpaceFor(2 * bytes, diskSpaceAt(place), 2)
    // If space is short, delete the damaged files, but keep the empty directory as a marker for `wasSetAside`.
    if (!hasRoom) for (const name of readdirSync(aside)) rmSync(join(aside, name))
    syncDirectory(aside)
    syncDirectory(place)
    return hasRoom ? aside : null
  } finally {
    await lock.unlock()
  }
}
