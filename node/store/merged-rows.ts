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
 * The merged state as rows, to compare it with that of other nodes and to find damage. Rows are named as by the cursors
 * of snapshots. All functions are synchronous, and include every write made so far.
 */
export type MergedRows = ReturnType<typeof mergedRows>

/** `tables` returns the tables when everything that waits has been merged into them. */
export function mergedRows(tables: () => Tables, observe: (observer: MergeObserver) => void) {
  return {
    /** Sets the only observer. */
    observe,
    /**
     * Compares the rows with a chunk of another node's whole snapshot, which covers the rows behind one cursor up to
     * another one. Returns null if the chunk has a format that this software does not know.
     */
    compare: (chunk: Uint8Array, behind: string, through: string): Compared | null =>
      compareRows(tables(), chunk, behind, through),
    /**
     * The entries whose keys start with `prefix`, from `from` on (empty: all), in key order, tombstones included, each as
     * an encoded `EntryRow`. Read them in one turn of the event loop, and before anything is written. If you stop early,
     * call the iterator's `return`, as a `for` loop does.
     */
    entries: (prefix: string, from: string): Iterable<Keyed<Uint8Array>> => tables().entries.encodedRows(prefix, from),
    /** The entry or tombstone of a key, as `entries` gives it. */
    entry: (key: string): Uint8Array | undefined => tables().entries.encodedRow(key),
    /** Tombstones of transactions up to this revision may have been dropped. */
    get collectedRevision(): number {
      return tables().collectedRevision
    },
    /** False if no key has an owner. */
    get hasOwners(): boolean {
      return tables().entries.expiries.hasOwners
    },
    /** Whether an owner is half deleted. */
    get hasMarkedOwner(): boolean {
      const [marked] = tables().entries.expiring(MARKED_MS)
      return marked !== undefined
    },
    /**
     * Reads about `bytesMax` bytes of rows behind `cursor` (empty: from the first). Returns the rows that cannot be
     * read, and where to continue; empty at the end.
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
    /** Puts another node's row in the place of one that cannot be read. The next checkpoint writes it to the disk. */
    restore: (at: string, row: Uint8Array): void => {
      const { table, key } = positionOf(at)
      tables()[table].restore(key, row)
    },
  }
}
