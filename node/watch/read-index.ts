import type { ReadSet } from '../../proto/gen/decree/v1/peer.ts'
import { type Interval, IntervalTree } from '../shared/interval-tree.ts'

/** Finds the readers whose read sets contain a key. */
export class ReadIndex<T extends object> {
  /** Most keys have a single reader, for which a set would triple the memory. */
  readonly #byKey = new Map<string, T | Set<T>>()
  readonly #byRange = new IntervalTree<T>()
  readonly #readers = new Map<T, { readonly keys: readonly string[]; readonly intervals: readonly Interval<T>[] }>()

  /** The reader must not be in the index yet. */
  add(reader: T, { keys, ranges }: ReadSet): void {
    for (const key of keys) {
      const known = this.#byKey.get(key)
      if (known instanceof Set) known.add(reader)
      else this.#byKey.set(key, known === undefined ? reader : new Set([known, reader]))
    }
    this.#readers.set(reader, { keys, intervals: ranges.map((range) => this.#byRange.add(range, reader)) })
  }

  has(reader: T): boolean {
    return this.#readers.has(reader)
  }

  /** Returns the number of keys and ranges that it has removed. */
  delete(reader: T): number {
    const read = this.#readers.get(reader)
    if (read === undefined) return 0
    this.#readers.delete(reader)
    for (const key of read.keys) {
      const known = this.#byKey.get(key)
      if (known instanceof Set && known.size > 1) known.delete(reader)
      else this.#byKey.delete(key)
    }
    for (const interval of read.intervals) this.#byRange.delete(interval)
    return read.keys.length + read.intervals.length
  }

  /** A reader can occur twice in the result. */
  readersOf(key: string): readonly T[] {
    const known = this.#byKey.get(key)
    const found = known instanceof Set ? [...known] : known === undefined ? [] : [known]
    this.#byRange.collect(key, found)
    return found
  }
}

/** Estimates the memory that a read set takes in the index. */
export function indexedBytes({ keys, ranges }: ReadSet): number {
  let bytes = 0
  for (const key of keys) bytes += KEY_BYTES + key.length
  for (const { from, to } of ranges) bytes += RANGE_BYTES + from.length + to.length
  return bytes
}

const KEY_BYTES = 80
const RANGE_BYTES = 160
