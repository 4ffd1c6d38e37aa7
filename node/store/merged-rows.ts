import { MARKED_MS } from '../../proto/wire/entries-format.ts'
import type { Keyed } from '../shared/merge-scans.ts'
import { type Compared, compareRows, isReadable } from './compare-rows.ts'
import { cursorOf, positionOf } from './cursor.ts'
import type { Entries } from './entries.ts'
import type { MergeObserver } from './merge-observer.ts'
import type { Sessions } from './sessions.ts'

interface Tables {
  readonly entries: Entries
  readonly sessions: Sessions
  readonly collectedRevision: number
}

/**
 * The merged state as rows, for comparing it with other nodes and detecting damage. Rows are identified by snapshot
 * cursors. All functions are synchronous and reflect every write made so far.
 */
export type MergedRows = ReturnType<typeof mergedRows>

/** `tables` merges all pending patches and returns the tables. */
export function mergedRows(tables: () => Tables, observe: (observer: MergeObserver) => void) {
  return {
    /** Sets the only observer. */
    observe,
    /**
     * Compares the rows with a chunk of another node's full snapshot. The chunk covers the rows after the cursor
     * `behind`, up to the cursor `through`. Returns null if the chunk's format is unknown.
     */
    compare: (chunk: Uint8Array, behind: string, through: string): Compared | null =>
      compareRows(tables(), chunk, behind, through),
    /**
     * The entries whose keys start with `prefix`, from `from` on (if not empty), in key order, tombstones included,
     * each as an encoded `EntryRow`. Read them in one turn of the event loop, and before anything is written. If you
     * stop early, call the iterator's `return`, as a `for` loop does.
     */
    entries: (prefix: string, from: string): Iterable<Keyed<Uint8Array>> => tables().entries.encodedRows(prefix, from),
    /** The entry or tombstone of a key, encoded as in `entries`. */
    entry: (key: string): Uint8Array | undefined => tables().entries.encodedRow(key),
    /** Tombstones of transactions up to this revision may have been dropped. */
    get collectedRevision(): number {
      return tables().collectedRevision
    },
    /** False if no key has an owner. */
    get hasOwners(): boolean {
      return tables().entries.expiries.hasOwners
    },
    /** Whether the deletion of an owner is still in progress. */
    get hasMarkedOwner(): boolean {
      const [marked] = tables().entries.expiring(MARKED_MS)
      return marked !== undefined
    },
    /**
     * Reads about `bytesMax` bytes of rows after `cursor` (if not empty). Returns the unreadable rows and the cursor to
     * continue from, which is empty at the end.
     */
    damaged: (cursor: string, bytesMax: number): { readonly at: readonly string[]; readonly cursor: string } => {
      const position = positionOf(cursor)
      const own = tables()
      const at: string[] = []
      let bytes = 0
      for (const table of ['entries', 'sessions'] as const) {
        if (table === 'entries' && position.table === 'sessions') continue
        for (const [key, row] of own[table].stored(table === position.table ? position.key : '')) {
          const place = cursorOf({ table, key })
          if (row === null || !isReadable(table, row)) at.push(place)
          bytes += key.length + (row?.length ?? 0)
          if (bytes >= bytesMax) return { at, cursor: place }
        }
      }
      return { at, cursor: '' }
    },
    /** Replaces an unreadable row with another node's copy. The next checkpoint writes it to disk. */
    restore: (at: string, row: Uint8Array): void => {
      const { table, key } = positionOf(at)
      tables()[table].restore(key, row)
    },
  }
}
