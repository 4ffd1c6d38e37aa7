import {
  closeSync,
  fchmodSync,
  fchownSync,
  fstatSync,
  fsyncSync,
  mkdirSync,
  openSync,
  renameSync,
  rmSync,
  statSync,
} from 'node:fs'
import { join } from 'node:path'
import { OWNER_ONLY, syncDirectory } from '../directory.ts'
import type { TableBytes } from '../tables.ts'

/** lmdb's name for its data file. */
export const DATA_FILE = 'data.mdb'

/** The directory in which the data file is copied. An unfinished copy from an interrupted start is deleted. */
export const COPY_DIRECTORY = 'compacted.tmp'

const MIB = 1024 ** 2
/**
 * Compaction must reclaim at least this much space to be worthwhile, because the next commits would grow the file by as
 * much again.
 */
const REUSABLE_BYTES_MIN = 4 * MIB
/** Up to this size, copying takes a fraction of a second, which is acceptable at every start. */
const QUICK_BYTES = 128 * MIB
/** Free space that a copy must leave on the file system. With less, a node rejects writes that need more space. */
const FREE_BYTES_MIN = 256 * MIB

/**
 * Whether a start should copy the data file without its free pages. lmdb reuses free pages but never returns them to
 * the file system. A file with more than 128 MiB in use is copied only if that halves it.
 */
export function isCompactionDue({ used, reusable }: TableBytes, freeBytes: number): boolean {
  if (reusable < REUSABLE_BYTES_MIN || freeBytes < used + FREE_BYTES_MIN) return false
  return reusable > (used > QUICK_BYTES ? used : used / 10)
}

/** Creates an empty directory for the copy, and returns its path. */
export function beginCopy(directory: string): string {
  removeCopy(directory)
  const copies = join(directory, COPY_DIRECTORY)
  mkdirSync(copies, { mode: OWNER_ONLY })
  return copies
}

/** Deletes an unfinished copy. */
export function removeCopy(directory: string): void {
  rmSync(join(directory, COPY_DIRECTORY), { recursive: true, force: true })
}

/** Makes the copy durable. If the data file still exists, the copy gets the same owner and mode. */
export function finishCopy(directory: string): void {
  const descriptor = openSync(copyIn(directory), 'r+')
  try {
    const own = fstatSync(descriptor)
    const { mode, uid, gid } = statSync(join(directory, DATA_FILE), { throwIfNoEntry: false }) ?? own
    if (own.uid !== uid || own.gid !== gid) fchownSync(descriptor, uid, gid)
    fchmodSync(descriptor, mode)
    fsyncSync(descriptor)
  } finally {
    closeSync(descriptor)
  }
}

/** Atomically replaces the data file with the copy. The data file must not be open. */
export function takeCopy(directory: string): void {
  renameSync(copyIn(directory), join(directory, DATA_FILE))
  syncDirectory(directory)
  removeCopy(directory)
}

function copyIn(directory: string): string {
  return join(directory, COPY_DIRECTORY, DATA_FILE)
}
