import { mix } from './hash.ts'

const INITIAL_SLOTS = 1 << 16

/**
 * The set of visited states, stored as 64-bit hashes in an open-addressing table. Each hash takes 8 bytes, but empty
 * buckets can raise the memory use to 24 bytes per state.
 *
 * A hash collision makes a new state look visited. With n states, the probability of any collision is about n²/2⁶⁵.
 */
export class Visited {
  #high = new Int32Array(INITIAL_SLOTS)
  #low = new Int32Array(INITIAL_SLOTS)
  #mask = INITIAL_SLOTS - 1
  size = 0

  /** Adds a hash to the set. Returns false if it was already present. */
  add(high: number, low: number): boolean {
    // An all-zero hash marks an empty bucket, so store a real hash of 0 as 1.
    const safeLow = high === 0 && low === 0 ? 1 : low
    let place = mix(high ^ safeLow) & this.#mask
    while (this.#high[place] !== 0 || this.#low[place] !== 0) {
      if (this.#high[place] === high && this.#low[place] === safeLow) return false
      place = (place + 1) & this.#mask
    }
    this.#high[place] = high
    this.#low[place] = safeLow
    this.size += 1
    if (this.size * 3 > this.#mask * 2) this.#grow()
    return true
  }

  #grow(): void {
    const high = this.#high
    const low = this.#low
    this.#high = new Int32Array(high.length * 2)
    this.#low = new Int32Array(high.length * 2)
    this.#mask = high.length * 2 - 1
    for (let old = 0; old < high.length; old += 1) {
      const oldHigh = high[old] ?? 0
      const oldLow = low[old] ?? 0
      if (oldHigh === 0 && oldLow === 0) continue
      let place = mix(oldHigh ^ oldLow) & this.#mask
      while (this.#high[place] !== 0 || this.#low[place] !== 0) place = (place + 1) & this.#mask
      this.#high[place] = oldHigh
      this.#low[place] = oldLow
    }
  }
}

/** A growable list of integers, stored in chunks so that elements never move. */
export class Int32List {
  static readonly #CHUNK_BITS = 16
  static readonly #CHUNK_LENGTH = 1 << Int32List.#CHUNK_BITS
  readonly #chunks: Int32Array[] = []
  length = 0

  push(value: number): void {
    const offset = this.length & (Int32List.#CHUNK_LENGTH - 1)
    if (offset === 0 && this.length >>> Int32List.#CHUNK_BITS === this.#chunks.length) {
      this.#chunks.push(new Int32Array(Int32List.#CHUNK_LENGTH))
    }
    const piece = this.#chunks[this.length >>> Int32List.#CHUNK_BITS] as Int32Array
    piece[offset] = value
    this.length += 1
  }

  at(index: number): number {
    return this.#chunks[index >>> Int32List.#CHUNK_BITS]?.[index & (Int32List.#CHUNK_LENGTH - 1)] ?? 0
  }

  /** Removes all elements but keeps the memory. */
  clear(): void {
    this.length = 0
  }
}
