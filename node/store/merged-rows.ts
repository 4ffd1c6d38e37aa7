import { MARKED_MS } from '../../proto/wire/entries-format.ts'
import type { Keyed } from '../shared/merge-scans.ts'
import { type ComparisonResult, compareRows, isReadable } from './compare-rows.ts'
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
 * Row-level access to the entries and sessions, used to compare them with another node's and to detect damage. A row is
 * identified by its snapshot cursor (see `positionOf`). All functions are synchronous and reflect every write made so
 * far.
 */
export type MergedRows = ReturnType<typeof mergedRows>

/**
 * Creates a `MergedRows`. The store applies writes lazily, so the `tables` callback must bring the tables up to date
 * before it returns them.
 */
export function mergedRows(tables: () => Tables, observe: (observer: MergeObserver) => void) {
  return {
    /** Registers the observer that is notified of merges. There can be only one observer. */
    observe,
    /**
     * Compares the local rows with a chunk of another node's full snapshot. The chunk covers the rows after the cursor
     * `behind`, up to and including the cursor `through`. Returns null if the chunk's format is unknown.
     */
    compare: (chunk: Uint8Array, behind: string, through: string): ComparisonResult | null =>
      compareRows(tables(), chunk, behind, through),
    /**
     * Yields the entries and tombstones under `prefix` in key order, each as an encoded `EntryRow`. Keys lower than
     * `from` are skipped. Consume the scan in one turn of the event loop, before anything is written. If you stop
     * early, call the iterator's `return`, as a `for` loop does.
     */
    entries: (prefix: string, from: string): Iterable<Keyed<Uint8Array>> => tables().entries.encodedRows(prefix, from),
    /** The entry or tombstone of a key, encoded as in `entries`. */
    entry: (key: string): Uint8Array | undefined => tables().entries.encodedRow(key),
    /** If a key was deleted at or before this revision, its tombstone may have been dropped. */
    get collectedRevision(): number {
      return tables().collectedRevision
    },
    /** Whether any key may have an owner, such as a lease. False positives are possible. */
    get hasOwners(): boolean {
      return tables().entries.expiries.hasOwners
    },
    /**
     * Whether an owner key, such as a lease, is being deleted. The owner stays marked for deletion until all of its
     * owned keys are gone.
     */
    get hasMarkedOwner(): boolean {
      const [marked] = tables().entries.expiring(MARKED_MS)
      return marked !== undefined
    },
    /**
     * Checks about `bytesMax` bytes of rows for damage, starting after `cursor`. Pass an empty cursor to start at the
     * first row. Returns the positions of the unreadable rows, and the cursor for the next call. The returned cursor is
     * empty once all rows have been checked.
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
