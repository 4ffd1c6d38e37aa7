import { mkdirSync, renameSync, rmSync, statSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { MiB } from '../../../../proto/util/size.ts'
import { OWNER_ONLY, syncDirectory } from '../../directory/directory.ts'
import { type DiskSpace, hasSpaceFor } from '../../directory/space.ts'
import type { TableBytes } from '../../tables.ts'

/** lmdb's name for its data file. */
export const DATA_FILE = 'data.mdb'

/**
 * The temporary directory for a copy of the data file. If copying is interrupted, the next startup deletes the
 * directory.
 */
export const COPY_DIRECTORY = 'compacted.tmp'

/** Compaction must reclaim at least this much space. Otherwise the file would grow back within a few commits. */
const REUSABLE_BYTES_MIN = 4 * MiB
/** Files with up to this much data take only a fraction of a second to copy, so we compact them more eagerly. */
const SMALL_FILE_BYTES_MAX = 128 * MiB

/**
 * Whether to compact the data file at startup. lmdb reuses free pages but never returns them to the file system. The
 * only way to shrink the file is to copy it without those pages.
 */
export function isCompactionDue({ used, reusable }: TableBytes, space: DiskSpace): boolean {
  if (reusable < REUSABLE_BYTES_MIN || !hasSpaceFor(used, space)) return false
  return reusable > (used > SMALL_FILE_BYTES_MAX ? used : used / 10)
}

/** Creates an empty directory for a copy of the data file, and returns its path. */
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

/**
 * Makes the copy durable. If the original data file still exists, its owner and permissions are applied to the copy.
 */
export async function finishCopy(directory: string): Promise<void> {
  const copy = await open(copyPath(directory), 'r+')
  try {
    const own = await copy.stat()
    const { mode, uid, gid } = statSync(join(directory, DATA_FILE), { throwIfNoEntry: false }) ?? own
    if (own.uid !== uid || own.gid !== gid) await copy.chown(uid, gid)
    await copy.chmod(mode)
    await copy.sync()
  } finally {
    await copy.close()
  }
}

/** Atomically replaces the data file with the copy. The old file must not be written afterwards. */
export function installCopy(directory: string): void {
  renameSync(copyPath(directory), join(directory, DATA_FILE))
  syncDirectory(directory)
  removeCopy(directory)
}

function copyPath(directory: string): string {
  return join(directory, COPY_DIRECTORY, DATA_FILE)
}
