import { costs } from '../limits.ts'
import type { Spend } from '../values.ts'

/**
 * The weights of fixed-cost operations, in byte equivalents. 64 bytes cost 1 unit, which should take at most 0.2 µs on
 * a small machine. Each weight is measured with the largest allowed arguments.
 */
export const weights = {
  /** An element copied from one list to another. */
  element: 2,
  /** An entry copied from one map to another with up to `SMALL_ENTRIES` entries. */
  entry: 28,
  /** An entry copied to a larger map, which does not fit into the processor's caches. */
  scatteredEntry: 70,
  /** A key or value read from a map. */
  taken: 4,
  /** A comparison of two elements, excluding their common prefix, which is charged per byte. */
  comparison: 15,
  /** A comparison while sorting an array of numbers natively. */
  sortedInt: 3,
  /** An element whose type or value is inspected. */
  visit: 16,
  /** Creating a substring or an int. */
  piece: 24,
  /** A call of a native function, such as a comparison of bytes. */
  call: 64,
  /** Parsing or formatting a date. */
  date: 512,
  /** Exact arithmetic on the decimal digits of a float. */
  decimal: 1_536,
  /** The fixed cost of a SHA-256 hash, excluding the per-byte cost of its input. */
  hash: 768,
  /** A value read from JSON. */
  jsonRead: 40,
  jsonWritten: 64,
  /** A map read from JSON, and each of its keys. */
  jsonMap: 128,
  jsonKey: 64,
  /** The fixed cost of writing a float, string or bytes as JSON, excluding the per-byte cost. */
  jsonPart: 64,
  /** A UTF-16 unit of a string with escapes, read or written. */
  escaped: 4,
  /** A UTF-16 unit of a text or pattern in a search. */
  searched: 2,
} as const

/** The weight of building a map with `count` entries. */
export function entriesWeight(count: number): number {
  return count * (count <= SMALL_ENTRIES ? weights.entry : weights.scatteredEntry)
}

/**
 * Returns the extra weight of copying maps with very long keys. V8 hashes such strings by length alone, so it may have
 * to compare every long key with every other.
 */
export function collisionWeight(...maps: readonly ReadonlyMap<string, unknown>[]): number {
  let count = 0
  let units = 0
  for (const map of maps) {
    for (const { length } of map.keys()) {
      if (length <= HASHED_UNITS_MAX) continue
      count += 1
      units += length
    }
  }
  return (Math.max(count - 1, 0) * units) / COMPARED_UNITS_PER_WEIGHT
}

const HASHED_UNITS_MAX = 16_383
const COMPARED_UNITS_PER_WEIGHT = 128
const SMALL_ENTRIES = 2_000

/** Accumulates the weights of small operations, and charges whole cost units before the work is done. */
export class Meter {
  readonly #spend: Spend
  #weight = 0

  constructor(spend: Spend) {
    this.#spend = spend
  }

  add(weight: number): void {
    this.#weight += weight
    if (this.#weight < costs.bytesPerUnit) return
    const units = Math.floor(this.#weight / costs.bytesPerUnit)
    this.#weight -= units * costs.bytesPerUnit
    this.#spend(units)
  }
}
