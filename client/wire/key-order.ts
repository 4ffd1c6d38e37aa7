import { compareKeys } from '../../lang/value-operations.ts'
import { ValuePairTag } from '../../proto/gen/decree/v1/value.tags.ts'
import type { Output } from './output.ts'

// Maps are encoded in key order. Most maps are small, and for those an insertion sort is several times faster than
// `Array.prototype.sort`.

const INSERTION_SORT_MAX = 16

/** Returns the object's own enumerable keys, sorted with `compareKeys`. */
export function sortedKeys(map: object): readonly string[] {
  const keys = Object.keys(map)
  // Presort with the default comparator, which is much faster. Its order differs from `compareKeys` only for surrogate
  // pairs, so the second sort runs on nearly sorted input.
  if (keys.length > INSERTION_SORT_MAX) return keys.sort().sort(compareKeys)
  for (let next = 1; next < keys.length; next++) {
    const key = keys[next] ?? ''
    let at = next
    for (; at > 0 && compareKeys(keys[at - 1] ?? '', key) > 0; at--) keys[at] = keys[at - 1] ?? ''
    keys[at] = key
  }
  return keys
}

/**
 * Sorts a map's key-value pairs after they have been encoded, for writers that encounter the keys in arbitrary order.
 * Keys are ordered by their UTF-8 bytes, so they can be compared without being decoded.
 */
export class PairSorter {
  readonly #output: Output
  /**
   * A stack of the offsets at which key-value pairs start. A nested map pushes its pairs on top of its parent's.
   * `count` is the height of the stack.
   */
  readonly #starts: number[] = []
  count = 0
  /**
   * Whether a duplicate key was found. If a map contains duplicates, sorting it always compares two equal keys, so no
   * separate check is needed.
   */
  #hasDuplicate = false

  constructor(output: Output) {
    this.#output = output
  }

  /** Call this before each pair is written. */
  add(): void {
    this.#starts[this.count++] = this.#output.length
  }

  /**
   * Sorts the pairs of the map that was just written, and pops them off the stack. Save `count` before writing the map,
   * and pass it as `first`. Returns false if there is a duplicate key.
   */
  sortFrom(first: number): boolean {
    if (this.count - first > 1) {
      const begin = this.#starts[first] ?? 0
      this.#sortStarts(first)
      this.#rearrange(first, begin)
    }
    this.count = first
    return !this.#hasDuplicate
  }

  #sortStarts(first: number): void {
    const starts = this.#starts
    if (this.count - first > INSERTION_SORT_MAX) {
      const sorted = starts.slice(first, this.count).sort((a, b) => this.#compare(a, b))
      for (const [index, start] of sorted.entries()) starts[first + index] = start
      return
    }
    for (let next = first + 1; next < this.count; next++) {
      const start = starts[next] ?? 0
      let at = next
      for (; at > first && this.#compare(starts[at - 1] ?? 0, start) > 0; at--) starts[at] = starts[at - 1] ?? 0
      starts[at] = start
    }
  }

  /**
   * Moves the pairs into sorted order. Leading pairs that are already in place are not moved. The rest are assembled in
   * scratch space after the map and then copied back.
   */
  #rearrange(first: number, begin: number): void {
    const output = this.#output
    const bytes = output.reserve(output.length - begin)
    let placed = begin
    let assembled = output.length
    for (let index = first; index < this.count; index++) {
      const start = this.#starts[index] ?? 0
      const end = fieldEnd(bytes, start)
      if (start === placed && assembled === output.length) placed = end
      else {
        output.move(start, end, assembled)
        assembled += end - start
      }
    }
    output.move(output.length, assembled, placed)
  }

  #compare(pairA: number, pairB: number): number {
    const order = compareKeysAt(this.#output.bytes, pairA, pairB)
    if (order === 0) this.#hasDuplicate = true
    return order
  }
}

function compareKeysAt(bytes: Buffer, pairA: number, pairB: number): number {
  const keyA = contentsStart(bytes, pairA)
  const keyB = contentsStart(bytes, pairB)
  // An empty key is encoded by omitting the key field.
  if (bytes[keyA] !== ValuePairTag.key || bytes[keyB] !== ValuePairTag.key)
    return Number(bytes[keyA] === ValuePairTag.key) - Number(bytes[keyB] === ValuePairTag.key)
  let a = contentsStart(bytes, keyA)
  let b = contentsStart(bytes, keyB)
  if (bytes[a] !== bytes[b]) return (bytes[a] ?? 0) - (bytes[b] ?? 0)
  const endA = fieldEnd(bytes, keyA)
  const endB = fieldEnd(bytes, keyB)
  for (; a < endA && b < endB; a++, b++) if (bytes[a] !== bytes[b]) return (bytes[a] ?? 0) - (bytes[b] ?? 0)
  return endA - a - (endB - b)
}

/** Returns the offset of a field's contents by skipping its tag and length prefix. `field` is the offset of the tag. */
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
