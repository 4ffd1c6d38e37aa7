import type { ScanRange } from '../../../lang/index.ts'
import { compareKeys } from '../../../lang/value-operations.ts'
import type { Marks } from '../../core/index.ts'
import { Fifo } from '../../shared/fifo.ts'
import { type Keyed, mergeScans } from '../../shared/merge-scans.ts'
import { successorKey } from '../../shared/sorted-keys.ts'
import { unreadable } from '../errors.ts'
import type { KeyRange } from '../format/cursor.ts'
import { type FrozenRows, type Row, scanBack, type Tables, textOf } from '../tables.ts'
import { ChangedKeys } from './changed-keys.ts'
import { type Frozen, Overlay } from './overlay.ts'
import { RowCache } from './row-cache.ts'
import { Tombstones } from './tombstones.ts'

/** Describes how to handle one kind of row: entries or sessions. */
export interface RowKind<T> {
  readonly table: 'entries' | 'sessions'
  /** The table that holds the tombstones for `table`. */
  readonly deleted: 'deletedEntries' | 'deletedSessions'
  /** Any live row. */
  readonly placeholder: T
  /** Whether the row is a tombstone. */
  isDead(row: T): boolean
  /** The tombstone that replaces a live row. */
  dead(row: T): T
  encode(row: T): Uint8Array
  /** Decodes a row. Throws an Error if the bytes are malformed. The result keeps no reference to the bytes. */
  decode(bytes: Uint8Array): T
}

type TableDisk = Pick<Tables, 'place' | 'get' | 'scan' | 'scanBack' | 'count'>

/**
 * A table that is built by merging the chosen decrees. The store has one for entries and one for sessions. Changes are
 * visible to reads immediately, but stay in memory until a checkpoint writes them to disk.
 *
 * A deleted row leaves a tombstone, so that merging an older write cannot bring the row back. The tombstone is kept
 * until no member needs it (see `collect`).
 *
 * Only `get`, `scan` and `getReplaced` use the cache. Comparisons and snapshots must see what is on disk.
 */
export class MergedTable<T extends { readonly slot: number }> {
  readonly #tables: TableDisk
  readonly #tombstones: Tombstones
  readonly kind: RowKind<T>
  readonly #overlay: Overlay<T>
  /** Verified copies of live rows on disk. It has no key that is in the overlay, so checkpoints cannot make it stale. */
  #cache: RowCache | null = null
  /** The size of the cache, which is allocated when the first row is read. 0 disables the cache. */
  cacheBytes = 0
  readonly changedKeys = new ChangedKeys()
  /** The highest slot of any row that has arrived since the store was opened, even if the row was already stored. */
  newestSlot = 0
  /** Tombstones created since the latest checkpoint began, roughly in slot order. */
  #dead = new Fifo<{ readonly slot: number; readonly key: string }>()
  /**
   * The number of tombstones when the current checkpoint began, or null between checkpoints. We save this number
   * because the count on disk is unreliable during a checkpoint.
   */
  #deadAtCheckpointStart: number | null = null
  /** Number of live rows. */
  living: number
  #floor: number
  /**
   * All changes up to this slot are in the tables on disk. Crash recovery replays the later slots, so we must keep
   * their tombstones. Without a tombstone, a replayed write could bring back a deleted row.
   */
  storedThrough: number
  /** The value that `storedThrough` will have once the running checkpoint completes. */
  #frozenComplete = 0

  constructor(tables: TableDisk, kind: RowKind<T>, { complete, applied, floor }: Marks) {
    this.storedThrough = complete
    this.#tables = tables
    this.#tombstones = new Tombstones(tables, kind.deleted, applied)
    this.kind = kind
    this.#overlay = new Overlay(kind.isDead)
    this.living = tables.count(kind.table)
    this.#floor = floor
  }

  /** Number of tombstones. */
  get dead(): number {
    return this.#dead.length + (this.#deadAtCheckpointStart ?? this.#tombstones.size)
  }

  /** Returns the key's live row, if any. Pass a custom `decode` to skip parts of a stored row. */
  get(key: string, decode = this.kind.decode): T | undefined {
    const held = this.#cached(key, decode) ?? this.#overlay.get(key) ?? this.#load(key, false, decode, true)
    return held === undefined || this.kind.isDead(held) ? undefined : held
  }

  /**
   * Like `get`, but also returns tombstones. A merge needs them to tell whether an incoming row is older than a
   * deletion.
   */
  getIncludingDeleted(key: string, decode = this.kind.decode): T | undefined {
    return this.#latest(key, this.#overlay.get(key), decode)
  }

  /** Like `getIncludingDeleted`, for a merge. On the leader, the transaction has usually left the row in the cache. */
  protected getReplaced(key: string, decode: RowKind<T>['decode']): T | undefined {
    return this.#latest(key, this.#overlay.get(key) ?? this.#cached(key, decode), decode)
  }

  #latest(key: string, inMemory: T | undefined, decode: RowKind<T>['decode']): T | undefined {
    return inMemory ?? this.#load(key, false, decode) ?? this.#load(key, true, decode)
  }

  /** The number of reads that the cache has answered. */
  get cacheHits(): number {
    return this.#cache?.hits ?? 0
  }

  #cached(key: string, decode: RowKind<T>['decode']): T | undefined {
    const bytes = this.#cache?.get(key)
    return bytes && this.#read(key, bytes, decode)
  }

  #load(key: string, isTombstone: boolean, decode: RowKind<T>['decode'], shouldCache = false): T | undefined {
    const bytes = isTombstone ? this.#tombstones.get(key) : this.#tables.get(this.kind.table, Buffer.from(key))
    return bytes && this.#read(key, bytes, decode, shouldCache)
  }

  /** Writes a row. `before` must be the key's current row, as returned by `getIncludingDeleted`. */
  set(key: string, row: T, before: T | undefined): void {
    this.#cache?.delete(key)
    const wasLiving = before !== undefined && !this.kind.isDead(before)
    const isLiving = !this.kind.isDead(row)
    this.#overlay.set(key, row, wasLiving)
    if (isLiving !== wasLiving) this.living += isLiving ? 1 : -1
    if (isLiving) return
    if (row.slot > this.#floor) this.#dead.push({ slot: row.slot, key })
    else this.#overlay.forget(key, row.slot)
  }

  /** Drops the tombstones of all slots up to `floor`. The caller must ensure that no member still needs them. */
  collect(floor: number): void {
    this.#floor = floor
    this.changedKeys.collect(floor)
    for (let first = this.#dead.first; first !== undefined && first.slot <= floor; first = this.#dead.first) {
      this.#dead.removeFirst()
      this.#overlay.forget(first.key, first.slot)
    }
  }

  /**
   * Yields the rows in `range`. A deleted row shows up as undefined until a checkpoint removes it from disk. The scan
   * is lazy, so do not call `set` while iterating.
   *
   * If `substitute` returns a placeholder for a key, the scan yields the placeholder instead of reading the row from
   * disk.
   */
  scan(range: ScanRange, substitute?: (key: string) => T | undefined): IterableIterator<Keyed<T | undefined>> {
    const { decode } = this.kind
    const read = (key: string, row: Row): T =>
      substitute?.(key) ?? this.#cached(key, decode) ?? this.#read(key, row.value, decode, true)
    if (!this.#overlay.mayHaveRowIn(range)) return this.#stored(range, read, true)
    return mergeScans<T | undefined>([this.#overlay.living(...range), this.#stored(range, read)], range[3])
  }

  /**
   * Like `scan`, but extracts only what the caller needs from each row, e.g. a timestamp. `ofRow` extracts it from a
   * row in memory, and `ofBytes` from an encoded row on disk.
   */
  protected scanParts<R>(from: string, ofRow: (row: T) => R, ofBytes: (bytes: Uint8Array) => R) {
    const living = this.#overlay.living('', from)
    const parts = function* (): Iterable<Keyed<R | undefined>> {
      for (const [key, row] of living) yield [key, ofRow(row)]
    }
    const read = (key: string, row: Row): R => this.#read(key, row.value, ofBytes)
    return mergeScans<R | undefined>([parts(), this.#stored(['', from], read)])
  }

  /** Yields the keys greater than `after`, each with the number of bytes that a merge would read from disk. */
  storedSizes(after: string): Iterable<Keyed<number | undefined>> {
    return this.scanParts(
      successorKey(after),
      () => 0,
      ({ length }) => length,
    )
  }

  /** Like `storedSizes`, for one key. */
  storedBytes(key: string): number {
    let bytes = 0
    this.getIncludingDeleted(key, ({ length }) => {
      bytes = length
      return this.kind.placeholder
    })
    return bytes
  }

  *#stored<R>(
    [prefix, from, to = '', isReverse = false]: ScanRange,
    read: (key: string, row: Row) => R,
    isUnchanged = false,
  ): IterableIterator<Keyed<R | undefined>> {
    const { table } = this.kind
    const rows = isReverse
      ? scanBack(this.#tables, table, Buffer.from(prefix), Buffer.from(to))
      : this.#tables.scan(table, Buffer.from(prefix), Buffer.from(from))
    const last = isReverse ? from : to
    for (const row of rows) {
      const key = textOf(row.key)
      if (last !== '' && compareKeys(key, last) < 0 === isReverse) return
      yield [key, isUnchanged || this.#overlay.get(key) === undefined ? read(key, row) : undefined]
    }
  }

  /**
   * Yields the encoded rows and tombstones whose keys are greater than `after`. An empty `after` selects all keys. Rows
   * that were written up to `slotKnown` may be omitted or wrong, so the caller must skip them.
   */
  *rows(after: Uint8Array, slotKnown = -1): IterableIterator<Row> {
    const from = successorKey(textOf(after))
    const rows = slotKnown >= this.listedAfter ? this.#changedRows(from, slotKnown) : this.encodedRows('', from)
    for (const [key, value] of rows) yield { key: Buffer.from(key), value }
  }

  /** The keys of all rows that were written after this slot are in memory. */
  get listedAfter(): number {
    return Math.max(this.changedKeys.since, this.#floor)
  }

  *#changedRows(from: string, slot: number): Iterable<Keyed<Uint8Array>> {
    const unlisted = [this.#overlay.living('', from), this.#overlay.dead('', from)]
    // The caller pauses by counting rows. A key whose tombstone was collected therefore yields one that the caller skips.
    const collected = slot > 0 ? this.kind.encode({ ...this.kind.dead(this.kind.placeholder), slot }) : undefined
    for (const key of this.changedKeys.after(slot, from, unlisted)) {
      const bytes = this.encodedRow(key) ?? collected
      if (bytes !== undefined) yield [key, bytes]
    }
  }

  /**
   * Yields the encoded rows and tombstones whose keys start with `prefix`, in key order. If `from` is not empty, the
   * scan starts at that key. The scan is lazy, so do not call `set` while iterating.
   */
  *encodedRows(prefix: string, from: string): IterableIterator<Keyed<Uint8Array>> {
    const sources = [
      this.#encoded(this.#overlay.living(prefix, from)),
      this.#encoded(this.#overlay.dead(prefix, from)),
      this.#unchanged(this.#tables.scan(this.kind.table, Buffer.from(prefix), Buffer.from(from))),
      this.#unchanged(this.#tombstones.scan(prefix, from)),
    ]
    // The sources yield undefined instead of skipping a row. Otherwise, every short scan would first pass over all the
    // changed rows that follow it.
    for (const [key, bytes] of mergeScans(sources)) if (bytes !== undefined) yield [key, bytes]
  }

  *#encoded(rows: Iterable<Keyed<T>>): Iterable<Keyed<Uint8Array | undefined>> {
    for (const [key, row] of rows) yield [key, this.kind.encode(row)]
  }

  /** Returns the key's latest row or tombstone in the on-disk encoding. */
  encodedRow(key: string): Uint8Array | undefined {
    const held = this.getIncludingDeleted(key)
    return held === undefined ? undefined : this.kind.encode(held)
  }

  /**
   * For a comparison, yields the keys on disk that are greater than `after`. Each comes with its latest encoded row, which
   * may be an update or a tombstone that is still in memory.
   */
  *stored(after: string): Iterable<Keyed<Uint8Array>> {
    for (const row of this.#tables.scan(this.kind.table, new Uint8Array(), Buffer.from(successorKey(after)))) {
      const key = textOf(row.key)
      const held = this.#overlay.get(key)
      yield [key, held === undefined ? row.value : this.kind.encode(held)]
    }
  }

  *#unchanged(rows: Iterable<Row>): Iterable<Keyed<Uint8Array | undefined>> {
    for (const row of rows) {
      const name = textOf(row.key)
      yield [name, this.#overlay.get(name) === undefined ? row.value : undefined]
    }
  }

  /**
   * Deletes the local rows that are missing from another node's full snapshot. `rows` is the snapshot's content for the
   * given key range.
   *
   * A row also counts as missing if the snapshot contains a tombstone for its key, whatever the tombstone's slot:
   *
   * - The tombstone can be older than our row if the key was deleted twice and the sender has dropped the second
   *   tombstone.
   * - The tombstone can have the same slot as our row, because tombstones created by this method reuse the deleted
   *   row's slot.
   */
  dropAbsent({ behind: after, through, upTo }: KeyRange, rows: readonly Keyed<T>[], decode = this.kind.decode): void {
    const slots = new Map<string, number>()
    for (const [key, row] of rows) if (!this.kind.isDead(row)) slots.set(key, row.slot)
    const absent: Keyed<T>[] = []
    for (const [key, row] of this.scanParts(successorKey(after), (held) => held, decode)) {
      if (through !== null && compareKeys(key, through) > 0) break
      if (row !== undefined && row.slot <= upTo && (slots.get(key) ?? 0) < row.slot) absent.push([key, row])
    }
    for (const [key, row] of absent) this.set(key, this.kind.dead(row), row)
  }

  /**
   * How badly this table needs a checkpoint to clear out deleted rows, which slow down scans. The store adds this
   * number to its count of changed rows when it decides whether a checkpoint is due.
   */
  get urgency(): number {
    const isSweepDue = this.#tombstones.isWorthSweeping(Math.min(this.#floor, this.storedThrough))
    return DELETED_ROW_WEIGHT * this.#overlay.deletedOnDisk + (isSweepDue ? SWEEP_WEIGHT * this.#tombstones.size : 0)
  }

  /** Number of rows changed since the last `freeze`. */
  get changes(): number {
    return this.#overlay.changes
  }

  /** Captures the current changes for a checkpoint to write. Call `thaw` once they have been written. */
  freeze(complete: number): FrozenRows {
    this.#frozenComplete = complete
    const { size, inOrder } = this.#overlay.freeze()
    this.#deadAtCheckpointStart = this.dead
    this.#dead = new Fifo()
    return { size, changes: this.#changesOf(inOrder, this.#floor) }
  }

  *#changesOf(rows: Frozen<T>['inOrder'], floor: number): FrozenRows['changes'] {
    const { table, encode, isDead } = this.kind
    // `floor` determines which tombstones can be dropped, and was captured when the checkpoint started. Do not use
    // `this.#floor`, because any increase since then could be lost in a crash.
    const sweepable = Math.min(floor, this.storedThrough)
    for (const { key, value, isStored } of rows) {
      const isLiving = !isDead(value)
      const bytes = Buffer.from(key)
      // All members have the slots up to the floor, or need a whole snapshot.
      if (value.slot > this.#floor) this.changedKeys.add(bytes, value.slot, this.living)
      if (isLiving || isStored) yield { table, key: bytes, value: isLiving ? encode(value) : null }
      const isNeeded = !isLiving && value.slot > floor
      const tombstone = this.#tombstones.change(key, isNeeded ? encode(value) : null, value.slot)
      if (tombstone !== null) yield tombstone
    }
    yield* this.#tombstones.sweep(sweepable, (key) => this.#overlay.get(key) !== undefined)
  }

  thaw(): void {
    this.storedThrough = this.#frozenComplete
    this.#overlay.thaw()
    this.#deadAtCheckpointStart = null
  }

  #read<R>(key: string, bytes: Uint8Array, read: (bytes: Uint8Array) => R, shouldCache = false): R {
    if (shouldCache && this.cacheBytes > 0) {
      this.#cache ??= new RowCache(this.cacheBytes)
      this.#cache.set(key, bytes)
    }
    try {
      return read(bytes)
    } catch (thrown) {
      // On storage without checksums, a decoding error is the only symptom of damage.
      throw unreadable(`the record of ${JSON.stringify(key)} in ${this.#tables.place}`, thrown)
    }
  }
}

/**
 * How much each obsolete tombstone adds to `urgency`. Only a checkpoint can remove tombstones from disk. With the
 * default settings, 10,000 obsolete tombstones trigger a checkpoint.
 */
const SWEEP_WEIGHT = 10

/**
 * How much a deleted row adds to `urgency` while the row is still on disk. With the default settings, 10,000 such rows
 * trigger a checkpoint.
 */
const DELETED_ROW_WEIGHT = 9
