import { statfs } from 'node:fs/promises'
import { sizeText } from '../../../proto/util/size.ts'
import { invalid } from '../../arguments.ts'
import type { DecreeError } from '../../errors.ts'

/** Four times the space below which a node on the same file system makes its cluster reject writes. */
const FREE_BYTES_DEFAULT = 1024 * 1024 * 1024
/** Covers what is written between a measurement and its effect. */
const MARGIN_BYTES = 64 * 1024 * 1024
/** The next backup may be this much larger than the previous one. */
const GROWTH = 1.25

/**
 * What a backup directory may do with the free space of its file system. As the space shrinks, old backups are deleted
 * first, then the recording stops, and finally full backups stop too.
 */
export interface Space {
  /** How much must be deleted to make room for the next backup. */
  readonly missingBytes: number
  /** A new backup should replace the latest one if that one's changes take more space than this. */
  readonly changesBytesMax: number
  /** Why no changes may be recorded, if so. */
  readonly recordingError?: DecreeError | undefined
  /** Why no backup may be written, if so. */
  readonly backupError?: DecreeError | undefined
}

export const UNLIMITED_SPACE: Space = { missingBytes: 0, changesBytesMax: Number.POSITIVE_INFINITY }

/**
 * `backupBytes` is the size of the latest backup. `minFreeBytes` defaults to 1 GiB, or half of a small file system.
 * Throws a `DecreeError` if no deletion could ever free `minFreeBytes`.
 */
export async function measureSpace(directory: string, backupBytes: number, minFreeBytes?: number): Promise<Space> {
  const { bavail, blocks, bsize } = await statfs(directory)
  // Some network file systems report no size.
  if (blocks === 0) return UNLIMITED_SPACE
  if ((minFreeBytes ?? 0) >= blocks * bsize)
    throw invalid(`--min-free must be less than the ${sizeText(blocks * bsize)} of the disk of ${directory}`)
  const reservedBytes = minFreeBytes ?? Math.min(FREE_BYTES_DEFAULT, (blocks * bsize) / 2)
  const marginBytes = Math.min(MARGIN_BYTES, (blocks * bsize) / 32)
  const spareBytes = bavail * bsize - reservedBytes
  const errorBelow = (bytes: number, what: string) =>
    spareBytes < bytes
      ? invalid(`${what}, because ${sizeText(reservedBytes)} must stay free on the disk of ${directory} (--min-free)`)
      : undefined
  return {
    missingBytes: Math.max(0, GROWTH * backupBytes + 2 * marginBytes - spareBytes),
    changesBytesMax: backupBytes + marginBytes / 2,
    recordingError: errorBelow(marginBytes, 'changes are not being recorded'),
    backupError: errorBelow(0, 'the backup cannot be written'),
  }
}
