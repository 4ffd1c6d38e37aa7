import { unitsOf } from './characters.ts'

/**
 * Linear-time substring search (Knuth, Morris, Pratt 1977). By contrast, `String.indexOf` is quadratic in the worst
 * case, and can take seconds for a megabyte of text.
 *
 * The search compares UTF-16 code units. If the text and the pattern are well-formed, a match never splits a surrogate
 * pair.
 */
export class Search {
  readonly #text: Uint16Array
  readonly #pattern: Uint16Array
  /**
   * The KMP failure table. Element `n` is the length of the longest proper prefix of `pattern.slice(0, n)` that is also
   * its suffix.
   */
  readonly #borders: Int32Array

  private constructor(text: string, pattern: string) {
    this.#text = unitsOf(text)
    this.#pattern = unitsOf(pattern)
    this.#borders = bordersOf(this.#pattern)
  }

  /** Prepares a search. The pattern must not be empty. */
  static of(text: string, pattern: string): Pick<Search, 'next'> {
    // Use `indexOf` for small inputs, where it is faster than setting up a KMP search.
    if (text.length * pattern.length <= SMALL_PRODUCT) return { next: (from) => text.indexOf(pattern, from) }
    return new Search(text, pattern)
  }

  /** The start of the first match at or after `from`; -1 if there is none. */
  next(from: number): number {
    const text = this.#text
    const pattern = this.#pattern
    const borders = this.#borders
    let matched = 0
    for (let at = from; at < text.length; at++) {
      const unit = text[at]
      while (matched > 0 && pattern[matched] !== unit) matched = borders[matched] ?? 0
      if (pattern[matched] === unit) matched += 1
      if (matched === pattern.length) return at + 1 - matched
    }
    return -1
  }
}

function bordersOf(pattern: Uint16Array): Int32Array {
  const borders = new Int32Array(pattern.length + 1)
  let border = 0
  for (let at = 1; at < pattern.length; at++) {
    const unit = pattern[at]
    while (border > 0 && pattern[border] !== unit) border = borders[border] ?? 0
    if (pattern[border] === unit) border += 1
    borders[at + 1] = border
  }
  return borders
}

const SMALL_PRODUCT = 1_000
