import { KEY } from '../../proto/value-tags.ts'
import { copyBytes, type Output } from './output.ts'
import { sortInPlace } from './sort.ts'

/**
 * Sorts the pairs of maps after they have been written, for writers that meet the keys in any order. The order of keys is
 * that of their UTF-8 bytes, so the keys are compared in place.
 */
export class PairSorter {
  readonly #output: Output
  /** Where the pairs of all unfinished maps begin, outermost map first. Only the first `count` are in use. */
  readonly #starts: number[] = []
  count = 0

  constructor(output: Output) {
    this.#output = output
  }

  /** Call this before each pair is written. */
  add(): void {
    this.#starts[this.count++] = this.#output.length
  }

  /**
   * Sorts the pairs of the map that ends the output, and forgets them. `first` is what `count` was before its first pair.
   * Returns false if a key occurs twice.
   */
  sortFrom(first: number): boolean {
    const output = this.#output
    const starts = this.#starts.slice(first, this.count)
    const begin = starts[0] ?? output.length
    const end = output.length
    this.count = first
    this.#hasDuplicate = false
    sortInPlace(starts, this.#compare)
    if (this.#hasDuplicate) return false
    if (starts.every((start, index) => index === 0 || start > (starts[index - 1] ?? 0))) return true
    // The sorted pairs are assembled after the map, and then moved back.
    for (const start of starts) output.append(output.bytes, start, fieldEnd(output.bytes, start))
    copyBytes(output.bytes, end, output.length, output.bytes, begin)
    output.length = end
    return true
  }

  /** Any sort must compare equal keys with each other, because they end up as neighbours. */
  #hasDuplicate = false

  readonly #compare = (pairA: number, pairB: number): number => {
    const order = compareKeysAt(this.#output.bytes, pairA, pairB)
    if (order === 0) this.#hasDuplicate = true
    return order
  }
}

function compareKeysAt(bytes: Buffer, pairA: number, pairB: number): number {
  const keyA = contentsStart(bytes, pairA)
  const keyB = contentsStart(bytes, pairB)
  // A pair with an empty key has no field for it.
  if (bytes[keyA] !== KEY || bytes[keyB] !== KEY) return Number(bytes[keyA] === KEY) - Number(bytes[keyB] === KEY)
  const endA = fieldEnd(bytes, keyA)
  const endB = fieldEnd(bytes, keyB)
  let a = contentsStart(bytes, keyA)
  let b = contentsStart(bytes, keyB)
  for (; a < endA && b < endB; a++, b++) if (bytes[a] !== bytes[b]) return (bytes[a] ?? 0) - (bytes[b] ?? 0)
  return endA - a - (endB - b)
}

/** The position after the tag and the length of the field at `field`. */
function contentsStart(bytes: Buffer, field: number): number {
  let at = field + 1
  while ((bytes[at] ?? 0) >= 0x80) at++
  return at + 1
}

function fieldEnd(bytes: Buffer, field: number): number {
  const start = contentsStart(bytes, field)
  let length = 0
  for (let at = start - 1; at > field; at--) length = (length << 7) | ((bytes[at] ?? 0) & 0x7f)
  return start + length
}
