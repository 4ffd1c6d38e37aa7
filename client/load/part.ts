import { type Row, type RowsText, type Statements, withRows } from '../program/deep-rows.ts'
import { encodeValue } from '../value.ts'
import { listValue } from '../wire/parts.ts'
import type { LoadEntry } from './options.ts'

/** An entry that is ready to be sent. */
export interface Item {
  /** The entry's zero-based index in the source. */
  readonly index: number
  readonly entry: LoadEntry
  /** The encoded key and value. */
  readonly pair: Row
  /** The estimated size of the value, erring on the high side. */
  readonly bytes: number
  /** The expiry time in ms since 1970, or null if the entry never expires. */
  readonly expiresMs: number | null
}

/** A range of source indexes, from `from` (inclusive) to `to` (exclusive). */
export type Range = readonly [from: number, to: number]

/**
 * The entries that one transaction writes. `range` is the part of the input that the batch covers, including any
 * rejected entries. `items` contains only the accepted entries.
 */
export interface LoadBatch {
  readonly range: Range
  readonly items: readonly Item[]
}

/** Returns the batch that covers `items`, which must be in order. */
export function batchOf(items: readonly Item[]): LoadBatch {
  return { range: [items[0]?.index ?? 0, (items.at(-1)?.index ?? -1) + 1], items }
}

/** Cuts the given index ranges out of a batch, and returns the remaining pieces in order. */
export function excludeRanges({ range: [from, to], items }: LoadBatch, ranges: readonly Range[]): readonly LoadBatch[] {
  const rest: LoadBatch[] = []
  let start = from
  const keep = (end: number) => {
    const kept = items.filter(({ index }) => index >= start && index < end)
    if (kept.length > 0) rest.push({ range: [start, end], items: kept })
  }
  for (const [first, last] of [...ranges].sort(([a], [b]) => a - b)) {
    if (last <= start || first >= to) continue
    keep(first)
    start = last
  }
  keep(to)
  return rest
}

/** The statements that write a batch of entries, together with their parameters. */
export interface Puts extends Statements {
  /** Whether the statements use `ttl`. */
  readonly usesTtl: boolean
}

const PUTS: RowsText = (rows) => `for key, value in ${rows} { put key value; }`

const TIMED_PUTS: RowsText = (rows) => `expired = 0; for key, value in ${rows} { put key value ttl $ttl; }`

/**
 * The statements that write a batch in which each entry has its own expiry time. They skip entries that have already
 * expired, so that an expired entry cannot overwrite a live value in the store.
 */
const EXPIRING_PUTS: RowsText = (rows) => `
next = 0;
expired = 0;
for key, value in ${rows} {
  end = $ends[next];
  next = next + 1;
  if end == null { put key value; }
  else if end > now() { put key value ttl end - now(); }
  else { expired = expired + 1; }
}
`

/** The statement that returns the number of entries skipped by `EXPIRING_PUTS`. */
export const RETURN_EXPIRED = 'return expired;'

/** Builds the statements that write `items`. If `ttlMs` is given, it applies to every entry. */
export function putsOf(items: readonly Item[], ttlMs?: number): Puts {
  const rows = items.map(({ pair }) => pair)
  const puts = (statements: RowsText, more: Puts['parameters']): Puts => {
    const { text, parameters } = withRows(statements, 'entries', rows)
    return { text, parameters: { ...parameters, ...more }, usesTtl: statements !== PUTS }
  }
  if (ttlMs !== undefined) return puts(TIMED_PUTS, { ttl: encodeValue(ttlMs, 'ttlMs') })
  if (items.every(({ expiresMs }) => expiresMs === null)) return puts(PUTS, {})
  return puts(EXPIRING_PUTS, { ends: listValue(items.map(({ expiresMs }) => encodeValue(expiresMs, 'ends'))) })
}
