import { randomBytes } from 'node:crypto'
import { rmSync, statfsSync, statSync } from 'node:fs'
import { appendFile } from 'node:fs/promises'
import { join } from 'node:path'
import { MiB } from '../../../proto/util/size.ts'
import { inheritOwner, OWNER_ONLY_FILE } from './directory.ts'

export interface DiskSpace {
  readonly freeBytes: number
  readonly diskBytes: number
}

/**
 * The reserve on a file system of at least 1 GiB. It is needed for the write-ahead log (160 MiB at most), for checkpoints
 * and merges, and for writes that arrive before all nodes have learned of a shortage.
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
 * The **ballast** holds a quarter of the reserve, so that other processes cannot take it. Deleting data first needs space,
 * which a completely full disk would otherwise lack.
 */
export const BALLAST_FILE = 'ballast'

/** Returns the space that is available to the node, including its ballast, and the size of the file system. */
export function diskSpaceAt(directory: string): DiskSpace {
  const { freeBytes, diskBytes, ballastBytes } = measure(directory)
  return { freeBytes: freeBytes + ballastBytes, diskBytes }
}

/** Adds 1 MiB to the ballast, unless the disk is short of space, or the ballast suffices to write and merge `dataBytes`. */
export async function growBallast(directory: string, dataBytes: number): Promise<void> {
  const space = measure(directory)
  const reserve = reserveOf(space)
  if (space.freeBytes < reserve || space.ballastBytes + MiB > Math.min(reserve / 4, MiB + 2 * dataBytes)) return
  // A file system may compress zeros.
  await appendFile(join(directory, BALLAST_FILE), randomBytes(MiB), { mode: OWNER_ONLY_FILE })
  inheritOwner(join(directory, BALLAST_FILE))
}

/** Deletes the ballast if the disk is almost full. Call this before creating a file. */
export function dropBallastIfShort(directory: string): void {
  const space = measure(directory)
  if (space.freeBytes < reserveOf(space) / 8) rmSync(join(directory, BALLAST_FILE), { force: true })
}

/** The space is infinite if the file system reports no sizes, as some network file systems do. */
function measure(directory: string): DiskSpace & { readonly ballastBytes: number } {
  try {
    const { bavail, blocks, bsize } = statfsSync(directory)
    const ballastBytes = statSync(join(directory, BALLAST_FILE), { throwIfNoEntry: false })?.size ?? 0
    if (blocks > 0) return { freeBytes: bavail * bsize, diskBytes: blocks * bsize, ballastBytes }
  } catch {
    // If the free space is unknown, assume that there is enough. If the disk is in fact full, a later write will fail.
  }
  return { freeBytes: Number.POSITIVE_INFINITY, diskBytes: Number.POSITIVE_INFINITY, ballastBytes: 0 }
}

/**
 * With less free space than this, a failed write was probably caused by a full disk. A commit with a large decree needs
 * about this much space.
 */
const NEARLY_FULL_BYTES = 16 * MiB

/** Returns advice to append to a write error if the disk is nearly full, or an empty string otherwise. */
export function diskFullHint(directory: string): string {
  // A failing disk may be unable to report its free space. `diskSpaceAt` then returns infinity, so no hint is added.
  const { freeBytes } = diskSpaceAt(directory)
  if (freeBytes >= NEARLY_FULL_BYTES) return ''
  return `, with ${Math.floor(freeBytes / 1024)} KiB left on its file system; free up space and start the node again`
}
