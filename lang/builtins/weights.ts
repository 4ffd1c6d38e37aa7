import { costs } from '../limits.ts'
import type { Spend } from '../value-operations.ts'

/**
 * The relative costs (weights) of basic operations. Processing one byte has a weight of 1. Each operation was measured
 * with its largest allowed arguments.
 *
 * A weight of 64 is charged to the program as one cost unit, which should take at most 200 ns on a low-end machine.
 */
export const weights = {
  /** The cost of copying one list element. */
  element: 2,
  /** The cost of copying one entry into a map with at most `SMALL_ENTRIES` entries. */
  entry: 28,
  /**
   * The cost of copying one entry into a map with more than `SMALL_ENTRIES` entries. Such a map is slower to fill,
   * because it does not fit in the CPU cache.
   */
  scatteredEntry: 70,
  /** The cost of reading one key or value from a map. */
  taken: 4,
  /** The fixed cost of comparing two elements. Scanning their common prefix is charged separately, per byte. */
  comparison: 15,
  /** The cost of one comparison in a native typed-array sort. */
  sortedInt: 3,
  /** The cost of inspecting one element's type or value. */
  visit: 16,
  /** The cost of creating a substring or an int. */
  piece: 24,
  /** The overhead of calling a native function, such as `Buffer.compare`. */
  call: 64,
  /** The cost of parsing or formatting a date. */
  date: 512,
  /**
   * The cost of loading a time zone, and of looking up its offset at one time. A load takes about 0.17 ms, which is more
   * than it costs, but a process loads each zone only once.
   */
  zone: 25_600,
  zoneOffset: 1_024,
  /** The cost of processing a float's exact decimal digits, e.g. to round it to two places. */
  decimal: 1_536,
  /** The cost of computing one part of `allocate`, excluding the sort. */
  share: 192,
  /** The fixed cost of a SHA-256 hash, excluding the per-byte cost of its input. */
  hash: 768,
  /** The cost of parsing one JSON value. */
  jsonRead: 40,
  jsonWritten: 64,
  /** The cost of parsing a JSON object: `jsonMap` once, plus `jsonKey` per key. */
  jsonMap: 128,
  jsonKey: 64,
  /** The fixed cost of converting a float, a string or a byte string to JSON, excluding the per-byte cost. */
  jsonPart: 64,
  /** The cost per UTF-16 code unit of escaping or unescaping a string. */
  escaped: 4,
  /** The cost of a substring search, per UTF-16 code unit of the text and the pattern. */
  searched: 2,
  /** The cost per UTF-16 code unit of a line of `log`, which may consist of many short values. */
  logged: 32,
} as const

/** Whether a call of a built-in function with `args` arguments names a time zone. */
export function hasZone(name: string, args: number): boolean {
  return args === 2 ? ZONE_IS_SECOND.includes(name) : args === 3 && ZONE_IS_THIRD.includes(name)
}

const ZONE_IS_SECOND = ['date', 'time', 'weekday']
const ZONE_IS_THIRD = ['addDays', 'addMonths', 'daysBetween', 'monthsBetween']

/** The greatest weight of such a call. Finding the start of a day without a midnight takes up to 32 lookups. */
export const ZONED_WEIGHT_MAX = weights.date + weights.zone + 32 * weights.zoneOffset

/** The weight of building a map with `count` entries. */
export function entriesWeight(count: number): number {
  return count * (count <= SMALL_ENTRIES ? weights.entry : weights.scatteredEntry)
}

/**
 * Returns the extra weight of copying maps that have very long keys. V8 hashes a very long string by its length alone,
 * so long keys of equal length collide. In the worst case, V8 compares each one with all the others.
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

/**
 * Adds up the weights of cheap operations, and charges the program whenever the total reaches a whole cost unit. Call
 * `add` before doing the work.
 */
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
