import { compareKeys } from '../../../../lang/value-operations.ts'
import type { BackupEntry } from '../../../../proto/gen/decree/v1/store.ts'

/** An entry read from etcd. `isPlain` is true for a plain text key, which sorts the same way in Decree and etcd. */
export interface SortableEntry {
  readonly entry: BackupEntry
  readonly isPlain: boolean
}

/**
 * Converts `pages` from etcd's key order to Decree's. `others` holds extra entries to merge in, such as leases.
 *
 * Binary keys are escaped in Decree, so they sort later than in etcd. They are buffered in memory until all preceding
 * keys have been yielded.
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
