import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { DAMAGED_DIRECTORY, OWNER_ONLY, OWNER_ONLY_FILE, roomAt, syncDirectory } from '../directory.ts'
import { StoreError, WriteError } from '../errors.ts'
import { lockDirectory } from '../lock.ts'
import { isSegmentFile } from '../wal/files.ts'
import { DATA_FILE } from './compaction.ts'

/** The file that describes damage that a node found at runtime. */
export const NOTE_FILE = 'damage-found'

/** Returns the description of the data damage that caused the error, or null if the error has another cause. */
export function damageIn(error: unknown): string | null {
  const cause = error instanceof WriteError ? error.cause : error
  return cause instanceof StoreError && cause.code === 'corrupt' ? cause.message : null
}

/** Makes later starts refuse the directory with this message, as if they had found the damage themselves. */
export function noteDamage(directory: string, message: string): void {
  mkdirSync(directory, { recursive: true, mode: OWNER_ONLY })
  writeFileSync(join(directory, NOTE_FILE), `${message}\n`, { mode: OWNER_ONLY_FILE, flush: true })
  syncDirectory(directory)
}

/** Throws a StoreError `corrupt` if a previous run recorded damage. */
export function refuseNoted(directory: string): void {
  const file = join(directory, NOTE_FILE)
  if (existsSync(file)) throw new StoreError('corrupt', readFileSync(file, 'utf8').trim())
}

/** Whether damaged files were set aside in this data directory. */
export function wasSetAside(directory: string): boolean {
  return existsSync(join(directory, DAMAGED_DIRECTORY))
}

/** Free space that must remain for the node's new data and for other uses, beyond the size of the damaged files. */
const FREE_BYTES_MIN = 512 * 2 ** 20

/**
 * Moves the damaged files of a data directory into a subdirectory, so that a new store can be opened. Deletes them
 * instead if there would not be enough space for the new data. Files set aside by an earlier call are deleted.
 *
 * Returns the path of the subdirectory, or null if the files were deleted. Rejects with a StoreError `locked`.
 */
export async function setAside(directory: string): Promise<string | null> {
  const place = resolve(directory)
  const aside = join(place, DAMAGED_DIRECTORY)
  const lock = await lockDirectory(place)
  try {
    // The data file is moved last, so its presence in the subdirectory means that an earlier call completed.
    if (existsSync(join(aside, DATA_FILE))) rmSync(aside, { recursive: true })
    mkdirSync(aside, { recursive: true, mode: OWNER_ONLY })
    syncDirectory(place)
    const names = [...readdirSync(place).filter((name) => isSegmentFile(name) || name === NOTE_FILE), DATA_FILE]
    let bytes = 0
    for (const name of names) {
      if (!existsSync(join(place, name))) continue
      bytes += statSync(join(place, name)).size
      renameSync(join(place, name), join(aside, name))
    }
    const hasRoom = roomAt(place).freeBytes >= 2 * bytes + FREE_BYTES_MIN
    // The empty directory remains as a marker for `wasSetAside`.
    if (!hasRoom) for (const name of readdirSync(aside)) rmSync(join(aside, name))
    syncDirectory(aside)
    syncDirectory(place)
    return hasRoom ? aside : null
  } finally {
    await lock.unlock()
  }
}
