import { ALL_ENTRIES } from '../../proto/wire/entries-format.ts'
import { isInternalKey, partitionPoint } from '../shared/sorted-keys.ts'

/** A change to a key. The encoded `KeyChange` is in the body of the decree, from `start` to `end`. */
export interface Change {
  readonly key: string
  readonly revision: number
  readonly start: number
  readonly end: number
}

/**
 * A block switches to binary search after this many linear searches. A block with at most this many keys never
 * switches.
 */
const SCANS_MAX = 16
/** The cost of comparing a key with a prefix, relative to the cost of reading one row. */
export const KEY_COST_ROWS = 0.05

/**
 * A run of consecutive changes from one decree. A block is small enough to search and send without yielding to the
 * event loop.
 */
export class ChangeBlock {
  readonly keys: readonly string[]
  readonly revisions: readonly number[]
  /**
   * Whether the current batch of changes continues in the next block. If so, this block contains no other batch. A
   * batch is usually one transaction.
   */
  readonly isContinued: boolean
  /**
   * The decree's body and the offsets of each change within it. Storing offsets instead of one `Uint8Array` per change
   * reduces garbage collection work. `forgetValues` sets this field to null.
   */
  #values: { readonly body: Uint8Array; readonly starts: readonly number[]; readonly ends: readonly number[] } | null
  /** The indexes of the changes, sorted by key. Null until first needed. */
  #byKey: Uint32Array | null = null
  #scans = 0

  constructor(body: Uint8Array, changes: readonly Change[], isContinued: boolean) {
    this.keys = changes.map(({ key }) => key)
    this.revisions = changes.map(({ revision }) => revision)
    this.#values = { body, starts: changes.map(({ start }) => start), ends: changes.map(({ end }) => end) }
    this.isContinued = isContinued
  }

  /** Drops the values to free memory. The changed keys and their revisions are kept. */
  forgetValues(): void {
    this.#values = null
  }

  /** Returns the change at `index` as an encoded `KeyChange`. Throws an Error if `forgetValues` has been called. */
  change(index: number): Uint8Array {
    if (this.#values === null) throw new Error(`the change of revision ${this.revisions[index]} is no longer in memory`)
    const { body, starts, ends } = this.#values
    return body.subarray(starts[index], ends[index])
  }

  /**
   * Finds the changes whose keys start with `prefix`, and returns their indexes in ascending order. Adds the cost of
   * the search to `work`.
   */
  matching(prefix: string, work: { rows: number }): readonly number[] {
    const { keys } = this
    const found: number[] = []
    if (keys.length <= SCANS_MAX || prefix === '' || prefix === ALL_ENTRIES || this.#scans++ < SCANS_MAX) {
      for (let index = 0; index < keys.length; index += 1) if (isWatched(keys[index] ?? '', prefix)) found.push(index)
      work.rows += keys.length * KEY_COST_ROWS
      return found
    }
    if (this.#byKey === null) {
      // The sort order need not match the store's. Any order that keeps keys with a common prefix together will do.
      this.#byKey = Uint32Array.from(keys.keys()).sort((one, other) =>
        (keys[one] ?? '') < (keys[other] ?? '') ? -1 : 1,
      )
      work.rows += keys.length
    }
    for (let at = partitionPoint(this.#byKey, (index) => (keys[index] ?? '') < prefix); at < keys.length; at += 1) {
      const index = this.#byKey[at] ?? 0
      if (keys[index]?.startsWith(prefix) !== true) break
      found.push(index)
    }
    work.rows += 1 + found.length * KEY_COST_ROWS
    return found.sort((one, other) => one - other)
  }
}

function isWatched(key: string, prefix: string): boolean {
  return prefix === ALL_ENTRIES || (key.startsWith(prefix) && !isInternalKey(key))
}
