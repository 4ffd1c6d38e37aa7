import type { ScanRange } from '../../../lang/index.ts'
import { compareKeys } from '../../../lang/value-operations.ts'
import { type Keyed, mergeScans } from '../../shared/merge-scans.ts'
import { SortedKeys } from '../../shared/sorted-keys.ts'

/**
 * An in-memory layer over one table, holding the rows that have changed since the last checkpoint. When a checkpoint
 * begins, the current changes become the frozen generation, which the checkpoint writes to disk. Later changes go into
 * a new generation. A "dead" row is a tombstone.
 */
export class Overlay<T extends { readonly slot: number }> {
  readonly #isDead: (value: T) => boolean
  #changed: Generation<T>
  #frozen: Generation<T> | null = null

  constructor(isDead: (value: T) => boolean) {
    this.#isDead = isDead
    this.#changed = new Generation(isDead)
  }

  get(key: string): T | undefined {
    return this.#changed.rows.get(key) ?? this.#frozen?.rows.get(key)
  }

  /**
   * Sets a row. `isStored` says whether the key has a live row on disk. The flag is ignored if the key is already in
   * the overlay.
   */
  set(key: string, value: T, isStored: boolean): void {
    const before = this.#changed.rows.get(key)
    const isDead = this.#isDead(value)
    // Fast path: a live key gets a new value, so the sorted key lists need no update.
    if (before !== undefined && !isDead && !this.#isDead(before)) {
      this.#changed.rows.set(key, value)
      return
    }
    const frozen = this.#frozen?.rows.get(key)
    this.#changed.set(key, value, before, frozen === undefined ? isStored : !this.#isDead(frozen))
    // If this write deletes or recreates the key, hide the outdated frozen row, so that the key does not appear in both
    // `living()` and `dead()`.
    if (frozen !== undefined && this.#isDead(frozen) !== isDead) this.#frozen?.hide(key)
  }

  /**
   * Drops the tombstone that was written for `key` in `slot`. The caller must be sure that no older write can still
   * arrive, because such a write would bring the key back.
   *
   * Does nothing if the deleted row is still on disk, because the next checkpoint needs the tombstone to remove that
   * row.
   */
  forget(key: string, slot: number): void {
    const held = this.#changed.rows.get(key)
    if (held?.slot === slot && this.#isDead(held) && !this.#changed.stored.has(key)) this.#changed.delete(key)
  }

  /** The number of rows that have changed since the last `freeze`. */
  get changes(): number {
    return this.#changed.rows.size
  }

  /** The number of rows that are deleted in this overlay but still on disk. Scans have to skip these rows. */
  get deletedOnDisk(): number {
    return this.#changed.deletedOnDisk
  }

  /** Freezes the current changes so that a checkpoint can write them. Throws if a frozen generation already exists. */
  freeze(): Frozen<T> {
    if (this.#frozen !== null) throw new Error(`${this.#frozen.rows.size} rows are frozen already`)
    this.#frozen = this.#changed
    this.#changed = new Generation(this.#isDead)
    return { size: this.#frozen.rows.size, inOrder: this.#frozen.inOrder() }
  }

  /** Drops the frozen generation once it has been written to disk. */
  thaw(): void {
    this.#frozen = null
  }

  /**
   * Returns the live rows in `range`, sorted by key in the direction that `range` specifies. Do not call `set` while
   * iterating.
   */
  living(...range: ScanRange): Iterable<Keyed<T>> {
    return this.#scan(false, range)
  }

  /** Like `living`, but returns the tombstones. */
  dead(...range: ScanRange): Iterable<Keyed<T>> {
    return this.#scan(true, range)
  }

  /** False only if `get` finds no key in `range`. A frozen generation cannot rule that out, because it has hidden rows. */
  mayHaveRowIn(range: ScanRange): boolean {
    return this.#frozen !== null || this.#changed.hasRowIn(range)
  }

  #scan(areDead: boolean, range: ScanRange): Iterable<Keyed<T>> {
    const changed = this.#changed.scan(areDead, range)
    if (this.#frozen === null) return changed
    return mergeScans([changed, this.#frozen.scan(areDead, range)], range[3])
  }
}

/** The changed rows at a point in time. */
export interface Frozen<T> {
  readonly size: number
  /**
   * The rows in key order. Neighbouring keys share disk pages, so this order writes each page only once. `isStored`
   * is true for a tombstone whose key has a live row on disk.
   */
  readonly inOrder: Iterable<{ readonly key: string; readonly value: T; readonly isStored: boolean }>
}

class Generation<T> {
  readonly rows = new Map<string, T>()
  /**
   * The keys in `rows` that have a live row on disk. If a checkpoint is running, this set reflects what the disk will
   * contain when the checkpoint finishes.
   */
  readonly stored = new Set<string>()
  deletedOnDisk = 0
  readonly #isDead: (value: T) => boolean
  /**
   * The keys of the live rows. They are kept sorted at all times, because sorting them all at once when a scan begins
   * would block the event loop.
   */
  readonly #living = new SortedKeys([])
  readonly #dead = new SortedKeys([])

  constructor(isDead: (value: T) => boolean) {
    this.#isDead = isDead
  }

  /** `before` is the key's row in this generation. */
  set(key: string, value: T, before: T | undefined, isStored: boolean): void {
    const isDead = this.#isDead(value)
    if (before === undefined && isStored) this.stored.add(key)
    const wasDead = before !== undefined && this.#isDead(before)
    if (isDead !== wasDead && this.stored.has(key)) this.deletedOnDisk += isDead ? 1 : -1
    if (before === undefined || isDead !== wasDead) {
      this.#keys(isDead).add(key)
      if (before !== undefined) this.#keys(wasDead).delete(key)
    }
    this.rows.set(key, value)
  }

  /** Removes a tombstone. */
  delete(key: string): void {
    this.rows.delete(key)
    this.#dead.delete(key)
  }

  /** Excludes the key from scans, because a newer generation has replaced its row. */
  hide(key: string): void {
    const row = this.rows.get(key)
    if (row !== undefined) this.#keys(this.#isDead(row)).delete(key)
  }

  hasRowIn(range: ScanRange): boolean {
    return this.#living.hasKeyIn(range) || this.#dead.hasKeyIn(range)
  }

  scan(areDead: boolean, range: ScanRange): IterableIterator<Keyed<T>> {
    return this.#withValues(this.#keys(areDead).scan(...range))
  }

  /**
   * Returns the rows in key order, for a checkpoint. Hidden rows are omitted, so call this method before any call to
   * `hide`.
   */
  inOrder(): Frozen<T>['inOrder'] {
    return this.#interleaved(this.#living.toArray(), this.#dead.toArray())
  }

  *#interleaved(living: readonly string[], dead: readonly string[]): Frozen<T>['inOrder'] {
    const rowOf = (key: string, isStored = false) => ({ key, value: this.rows.get(key) as T, isStored })
    let next = 0
    for (const key of dead) {
      while (next < living.length && compareKeys(living[next] as string, key) < 0) yield rowOf(living[next++] as string)
      yield rowOf(key, this.stored.has(key))
    }
    while (next < living.length) yield rowOf(living[next++] as string)
  }

  #keys(areDead: boolean): SortedKeys {
    return areDead ? this.#dead : this.#living
  }

  *#withValues(keys: Iterable<string>): IterableIterator<Keyed<T>> {
    for (const key of keys) {
      const value = this.rows.get(key)
      if (value !== undefined) yield [key, value]
    }
  }
}
