import type { ScanRange } from '../../../lang/index.ts'
import { unshared } from '../../../proto/wire/encode.ts'
import { latin1Of } from '../../shared/bytes.ts'
import { type Keyed, mergeScans } from '../../shared/merge-scans.ts'
import { SortedKeys, successorKey } from '../../shared/sorted-keys.ts'
import { forEachTable, type Row, type RowChange, type Snapshot, TABLES, type Table, type Tables } from '../tables.ts'

/** An in-memory implementation of the store's tables. It has no `commit`: the caller decides when to apply changes. */
export class MemoryTables implements Omit<Tables, 'commit'> {
  readonly place: string
  readonly #tables = forEachTable(() => new MemoryTable())
  readonly #snapshots = new Set<MemorySnapshot>()

  constructor(place: string) {
    this.place = place
  }

  // These are arrow functions because `committedBy` spreads `this`, and a spread does not copy methods.
  readonly get: Tables['get'] = (table, key) => this.#tables[table].get(key)
  readonly count: Tables['count'] = (table) => this.#tables[table].size
  readonly bytes: Tables['bytes'] = () => {
    return { used: TABLES.reduce((sum, table) => sum + this.#tables[table].bytes, 0), reusable: 0 }
  }
  readonly scan: Tables['scan'] = (table, prefix, from) => this.#tables[table].scan(prefix, from)
  readonly scanBack = (table: Table, prefix: Uint8Array, to: Uint8Array): Iterable<Row> =>
    this.#tables[table].scan(prefix, NOTHING, to, true)
  readonly snapshot = (): Snapshot => {
    const snapshot = new MemorySnapshot(this.#tables, () => this.#snapshots.delete(snapshot))
    this.#snapshots.add(snapshot)
    return snapshot
  }

  apply(changes: readonly RowChange[]): void {
    for (const { table, key, value } of changes) {
      for (const snapshot of this.#snapshots) snapshot.keep(table, key)
      this.#tables[table].change(key, value)
    }
  }

  /**
   * Wraps these tables so that each commit is persisted by `write` before it is applied in memory. `write` must invoke
   * its callback asynchronously.
   */
  committedBy(write: (changes: readonly RowChange[], done: () => void) => void): Tables {
    return {
      ...this,
      commit: (given, done) => {
        const changes = given.map(({ table, key, value }) => ({ table, key, value: value && unshared(value) }))
        write(changes, () => {
          this.apply(changes)
          done(null)
        })
      },
    }
  }

  /** Sorts the keys of every table in advance, so that the first scan does not have to sort them. */
  sort(): void {
    for (const table of TABLES) this.#tables[table].sort()
  }
}

/**
 * A copy-on-write snapshot. It saves a row only when that row is about to change, and reads all other rows from the
 * live tables. Memory usage therefore depends on the number of changes, not on the size of the tables.
 */
class MemorySnapshot implements Snapshot {
  readonly release: () => void
  readonly #tables: Readonly<Record<Table, MemoryTable>>
  /**
   * For each table, the original values of the rows that have changed since the snapshot was taken, and a sorted list
   * of their keys. An undefined value means that the row did not exist.
   */
  readonly #replaced = forEachTable(() => {
    return { rows: new Map<string, Uint8Array | undefined>(), keys: new SortedKeys([]) }
  })

  constructor(tables: Readonly<Record<Table, MemoryTable>>, release: () => void) {
    this.#tables = tables
    this.release = release
  }

  /** Saves the row's current value for this snapshot. Must be called before the row changes. */
  keep(table: Table, key: Uint8Array): void {
    const { rows, keys } = this.#replaced[table]
    const text = latin1Of(key)
    if (rows.has(text)) return
    rows.set(text, this.#tables[table].get(key))
    keys.add(text)
  }

  get(table: Table, key: Uint8Array): Uint8Array | undefined {
    const { rows } = this.#replaced[table]
    const text = latin1Of(key)
    return rows.has(text) ? rows.get(text) : this.#tables[table].get(key)
  }

  *rows(table: Table, after: Uint8Array): Iterable<Row> {
    const from = successorKey(latin1Of(after))
    const { rows, keys } = this.#replaced[table]
    const replaced = function* (): Iterable<Keyed<Uint8Array | undefined>> {
      for (const key of keys.scan('', from)) yield [key, rows.get(key)]
    }
    for (const [key, value] of mergeScans([replaced(), this.#tables[table].pairs('', from)])) {
      if (value !== undefined) yield { key: Buffer.from(key, 'latin1'), value }
    }
  }
}

/** An in-memory table that can be scanned in key order. */
class MemoryTable {
  /** The rows by key. Keys are stored as Latin-1 strings (one character per byte), so they sort in byte order. */
  readonly #rows = new Map<string, Uint8Array>()
  /** The keys in order; null until the first scan. */
  #keys: SortedKeys | null = null
  /** Total bytes of keys and values. */
  bytes = 0

  get(key: Uint8Array): Uint8Array | undefined {
    return this.#rows.get(latin1Of(key))
  }

  get size(): number {
    return this.#rows.size
  }

  /** The rows whose keys are in the range. */
  *scan(prefix: Uint8Array, from: Uint8Array, to = NOTHING, isReverse = false): IterableIterator<Row> {
    for (const [key, value] of this.pairs(latin1Of(prefix), latin1Of(from), latin1Of(to), isReverse)) {
      yield { key: Buffer.from(key, 'latin1'), value }
    }
  }

  /** Like `scan`, but the keys are Latin-1 strings instead of bytes. */
  *pairs(...range: ScanRange): IterableIterator<readonly [key: string, value: Uint8Array]> {
    this.sort()
    for (const key of this.#keys?.scan(...range) ?? []) {
      const value = this.#rows.get(key)
      if (value !== undefined) yield [key, value]
    }
  }

  /** Sorts the keys now rather than on the first scan. Sorting a million keys takes one second. */
  sort(): void {
    // Presort with the default string comparison, which is correct for Latin-1 keys and three times as fast as the
    // comparison in `SortedKeys`. `SortedKeys` sorts again, but that is nearly free for sorted input.
    this.#keys ??= new SortedKeys([...this.#rows.keys()].sort())
  }

  /** Sets the row, or deletes it if `value` is null. */
  change(key: Uint8Array, value: Uint8Array | null): void {
    const text = latin1Of(key)
    const before = this.#rows.get(text)
    if (before !== undefined) this.bytes -= text.length + before.length
    if (value !== null) this.bytes += text.length + value.length
    if (value === null) {
      this.#rows.delete(text)
      this.#keys?.delete(text)
    } else {
      if (before === undefined) this.#keys?.add(text)
      this.#rows.set(text, value)
    }
  }
}

const NOTHING: Uint8Array = new Uint8Array()
