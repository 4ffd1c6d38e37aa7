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
 * The key range that a snapshot chunk covers in one table. The range starts after the key `behind`, or at the first key
 * if `behind` is empty. It ends at the key `through`, or at the last key if `through` is null. The chunk's sender has
 * merged every slot up to `upTo`.
 */
export interface KeyRange {
  readonly behind: string
  readonly through: string | null
  readonly upTo: number
}

/** Splits the range of a full-snapshot chunk into one key range per table. Tables outside the range map to null. */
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
 * Returns a predicate that tests whether a key lies in the part of an incoming snapshot that has already been received.
 * For such a key, the snapshot already includes the effect of decrees up to `slot`. `sync` is the progress of the
 * snapshot transfer, or null if there is no transfer.
 */
export function coveredBy(sync: SyncMark | null, slot: number): (table: Merged, key: string) => boolean {
  if (sync === null || slot > sync.upTo) return () => false
  const last = positionOf(sync.cursor)
  return (table, key) => (table === last.table ? compareKeys(key, last.key) <= 0 : table === 'entries')
}
