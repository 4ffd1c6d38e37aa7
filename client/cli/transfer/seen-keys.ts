import { hash } from 'node:crypto'

/** The number of keys that an import remembers. They take 64 MB. */
export const SEEN_KEYS_MAX = 7_000_000

/** Detects repeated keys in bounded memory, with a table of 63-bit hashes. */
export class SeenKeys {
  /** Whether a repetition may have been missed, because the table was full. */
  isIncomplete = false
  readonly #slots: BigUint64Array
  #free: number
  /** No greater key has been left out of the table, so sorted input is checked completely at any size. */
  #greatestOmitted = ''

  constructor(capacity = SEEN_KEYS_MAX) {
    this.#free = capacity
    this.#slots = new BigUint64Array(Math.ceil((capacity * 8) / 7))
  }

  /** Adds a key, and returns whether it was added before. */
  repeats(key: string): boolean {
    const digest = hash('sha256', key)
    const mark = BigInt(`0x${digest.slice(0, 16)}`) | 1n
    let at = Number.parseInt(digest.slice(16, 24), 16) % this.#slots.length
    for (; this.#slots[at] !== 0n; at = (at + 1) % this.#slots.length) if (this.#slots[at] === mark) return true
    if (this.#free > 0) {
      this.#free -= 1
      this.#slots[at] = mark
    } else if (key > this.#greatestOmitted) this.#greatestOmitted = key
    else this.isIncomplete = true
    return false
  }
}
