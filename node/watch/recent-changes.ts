import { assert } from '../core/assert.ts'
import { partitionPoint } from '../shared/sorted-keys.ts'
import type { DecreeChanges } from './decree-changes.ts'
import type { WatchOptions } from './options.ts'

/**
 * The changes made in the most recent consecutive slots. For the newest decrees, we keep the changed keys and their
 * values. For older decrees, we keep only the keys.
 */
export class RecentChanges {
  readonly #options: WatchOptions
  /** The decrees in slot order. Those before index `#start` have been evicted, and are undefined. */
  #decrees: (DecreeChanges | undefined)[] = []
  #start = 0
  /** Index of the oldest decree whose values are still retained. */
  #valuesFrom = 0
  #valueBytes = 0
  #keyBytes = 0
  /** The latest slot. */
  slot: number
  /** The store's revision as of the latest slot. */
  revision: number
  /** The time of the latest slot's decree. */
  timeMs: number

  /** Tracks the changes after `slot`. `revision` is the last revision assigned up to that slot. */
  constructor(options: WatchOptions, slot = 0, revision = 0, timeMs = 0) {
    this.timeMs = timeMs
    this.#options = options
    this.slot = slot
    this.revision = revision
  }

  /** The slot before the first retained one. */
  get from(): number {
    return this.slot - (this.#decrees.length - this.#start)
  }

  /** Appends the decree for the next slot. Call `evict` afterwards. */
  add(decree: DecreeChanges): void {
    const { slot, before } = decree
    const latest = { slot: this.slot, revision: this.revision }
    assert(slot === latest.slot + 1 && before === latest.revision, 'watches see each slot once', {
      slot,
      before,
      latest,
    })
    this.#decrees.push(decree)
    this.slot += 1
    this.revision = decree.revision
    this.timeMs = Math.max(this.timeMs, decree.timeMs)
    this.#valueBytes += decree.bytes
    this.#keyBytes += decree.keyBytes
    this.#trimValues()
  }

  /** Returns the decree in `slot`. The slot must be greater than `this.from` and at most `this.slot`. */
  at(slot: number): DecreeChanges {
    const decree = this.#decrees[this.#decrees.length - 1 - (this.slot - slot)]
    assert(decree !== undefined, 'a watch reads only retained slots', { slot, latest: this.slot })
    return decree
  }

  /**
   * Returns the slot after which a watch should resume, given the last revision that the watch has seen. Returns null
   * if the watch needs changes that have been evicted.
   */
  slotAt(revision: number): number | null {
    if (revision >= this.revision) return this.slot
    if (revision < (this.#decrees[this.#start]?.before ?? this.revision)) return null
    // Subtract `#start`, because the binary search also counts the evicted decrees at the front of the array.
    return this.from + partitionPoint(this.#decrees, (decree) => (decree?.revision ?? 0) <= revision) - this.#start
  }

  #trimValues(): void {
    const { valueBytesMax } = this.#options
    // The latest decree always keeps its values.
    for (; this.#valueBytes > valueBytesMax && this.#valuesFrom < this.#decrees.length - 1; this.#valuesFrom += 1) {
      this.#forgetValues(this.#valuesFrom)
    }
  }

  /** Evicts the oldest decrees until the rest fit into the limit. Yields each decree just before its eviction. */
  *evict(): Generator<DecreeChanges, void, void> {
    while (this.#keyBytes > this.#options.keyBytesMax && this.#start < this.#decrees.length - 1) {
      yield this.at(this.from + 1)
      if (this.#valuesFrom === this.#start) this.#forgetValues(this.#valuesFrom++)
      this.#keyBytes -= this.#decrees[this.#start]?.keyBytes ?? 0
      this.#decrees[this.#start++] = undefined
    }
    if (this.#start < COMPACT_AT || this.#start * 2 < this.#decrees.length) return
    this.#decrees = this.#decrees.slice(this.#start)
    this.#valuesFrom -= this.#start
    this.#start = 0
  }

  #forgetValues(index: number): void {
    const decree = this.#decrees[index]
    if (decree === undefined) return
    this.#valueBytes -= decree.bytes
    decree.forgetValues()
  }
}

/** Removing evicted decrees copies the array, so we wait until there are at least this many. */
const COMPACT_AT = 1_024
