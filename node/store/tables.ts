import { decodeString } from '../../proto/wire/wire-text.ts'
import { asBuffer } from '../codec/records.ts'
import { EVENT_LOOP, type EventLoop } from '../shared/event-loop.ts'

/**
 * The tables that a store needs in addition to its log. Rows are sorted bytewise by key and are changed by atomic
 * commits.
 *
 * - `state`: one row with everything that is not in the other tables.
 * - `journal`: recent decrees by slot.
 * - `entries`, `sessions`: the live keys and client sessions.
 * - `deletedEntries`, `deletedSessions`: the tombstones of deleted keys and sessions.
 * - `expiries`: an index of keys by expiry time or owner.
 *
 * Do not reorder this list: the backends' storage format depends on its order.
 */
export const TABLES = [
  'state',
  'journal',
  'entries',
  'sessions',
  'deletedEntries',
  'deletedSessions',
  'expiries',
] as const

export type Table = (typeof TABLES)[number]

export function forEachTable<T>(make: (table: Table) => T): Readonly<Record<Table, T>> {
  return Object.fromEntries(TABLES.map((table) => [table, make(table)])) as Record<Table, T>
}

export interface Row {
  readonly key: Uint8Array
  readonly value: Uint8Array
}

export interface TableRow extends Row {
  readonly table: Table
}

/** Decodes a row's key to a string. */
export function textOf(key: Uint8Array): string {
  return decodeString(asBuffer(key), 0, key.length)
}

/** A write to one row. A null value deletes the row. Deleting a row that does not exist has no effect. */
export interface RowChange {
  readonly table: Table
  readonly key: Uint8Array
  readonly value: Uint8Array | null
}

/** The disk usage of the tables, in bytes. */
export interface TableBytes {
  /** The space of the live rows. `--max-bytes` limits it. */
  readonly used: number
  /** Free space inside the files, which new rows fill before the files grow. */
  readonly reusable: number
  /** The space of replaced and deleted rows that the tables will free by themselves. Default 0. */
  readonly garbage?: number
}

/** The row changes captured for a checkpoint. They are encoded lazily. */
export interface FrozenRows {
  readonly size: number
  /** The changes to write. An undefined element marks a point where the consumer may yield to the event loop. */
  readonly changes: Iterable<RowChange | undefined>
}

/** The rows at a point in time, unaffected by later commits. */
export interface Snapshot {
  get(table: Table, key: Uint8Array): Uint8Array | undefined
  /**
   * Lazily yields the rows whose keys are greater than `after`, in key order. Pass an empty `after` to get all rows.
   * Finish iterating within one turn of the event loop.
   */
  rows(table: Table, after: Uint8Array): Iterable<Row>
  /**
   * Releases the snapshot, so that the space occupied by old row versions can be reused. Call this method once, after
   * all reads have finished.
   */
  release(): void
}

export interface Tables {
  /** The storage's name in error messages. */
  readonly place: string
  /**
   * Returns a committed row. The next call to this `Tables` object may overwrite the returned bytes. Like all
   * reads, throws a StoreError `corrupt` if the data is damaged. The node then stops.
   */
  get(table: Table, key: Uint8Array): Uint8Array | undefined
  /** Counts the committed rows. Avoid frequent calls, because each one can block for a millisecond. */
  count(table: Table): number
  /** Returns the space that the committed rows use, without reading any rows. */
  bytes(): TableBytes
  /**
   * Scans the committed rows whose keys begin with `prefix`, in key order. The scan starts at `from`, or at the first
   * matching row if `from` is empty. It sees the table as it was when the first row was read.
   *
   * Finish iterating within one turn of the event loop, and read only as many rows as you need. If you stop early, call
   * the iterator's `return`, as a `for` loop does.
   */
  scan(table: Table, prefix: Uint8Array, from: Uint8Array): Iterable<Row>
  /**
   * Like `scan`, but in descending key order. `to` is the exclusive upper bound, or empty for no bound. If this method
   * is omitted, the store reads the whole range with `scan` and reverses it, which is slower.
   */
  scanBack?(table: Table, prefix: Uint8Array, to: Uint8Array): Iterable<Row>
  /**
   * Applies the changes atomically, even across a crash. Calls `done(null)` once the changes are durable, or
   * `done(failure)` if the commit fails. `done` is always called asynchronously. After a failure, the contents of the
   * disk are unknown, and the tables must not be used again.
   *
   * The changes are visible to `get`, `scan` and new snapshots by the time `done` is called. The caller must not modify
   * the changes' bytes until then. Commits may overlap, and may become durable in any order.
   *
   * `isPartial` marks a slice of a checkpoint. The tables may postpone such changes until the next commit that is not
   * partial, and call `done` early.
   */
  commit(changes: readonly RowChange[], done: (failure: unknown) => void, isPartial?: boolean): void
  snapshot(): Snapshot
  /**
   * Removes all deleted and replaced rows from the files. Reads and commits continue. If that fails or `signal` is aborted,
   * the promise rejects, and the tables stay usable. Calls must not overlap. Custom storage does not need to provide this
   * method.
   */
  compact?(signal: AbortSignal): Promise<void>
  /** Verifies about `bytes` more of the stored data in the background. Custom storage does not need to provide this method. */
  scrub?(bytes: number): void
}

/** Scans in descending key order. Uses `Tables.scanBack` if available, and otherwise reverses a forward scan. */
export function scanBack(
  tables: Pick<Tables, 'scan' | 'scanBack'>,
  table: Table,
  prefix: Uint8Array,
  to: Uint8Array,
): Iterable<Row> {
  if (tables.scanBack !== undefined) return tables.scanBack(table, prefix, to)
  const rows: Row[] = []
  for (const row of tables.scan(table, prefix, new Uint8Array())) {
    if (to.length > 0 && Buffer.compare(row.key, to) >= 0) break
    rows.push(row)
  }
  return rows.reverse()
}

/** Maximum number of rows and bytes to read in one turn of the event loop. This is about 1 ms of work. */
const ROWS_PER_TURN = 500
const BYTES_PER_TURN = 256 * 1024

/** A pausable computation. The generator yields wherever its caller may pause it to do other work. */
export type Pausable<T> = Generator<undefined, T>

/** While a store opens, it pauses after reading this much, so that the process can answer health checks. */
const OPENING_BYTES_PER_TURN = 256 * 1024

/** Returns a function that counts the bytes that were read, and returns true whenever a pause is due. */
export function pauseCounter(): (read: Uint8Array) => boolean {
  let bytes = 0
  return ({ length }) => {
    bytes = (bytes % OPENING_BYTES_PER_TURN) + length
    return bytes >= OPENING_BYTES_PER_TURN
  }
}

export function runToCompletion<T>(work: Pausable<T>): T {
  for (;;) {
    const { done, value } = work.next()
    if (done) return value
  }
}

/** Runs one step of `work` in each turn of the event loop. */
export async function runInTurns<T>(work: Pausable<T>, loop: EventLoop = EVENT_LOOP): Promise<T> {
  for (;;) {
    const { done, value } = work.next()
    if (done) return value
    await new Promise<void>((resolve) => loop.soon(resolve))
  }
}

/** Rows that can be read in key order. */
export type Rows = Pick<Snapshot, 'rows'>

/**
 * Yields all rows with keys greater than `after`, in key order. The rows are yielded in chunks, so that the caller can
 * pause between chunks.
 */
export function* walk(snapshot: Rows, table: Table, after: Uint8Array): Generator<readonly Row[]> {
  let next: Uint8Array | null = after
  while (next !== null) {
    const rows: Row[] = []
    let bytes = 0
    let last: Uint8Array | null = null
    for (const row of snapshot.rows(table, next)) {
      rows.push(row)
      bytes += row.value.length
      if (rows.length < ROWS_PER_TURN && bytes < BYTES_PER_TURN) continue
      last = row.key
      break
    }
    yield rows
    next = last
  }
}
