import { reasonOf } from '../../../proto/util/reason.ts'
import { Arena } from '../../shared/byte-map/arena.ts'
import { ByteMap } from '../../shared/byte-map/byte-map.ts'
import { SnapshotLimitError, StoreError } from '../errors.ts'
import type { Table } from '../tables.ts'
import { appendChecksum, verifyChecksum } from './checksum.ts'
import { type Item, successorOf } from './listing.ts'
import type { Manifest } from './manifest.ts'

/** A temporary list of values, which may exceed the memory. */
export interface Scratch {
  /** Copies a value, and returns its index. */
  add(value: Uint8Array): number
  /** The result may be wrong if the disk is failing. */
  get(index: number): Uint8Array | undefined
  /** Called after each commit's values. Throws if the list takes space that the node needs. */
  settle(): void
  close(): void
}

/** A row of a snapshot. If it has been replaced, `index` locates its old value. */
export type SnapshotItem = Item | { readonly key: Uint8Array; readonly index: number }

/** How one table differs from a snapshot. */
interface Differences {
  /** The keys that the snapshot lacks. */
  readonly added: ByteMap
  /**
   * Maps the snapshot's replaced and deleted keys to their index in the scratch list. It also contains the snapshot's next key
   * after each added one, so that a scan skips any number of added keys in one step.
   */
  readonly kept: ByteMap
}

/** Marks a key in `Differences.kept` that has not been replaced. */
const UNCHANGED = 2 ** 32 - 1
const NOTHING = new Uint8Array()

/**
 * Records how to turn the current tables back into a snapshot. It keeps each row at most once, however often the row changes.
 * A reader of lmdb would instead prevent the reuse of every page that any later commit frees.
 */
export class UndoLog {
  readonly #place: string
  readonly #manifest: Manifest
  readonly #scratch: Scratch
  readonly #arena = new Arena()
  readonly #tables = new Map<Table, Differences>()
  #failure: SnapshotLimitError | null = null

  constructor(place: string, manifest: Manifest, scratch: Scratch) {
    this.#place = place
    this.#manifest = manifest
    this.#scratch = scratch
  }

  /** Call this before the manifest lists a new key. */
  adding(table: Table, key: Uint8Array): void {
    const { added, kept } = this.#differencesOf(table)
    if (kept.get(key) !== undefined) return
    added.set(key, 0)
    const [next] = this.#manifest.of(table).items(key)
    if (next !== undefined && (added.get(next.key) ?? kept.get(next.key)) === undefined) kept.set(next.key, UNCHANGED)
  }

  /** Call this before a listed row is replaced or deleted. `read` returns its value, or null if it is damaged. */
  replacing(table: Table, key: Uint8Array, isDeletion: boolean, read: () => Uint8Array | null): void {
    const { added, kept } = this.#differencesOf(table)
    if (added.get(key) !== undefined) {
      if (isDeletion) added.set(key, undefined)
      return
    }
    if ((kept.get(key) ?? UNCHANGED) !== UNCHANGED) return
    const value = read()
    kept.set(key, this.#scratch.add(value === null ? NOTHING : appendChecksum(table, key, value)))
  }

  /** Call this after each commit. Returns false if the snapshot had to be abandoned, so that all further reads fail. */
  settle(): boolean {
    try {
      this.#scratch.settle()
      return true
    } catch (thrown) {
      const why = `the rows that have changed since it began cannot be kept: ${reasonOf(thrown)}`
      this.#failure = new SnapshotLimitError(`a snapshot of ${this.#place} was abandoned, because ${why}.`)
      return false
    }
  }

  close(): void {
    this.#scratch.close()
  }

  /** Yields the snapshot's rows, starting at `from`. No commit may begin in the meantime. */
  *items(table: Table, from: Uint8Array): Generator<SnapshotItem, undefined> {
    if (this.#failure !== null) throw this.#failure
    const current = this.#manifest.of(table)
    const differences = this.#tables.get(table)
    const unchanged = (start: Uint8Array, end?: Uint8Array) => {
      const [added] = differences?.added.items(start, end) ?? []
      return current.items(start, added?.key ?? end)
    }
    let start = from
    for (const { key, value: index } of differences?.kept.items(from) ?? []) {
      yield* unchanged(start, key)
      if (index !== UNCHANGED) yield { key, index }
      start = index === UNCHANGED ? key : successorOf(key)
    }
    yield* unchanged(start)
  }

  oldValue(table: Table, key: Uint8Array, index: number): Uint8Array {
    const value = verifyChecksum(table, key, this.#scratch.get(index) ?? NOTHING)
    if (value === null) throw new StoreError('corrupt', `a snapshot of ${this.#place} is damaged; try again.`)
    return value
  }

  #differencesOf(table: Table): Differences {
    const differences = this.#tables.get(table) ?? { added: new ByteMap(this.#arena), kept: new ByteMap(this.#arena) }
    this.#tables.set(table, differences)
    return differences
  }
}
