import { rmSync, statfsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { reasonOf } from '../../../proto/util/reason.ts'
import { MiB, sizeText } from '../../../proto/util/size.ts'
import { StoreError } from '../errors.ts'
import { OWNER_ONLY_FILE } from './directory.ts'

export interface DiskSpace {
  readonly freeBytes: number
  readonly diskBytes: number
}

/**
 * The reserve on a file system of at least 1 GiB. It is needed for the write-ahead log (160 MiB at most), for checkpoints,
 * and for writes that arrive before all nodes have learned of a shortage.
 */
export const RESERVE_BYTES_MAX = 256 * MiB

/** Returns the **reserve**: the free space below which a node rejects writes that add data. */
export function reserveOf({ diskBytes }: DiskSpace): number {
  return Math.min(RESERVE_BYTES_MAX, diskBytes / 4)
}

/** Whether a new file of this size would leave `factor` times the reserve free. */
export function hasSpaceFor(bytes: number, space: DiskSpace, factor = 1): boolean {
  return space.freeBytes >= bytes + factor * reserveOf(space)
}

/**
 * Throws unless the free space is `factor` times the reserve. The data file's free pages count too, but the log needs some
 * space outside it.
 */
export function checkReserve(directory: string, factor: number, reusableBytes = 0): void {
  const space = diskSpaceAt(directory)
  const neededBytes = factor * reserveOf(space)
  if (space.freeBytes < Math.max(neededBytes - reusableBytes, neededBytes / 4))
    throw new Error(`only ${sizeText(space.freeBytes)} of disk space is left, which the node needs as its reserve`)
}

/** The temporary file that we write to check for free disk space. */
export const SPACE_CHECK_FILE = 'room.tmp'

/** The size of `SPACE_CHECK_FILE`. It is slightly more than lmdb needs to open a new environment. */
const SPACE_CHECK_BYTES = 256 * 1024

/**
 * Throws a StoreError with the code `unusable` if the directory has no free space.
 *
 * On a full disk, writing to lmdb's memory-mapped files kills the process with no error message. So we try writing an
 * ordinary file first. This also detects quotas and process limits.
 */
export function checkFreeSpace(directory: string): void {
  const file = join(directory, SPACE_CHECK_FILE)
  try {
    writeFileSync(file, Buffer.alloc(SPACE_CHECK_BYTES), { mode: OWNER_ONLY_FILE })
  } catch (thrown) {
    const message = `the data directory ${directory} has no space for ${SPACE_CHECK_BYTES / 1024} KiB: ${reasonOf(thrown)}.`
    throw new StoreError('unusable', message, thrown)
  } finally {
    rmSync(file, { force: true })
  }
}

/**
 * Returns the disk space available to this process and the total size of the file system. Both are infinite if the file
 * system reports no sizes, as is the case for some network file systems.
 */
export function diskSpaceAt(directory: string): DiskSpace {
  try {
    const { bavail, blocks, bsize } = statfsSync(directory)
    if (blocks > 0) return { freeBytes: bavail * bsize, diskBytes: blocks * bsize }
  } catch {
    // If the free space is unknown, assume that there is enough. If the disk is in fact full, a later write will fail.
  }
  return { freeBytes: Number.POSITIVE_INFINITY, diskBytes: Number.POSITIVE_INFINITY }
}

/**
 * With less free space than this, a failed write was probably caused by a full disk. A commit with a large decree needs
 * about this much space.
 */
const NEARLY_FULL_BYTES = 16 * MiB

/**
 * Returns a hint to append to a write error if the disk is nearly full, or an empty string otherwise. The hint is
 * needed because lmdb reports every incomplete write as an I/O error, without mentioning disk space.
 */
export function diskFullHint(directory: string): string {
  // A failing disk may be unable to report its free space. `diskSpaceAt` then returns infinity, so no hint is added.
  const { freeBytes } = diskSpaceAt(directory)
  if (freeBytes >= NEARLY_FULL_BYTES) return ''
  return `, with ${Math.floor(freeBytes / 1024)} KiB left on its file system; free up space and start the node again`
}
