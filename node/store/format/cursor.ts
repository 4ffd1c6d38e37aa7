import { compareKeys } from '../../../lang/value-operations.ts'
import type { SyncMark, WholeRange } from '../../core/index.ts'

type Merged = 'entries' | 'sessions'

/**
 * The start of a snapshot chunk. The chunk begins after `key` in `table`. An empty key means the start of the table.
 */
export interface Position {
  readonly table: Merged
  readonly key: string
}

/**
 * Decodes a snapshot cursor, and throws an Error if it is invalid.
 *
 * A snapshot contains the entries followed by the sessions, both in key order. A cursor identifies the last row sent:
 * `e` plus a key, or `s` plus a session id. An empty cursor means that no row has been sent yet. Cursors have the same
 * meaning on every node.
 */
export function positionOf(cursor: string): Position {
  const key = cursor.slice(1)
  if (cursor === '' || cursor.startsWith('e')) return { table: 'entries', key }
  if (cursor.startsWith('s')) return { table: 'sessions', key }
  throw new Error(`invalid snapshot cursor: ${JSON.stringify(cursor)}`)
}

export function cursorOf({ table, key }: Position): string {
  return `${table === 'entries' ? 'e' : 's'}${key}`
}

/** Compares two positions in the order of a snapshot. */
export function comparePositions(a: Position, b: Position): number {
  return compareKeys(a.table, b.table) || compareKeys(a.key, b.key)
}

/**
 * The key range that a snapshot chunk covers in one table.
 *
 * - `behind`: the exclusive lower bound. An empty string means the start of the table.
 * - `through`: the inclusive upper bound. Null means the end of the table.
 * - `upTo`: the slot up to which the chunk's sender has merged all decrees.
 */
export interface KeyRange {
  readonly behind: string
  readonly through: string | null
  readonly upTo: number
}

/**
 * Returns the key range that a snapshot chunk covers in each table, or null for a table that it does not touch. One
 * chunk can start in the entries and end in the sessions.
 */
export function rangesOf({ behind, through, upTo }: WholeRange): Readonly<Record<Merged, KeyRange | null>> {
  const from = positionOf(behind)
  const to = through === '' ? null : positionOf(through)
  const isInEntries = from.table === 'entries'
  return {
    entries: isInEntries ? { behind: from.key, through: to?.table === 'entries' ? to.key : null, upTo } : null,
    sessions: to?.table === 'entries' ? null : { behind: isInEntries ? '' : from.key, through: to?.key ?? null, upTo },
  }
}

/**
 * Returns a function that checks whether a write made in `slot` is already covered by the snapshot chunks received so
 * far. `sync` is the progress of the snapshot transfer, or null if there is no transfer.
 */
export function coveredBy(sync: SyncMark | null, slot: number): (table: Merged, key: string) => boolean {
  if (sync === null || slot > sync.upTo) return () => false
  const last = positionOf(sync.cursor)
  return (table, key) => (table === last.table ? compareKeys(key, last.key) <= 0 : table === 'entries')
}
