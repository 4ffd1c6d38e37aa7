// A counter summarizes the stored entries of one group, not its records. Writing an entry twice or deleting it twice
// therefore changes nothing, so builds, repairs and expiry need not know of each other.
import { LOST } from '../runtime/lost.ts'
import type { Value } from '../value.ts'
import { compareKeys } from '../value-operations.ts'
import type { Index } from './entries.ts'

export interface Totals {
  readonly count: number
  /** Not limited to 64 bits, because even a deletion can leave that range. */
  readonly sum: bigint
}

export const NO_TOTALS: Totals = { count: 0, sum: 0n }

export interface Counter {
  /** Undefined if the totals are unknown until the index is rebuilt. */
  readonly totals: Totals | undefined
  /** The totals of the entries up to and including `position`, which is relative to the group. See `compareCounters`. */
  readonly recount?: (Totals & { readonly position: string }) | undefined
}

/** The value of an entry or a counter. */
export type Stored = Value | typeof LOST

/** Returns the encoded values of the group that an entry belongs to. */
export function groupOf({ prefix, definition: { count = 0 } }: Index, entry: string): string {
  let end = prefix.length
  for (let column = 0; column < count; column++) end = entry.indexOf('\0', end) + 1
  return entry.slice(prefix.length, end)
}

/** Writes an entry of an index with counters, and applies the difference to its counter. Null deletes the entry. */
export function writeCounted(
  rows: { read(key: string): Stored; write(key: string, value: Value): void },
  index: Index,
  entry: string,
  value: Value,
): void {
  const group = groupOf(index, entry)
  const key = index.counterPrefix + group
  const before = rows.read(entry)
  const { totals, recount } = decodeCounter(rows.read(key))
  // Write no tombstone for an absent entry. A record that is too large to index could need more than a decree holds.
  if (before === null && value === null) return
  rows.write(entry, value)
  if (before === LOST) return rows.write(key, UNKNOWN)
  const adjust = <T extends Totals>(old: T): T | undefined => {
    const count = old.count - Number(before !== null)
    return count < 0
      ? undefined
      : { ...old, count: count + Number(value !== null), sum: old.sum - addendOf(before) + addendOf(value) }
  }
  const isRecounted = recount !== undefined && compareKeys(entry, index.prefix + group + recount.position) <= 0
  rows.write(key, encodeCounter({ totals: totals && adjust(totals), recount: isRecounted ? adjust(recount) : recount }))
}

/** Returns what an entry with this value adds to a sum. */
export function addendOf(value: Stored): bigint {
  return typeof value === 'bigint' ? value : 0n
}

const UNKNOWN = '?'
const COUNTER = /^(?:(\d+) (-?\d+)|\?)(?: (\d+) (-?\d+) (.*))?$/s

/** An upper bound on the size of a counter's value without a recount. */
export const COUNTER_BYTES_MAX = 64

/** Returns null for an empty group. See "Indexes" in docs/internals/formats.md. */
export function encodeCounter({ totals, recount }: Counter): Value {
  if (totals?.count === 0 && totals.sum === 0n && !recount?.count) return null
  const text =
    totals === undefined || (totals.count === 0 && totals.sum !== 0n) ? UNKNOWN : `${totals.count} ${totals.sum}`
  return recount === undefined ? text : `${text} ${recount.count} ${recount.sum} ${recount.position}`
}

/** The totals of a lost or malformed counter are unknown. */
export function decodeCounter(stored: Stored): Counter {
  if (stored === null) return { totals: NO_TOTALS }
  const [, count, sum = '', counted, summed = '', position] = (typeof stored === 'string' && COUNTER.exec(stored)) || []
  return {
    totals: count === undefined ? undefined : { count: Number(count), sum: BigInt(sum) },
    recount: position === undefined ? undefined : { count: Number(counted), sum: BigInt(summed), position },
  }
}
