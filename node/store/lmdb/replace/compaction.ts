import { MiB } from '../../../../proto/util/size.ts'
import { type DiskSpace, hasSpaceFor } from '../../directory/space.ts'
import type { TableBytes } from '../../tables.ts'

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
