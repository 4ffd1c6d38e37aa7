import { compareKeys } from '../../../../lang/values.ts'
import type { BackupEntry } from '../../../../proto/gen/decree/v1/store.ts'

/** An etcd entry. `isPlain` means that its key is text and sorts the same way in Decree and etcd. */
export interface SortableEntry {
  readonly entry: BackupEntry
  readonly isPlain: boolean
}

/**
 * Merges etcd's entries with `others` and yields them in Decree's key order. Plain text keys sort the same way in both
 * systems. All other keys sort later in Decree than in etcd, so they arrive too early and are buffered in memory until
 * their turn.
 */
export async function* inKeyOrder(
  others: readonly BackupEntry[],
  pages: AsyncIterable<readonly SortableEntry[]>,
): AsyncGenerator<BackupEntry[]> {
  const waiting = [...others].sort(byKey)
  let first = waiting[0]?.key
  for await (const page of pages) {
    const ordered: BackupEntry[] = []
    for (const { entry, isPlain } of page) {
      if (!isPlain) {
        waiting.push(entry)
        if (first === undefined || compareKeys(entry.key, first) < 0) first = entry.key
        continue
      }
      if (first !== undefined && compareKeys(first, entry.key) < 0) {
        waiting.sort(byKey)
        const behind = waiting.findIndex(({ key }) => compareKeys(key, entry.key) > 0)
        for (const earlier of waiting.splice(0, behind < 0 ? waiting.length : behind)) ordered.push(earlier)
        first = waiting[0]?.key
      }
      ordered.push(entry)
    }
    yield ordered
  }
  yield waiting.sort(byKey)
}

function byKey(one: BackupEntry, other: BackupEntry): number {
  return compareKeys(one.key, other.key)
}
