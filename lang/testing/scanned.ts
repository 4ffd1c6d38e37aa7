import { compareKeys, type ScanRange } from '../index.ts'

/** Returns the entries in the range. The implementation is deliberately naive. */
export function naiveScan<T>(
  entries: Iterable<readonly [key: string, entry: T]>,
  ...[prefix, from, to = '', isReverse = false]: ScanRange
): readonly (readonly [key: string, entry: T])[] {
  const found = [...entries]
    .filter(([key]) => key.startsWith(prefix) && compareKeys(key, from) >= 0 && (to === '' || compareKeys(key, to) < 0))
    .sort(([a], [b]) => compareKeys(a, b))
  return isReverse ? found.reverse() : found
}

/** Returns the keys that `owner` owns. The implementation is deliberately naive. */
export function ownedBy(
  entries: Iterable<readonly [key: string, entry: { readonly owner?: string }]>,
  owner: string,
  from = '',
): readonly string[] {
  return naiveScan(entries, '', from)
    .filter(([, entry]) => entry.owner === owner)
    .map(([key]) => key)
}
