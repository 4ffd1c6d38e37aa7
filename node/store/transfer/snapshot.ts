import { createHash } from 'node:crypto'
import { closedError, LostEntryError } from '../errors.ts'
import { readChunk } from '../format/chunk.ts'
import { positionOf } from '../format/cursor.ts'
import { readState } from '../format/node-state.ts'
import { isDeadRow, isLostRow, slotOf } from '../format/rows.ts'
import type { StateOverlay } from '../state-overlay.ts'
import { type Pausable, type Row, type Rows, type Snapshot, type Table, type Tables, textOf, walk } from '../tables.ts'

/** A point-in-time view of all data on disk. Reading the snapshot does not block writes. */
export type StoreSnapshot = ReturnType<typeof takeSnapshot>

/**
 * Takes a snapshot of the tables.
 *
 * @param read Runs a long read, pausing it regularly so that it does not block the event loop.
 * @param released Called when the snapshot is released.
 */
export function takeSnapshot(
  tables: Tables,
  { storedThrough, view }: Pick<StateOverlay, 'storedThrough' | 'view'>,
  read: <T>(work: Pausable<T>) => Promise<T>,
  released: () => void,
) {
  const { place } = tables
  let held: Snapshot | null = tables.snapshot()
  const count = tables.count('entries')
  const open = (): Snapshot => {
    if (held === null) throw closedError(place)
    return held
  }
  const rowsUnlessLost = (onLost: OnLost): Rows => ({
    *rows(table, after) {
      for (const row of open().rows(table, after)) {
        if (table === 'entries' && isLostRow(row.value)) onLost(textOf(row.key))
        else yield row
      }
    },
  })
  const rows = rowsUnlessLost((key) => {
    throw new LostEntryError(place, key)
  })
  const state = () => {
    const { marks, sync, revision, timeMs, features } = readState(open(), place).state
    return {
      /** The highest slot whose decree the snapshot includes. */
      slot: marks.applied,
      /** Whether the snapshot is exactly the state after `slot`. False if the node was still catching up. */
      isComplete: marks.complete === marks.applied && sync === null,
      /** The latest revision as of `slot`. `timeMs` is that slot's timestamp, in ms since 1970. */
      revision,
      timeMs,
      /** Number of entries. */
      count,
      /** See `ReadView.features`. */
      features,
    }
  }
  function* checkedRows(slot: number, table: Table, source = rows): Generator<readonly Row[]> {
    for (const chunk of walk(source, table, new Uint8Array())) {
      for (const { value } of chunk) {
        if (slotOf(value) > slot) throw new Error(`${place} contains entries written after slot ${slot}.`)
      }
      yield chunk
    }
  }
  return {
    /** The snapshot includes every slot up to this one. */
    complete: storedThrough,
    /**
     * Returns the snapshot's metadata, such as its slot and revision. Throws an Error if the metadata cannot be read.
     */
    state,
    /** Reads the chunk of rows after `cursor`. Unlike `DurableStore.chunk`, it does not filter the rows by slot. */
    chunk: async (cursor: string, bytesMax: number) => read(readChunk(rows, view, 0, positionOf(cursor), bytesMax)),
    /**
     * Computes a SHA-256 hash of all entries and sessions in key order, excluding tombstones. Equal states have equal
     * hashes.
     */
    hash: () => read(hashRows(rows)),
    /**
     * Yields chunks of encoded entries (`EntryRow`) in key order. Each chunk takes about a millisecond to produce, and
     * may be empty. The caller must finish using each chunk before returning to the event loop.
     *
     * A lost entry is skipped and passed to `onLost`. Without that callback, it causes a LostEntryError.
     *
     * Throws an Error if the store is closed or the snapshot is inconsistent.
     */
    *entries(onLost?: OnLost): Iterable<readonly Row[]> {
      // A snapshot taken while the node was copying data from a peer may be inconsistent. To detect this, `checkedRows`
      // throws if a row is newer than `slot`. Check the tombstones too, even though they are not part of the output.
      const { slot } = state()
      for (const _ of checkedRows(slot, 'deletedEntries')) yield []
      yield* checkedRows(slot, 'entries', onLost && rowsUnlessLost(onLost))
    },
    /** Releases the snapshot, so that the disk space of replaced rows can be reused. Idempotent. */
    release: (): void => {
      held?.release()
      held = null
      released()
    },
  }
}

type OnLost = (key: string) => void

/**
 * Hashes all data written before the call. Returns the hash and the slot that it applies to. See `StoreSnapshot.hash`.
 */
export async function hashState(store: { snapshot(): Promise<StoreSnapshot> }) {
  const snapshot = await store.snapshot()
  try {
    return { slot: snapshot.state().slot, hash: await snapshot.hash() }
  } finally {
    snapshot.release()
  }
}

/**
 * Implements `StoreSnapshot.hash`. Each key and value is prefixed with its length, and each table is followed by its
 * row count, so that different states never produce the same hash input.
 */
export function* hashRows(source: Rows): Pausable<Uint8Array> {
  const hash = createHash('sha256')
  for (const table of ['entries', 'sessions'] as const) {
    let count = 0
    for (const rows of walk(source, table, new Uint8Array())) {
      for (const { key, value } of rows) {
        // Tombstones are excluded, because nodes drop them at different times.
        if (isDeadRow(table, value)) continue
        count += 1
        hash.update(encodeLength(key.length)).update(key).update(encodeLength(value.length)).update(value)
      }
      yield
    }
    hash.update(encodeLength(count))
  }
  return new Uint8Array(hash.digest())
}

function encodeLength(value: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32BE(value)
  return bytes
}
