import { compareKeys } from '../../lang/value-operations.ts'
import type { ReadRange, ReadSet } from '../../proto/gen/decree/v1/peer.ts'
import { partitionPoint } from './sorted-keys.ts'

/** Whether a key is below the exclusive upper bound of a `ReadRange`. */
export function isBefore(key: string, to: string): boolean {
  return to === '' || compareKeys(key, to) < 0
}

/** Returns the greater of two upper bounds. */
export function laterEnd(one: string, other: string): string {
  return one !== '' && isBefore(one, other) ? other : one
}

/** Returns disjoint ranges, in key order, that contain the same keys as `ranges`. */
export function mergeRanges(ranges: readonly ReadRange[]): ReadRange[] {
  const merged: ReadRange[] = []
  for (const { from, to } of ranges.toSorted((a, b) => compareKeys(a.from, b.from))) {
    if (!isBefore(from, to)) continue
    const last = merged.at(-1)
    if (last !== undefined && isBefore(from, last.to)) last.to = laterEnd(last.to, to)
    else merged.push({ from, to })
  }
  return merged
}

export function containsAny({ keys, ranges }: ReadSet, changed: readonly string[]): boolean {
  if (changed.length === 0) return false
  const read = new Set(keys)
  return changed.some((key) => {
    const range = ranges[partitionPoint(ranges, ({ to }) => !isBefore(key, to))]
    return read.has(key) || (range !== undefined && compareKeys(range.from, key) <= 0)
  })
}
