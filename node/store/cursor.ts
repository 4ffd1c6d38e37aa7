import { compareKeys } from '../../lang/values.ts'
import type { SyncMark, WholeRange } from '../core/index.ts'

type Merged = 'entries' | 'sessions'

/** Where a snapshot chunk begins: after the row `key` of `table`, or at its first row if the key is empty. */
export interface Position {
  readonly table: Merged
  readonly key: string
}

/**
 * Decodes a cursor. A snapshot contains the entries followed by the sessions, both in key order. A cursor identifies
 * the last row sent: `e` plus a key, or `s` plus a session id. It has the same meaning on every node. An empty cursor
 * is the start. Throws an Error on any other input.
 */
export function positionOf(cursor: string): Position {
  const key = cursor.slice(1)
  if (cursor === '' || cursor.startsWith('e')) return { table: 'entries', key }
  if (cursor.startsWith('s')) return { table: 'sessions', key }
  throw new Error(`not a cursor of a snapshot: ${JSON.stringify(cursor)}`)
}

export function cursorOf({ table, key }: Position): string {
  return `${table === 'entries' ? 'e' : 's'}${key}`
}

/**
 * A range of one table's keys, and the slot up to which the source has merged everything. The range starts after
 * `behind`, or at the first key if that is empty. It ends at `through`, or at the last key if that is null.
 */
export interface KeyRange {
  readonly behind: string
  readonly through: string | null
  readonly upTo: number
}

/** The range of each table that a chunk of a whole snapshot covers; null if it covers none. */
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
 * Returns a predicate for whether the part of a snapshot received so far covers a key. If so, the snapshot already
 * includes the effect of decrees up to `slot` on that key. `sync` is the snapshot's progress, or null if none is in
 * progress.
 */
export function coveredBy(sync: SyncMark | null, slot: number): (table: Merged, key: string) => boolean {
  if (sync === null || slot > sync.upTo) return () => false
  const last = positionOf(sync.cursor)
  return (table, key) => (table === last.table ? compareKeys(key, last.key) <= 0 : table === 'entries')
}
