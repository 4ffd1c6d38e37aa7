import { type Row, type Statements, withRows } from '../program/deep-rows.ts'
import { encodeValue } from '../value.ts'
import { listValue } from '../wire/parts.ts'
import type { LoadEntry } from './options.ts'

/** An entry that is ready to be sent. */
export interface Item {
  /** The place of the entry in the source, from 0. */
  readonly index: number
  readonly entry: LoadEntry
  /** The encoded key and value. */
  readonly pair: Row
  /** Estimated size of the value, rather too high than too low. */
  readonly bytes: number
  /** In ms since 1970; null: never. */
  readonly expiresMs: number | null
}

/** Places in the source: from `from` up to before `to`. */
export type Range = readonly [from: number, to: number]

/** Consecutive entries that are written by one transaction. Entries that cannot be stored are in the range only. */
export interface Part {
  readonly range: Range
  readonly items: readonly Item[]
}

/** Divides a part of two or more items. */
export function halves({ range: [from, to], items }: Part): readonly Part[] {
  const half = Math.ceil(items.length / 2)
  const middle = items[half]?.index ?? to
  return [
    { range: [from, middle], items: items.slice(0, half) },
    { range: [middle, to], items: items.slice(half) },
  ]
}

/** What is left of a part without these ranges, in order. */
export function without({ range: [from, to], items }: Part, ranges: readonly Range[]): readonly Part[] {
  const rest: Part[] = []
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

/** The statements that write the entries of a part, and their parameters. */
export interface Puts extends Statements {
  /** Whether there is a `ttl`, which older servers do not know. */
  readonly usesTtl: boolean
}

const PUTS = 'for key, value in $entries { put key value; }'

const TIMED_PUTS = 'expired = 0; for key, value in $entries { put key value ttl $ttl; }'

/** An entry that has expired is left out, because a `put` would replace one that may still be needed. */
const EXPIRING_PUTS = `
next = 0;
expired = 0;
for key, value in $entries {
  end = $ends[next];
  next = next + 1;
  if end == null { put key value; }
  else if end > now() { put key value ttl end - now(); }
  else { expired = expired + 1; }
}
`

/** What `EXPIRING_PUTS` has counted: the return value of a program that has them. */
export const RETURN_EXPIRED = 'return expired;'

/** `ttlMs`: that of all entries. */
export function putsOf(items: readonly Item[], ttlMs?: number): Puts {
  const rows = items.map(({ pair }) => pair)
  const puts = (statements: string, more: Puts['parameters']): Puts => {
    const { text, parameters } = withRows(statements, 'entries', rows)
    return { text, parameters: { ...parameters, ...more }, usesTtl: statements !== PUTS }
  }
  if (ttlMs !== undefined) return puts(TIMED_PUTS, { ttl: encodeValue(ttlMs, 'ttlMs') })
  if (items.every(({ expiresMs }) => expiresMs === null)) return puts(PUTS, {})
  return puts(EXPIRING_PUTS, { ends: listValue(items.map(({ expiresMs }) => encodeValue(expiresMs, 'ends'))) })
}
