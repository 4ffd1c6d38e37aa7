import { BEING_DELETED_EXPIRY } from '../../../lang/keys.ts'
import type { Keyed } from '../../shared/merge-scans.ts'
import type { ChunkRead } from '../format/chunk.ts'
import { positionOf } from '../format/cursor.ts'
import type { Entries } from '../merged/entries.ts'
import type { MergeObserver } from '../merged/merge-observer.ts'
import type { Sessions } from '../merged/sessions.ts'
import { type ComparisonResult, compareRows } from './compare-rows.ts'
import { shortenChunk } from './shorten-chunk.ts'

interface Tables {
  readonly entries: Entries
  readonly sessions: Sessions
  readonly collectedRevision: number
}

/**
 * Direct access to the stored entries and sessions, for watches and for comparing nodes. All functions are
 * synchronous and see every write made so far. Rows are identified by cursors, which encode a table and a key (see
 * `positionOf`).
 */
export type MergedRows = ReturnType<typeof mergedRows>

/**
 * Creates a `MergedRows`. The store applies writes lazily, so the `tables` callback must apply any pending writes
 * before returning.
 */
export function mergedRows(
  tables: () => Tables,
  observe: (observer: MergeObserver) => void,
  scrub: (bytes: number) => void,
) {
  return {
    /** See `Entries.lost`. */
    get lostKeys(): ReadonlySet<string> {
      return tables().entries.lost
    },
    /** Returns the encoded entry, session or tombstone at a cursor. */
    rowAt: (cursor: string): Uint8Array | undefined => {
      const { table, key } = positionOf(cursor)
      return tables()[table].encodedRow(key)
    },
    /** See `Tables.scrub`. */
    scrub,
    /** Registers an observer to be notified of changes to the entries. There can be only one observer. */
    observe,
    /**
     * Compares the local rows with a chunk of another node's full snapshot. The chunk covers the rows after the cursor
     * `behind`, up to and including the cursor `through`. Returns null if the chunk's format is unknown.
     * Large or unequal rows can take 100 ms in total, so `onProgress` is called after each row.
     */
    compare: (
      chunk: Uint8Array,
      behind: string,
      through: string,
      onProgress = (): void => {},
    ): ComparisonResult | null => compareRows(tables(), chunk, behind, through, onProgress),
    /** See `shortenChunk`. */
    shorten: (chunk: ChunkRead, wholeFrom: string | null, bytesMax: number): ChunkRead | null =>
      shortenChunk(tables(), chunk, wholeFrom, bytesMax),
    /**
     * Yields the entries and tombstones under `prefix` in key order, starting at `from`. Each is an encoded `EntryRow`.
     *
     * Finish iterating in this event loop turn, before anything is written. If you stop early, close the iterator with
     * `return()`. A `for` loop does that automatically.
     */
    entries: (prefix: string, from: string): Iterable<Keyed<Uint8Array>> => tables().entries.encodedRows(prefix, from),
    /** Returns a key's entry or tombstone as an encoded `EntryRow`. */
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
     * Whether any owner key, such as a lease, is currently being deleted. Deleting an owner and all its keys can take
     * several transactions.
     */
    get hasMarkedOwner(): boolean {
      const [marked] = tables().entries.expiring(BEING_DELETED_EXPIRY)
      return marked !== undefined
    },
  }
}
