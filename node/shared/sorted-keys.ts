import type { ScanRange } from '../../lang/index.ts'
import { endOfScan, maxKey } from '../../lang/keys.ts'
import { compareKeys, sortsByCodeUnit } from '../../lang/value-operations.ts'

export { FIRST_USER_KEY } from '../../lang/keys.ts'
export { compareKeys }

/** Whether the key holds Decree's internal data, such as access tokens. Such keys start with U+0000. */
export function isInternalKey(key: string): boolean {
  return key.charCodeAt(0) === 0
}

/**
 * Returns the lower bound for a scan that resumes just after `key`. An empty `key` means "start at the beginning", and
 * is returned unchanged.
 */
export function successorKey(key: string): string {
  return key === '' ? '' : `${key}\0`
}

/**
 * Returns the exclusive upper bound for keys that begin with `prefix`. Incrementing the prefix's last byte cannot
 * overflow, because UTF-8 never contains the byte 0xff.
 */
export function prefixUpperBound(prefix: Uint8Array): Buffer {
  const end = Buffer.from(prefix.length === 0 ? [0xfe] : prefix)
  end.writeUInt8(end.readUInt8(end.length - 1) + 1, end.length - 1)
  return end
}

/**
 * The target number of keys in each sorted array of a `SortedKeys`. An array is split when it reaches twice this size.
 */
const CHUNK_KEYS = 128

/**
 * A set of keys in code point order, which is the byte order of their UTF-8 encoding. The set is stored in chunks, so
 * that adding a key is cheap even when the set is large.
 */
export class SortedKeys {
  /** The keys in ascending order, split into non-empty chunks. */
  readonly #chunks: string[][] = []
  /** The place after the latest key that was added. Keys often arrive in order, so `add` tries this place first. */
  #nextChunk = 0
  #nextIndex = 1

  /** `keys` need not be sorted, but must not contain duplicates. */
  constructor(keys: Iterable<string>) {
    const sorted = [...keys].sort(compareKeys)
    for (let from = 0; from < sorted.length; from += CHUNK_KEYS)
      this.#chunks.push(sorted.slice(from, from + CHUNK_KEYS))
  }

  /** Does nothing if the key is already there. */
  add(key: string): void {
    const isNext = this.#belongsAt(this.#nextChunk, this.#nextIndex, key)
    const at = isNext ? this.#nextChunk : this.#chunkOf(key)
    const chunk = this.#chunks[at]
    if (chunk === undefined) {
      this.#chunks.push([key])
      return
    }
    const index = isNext ? this.#nextIndex : lowerBound(chunk, key)
    this.#nextChunk = at
    this.#nextIndex = index + 1
    if (index === chunk.length) chunk.push(key)
    else if (chunk[index] !== key) chunk.splice(index, 0, key)
    if (chunk.length >= 2 * CHUNK_KEYS) this.#chunks.splice(at + 1, 0, chunk.splice(CHUNK_KEYS))
  }

  /** True only if the place exists, and `key` lies strictly between the keys around it. */
  #belongsAt(at: number, index: number, key: string): boolean {
    const before = this.#chunks[at]?.[index - 1]
    if (before === undefined || before >= key) return false
    const after = this.#chunks[at]?.[index] ?? this.#chunks[at + 1]?.[0]
    return (after === undefined || key < after) && sortsByCodeUnit(key)
  }

  /** Does nothing if the key is not there. */
  delete(key: string): void {
    const at = this.#chunkOf(key)
    const chunk = this.#chunks[at]
    if (chunk === undefined) return
    const index = lowerBound(chunk, key)
    if (chunk[index] !== key) return
    chunk.splice(index, 1)
    if (chunk.length === 0) this.#chunks.splice(at, 1)
  }

  /** A copy of all keys, in order. */
  toArray(): string[] {
    return ([] as string[]).concat(...this.#chunks)
  }

  /** The keys in the range, in key order or in reverse. The set must not change while the scan runs. */
  scan(...[prefix, from, to = '', isReverse = false]: ScanRange): IterableIterator<string> {
    const start = maxKey(prefix, from)
    return isReverse ? this.#backwards(start, endOfScan(prefix, to)) : this.#forwards(prefix, start, to)
  }

  hasKeyIn([prefix, from, to = '']: ScanRange): boolean {
    return this.#chunks.length > 0 && this.#forwards(prefix, maxKey(prefix, from), to).next().done !== true
  }

  *#forwards(prefix: string, start: string, to: string): IterableIterator<string> {
    // Matching keys are contiguous, and the scan starts at or after the prefix.
    const matches = (key = '') => key.startsWith(prefix) && (to === '' || compareKeys(key, to) < 0)
    let at = this.#chunkOf(start)
    let index = lowerBound(this.#chunks[at] ?? [], start)
    for (; at < this.#chunks.length; at += 1) {
      const chunk = this.#chunks[at] ?? []
      const isRestInRange = matches(chunk.at(-1))
      for (; index < chunk.length; index += 1) {
        const key = chunk[index] ?? ''
        if (!isRestInRange && !matches(key)) return
        yield key
      }
      index = 0
    }
  }

  *#backwards(start: string, end: string): IterableIterator<string> {
    let at = this.#chunkOf(end)
    let index = lowerBound(this.#chunks[at] ?? [], end) - 1
    for (; at >= 0; at -= 1) {
      const chunk = this.#chunks[at] ?? []
      for (; index >= 0; index -= 1) {
        const key = chunk[index] ?? ''
        if (compareKeys(key, start) < 0) return
        yield key
      }
      index = (this.#chunks[at - 1]?.length ?? 0) - 1
    }
  }

  /** Index of the last chunk whose first key is not greater than `key`; 0 if there is none. */
  #chunkOf(key: string): number {
    const isPlain = sortsByCodeUnit(key)
    const isAtMost = (first = '') => (isPlain ? first <= key : compareKeys(first, key) <= 0)
    return Math.max(0, partitionPoint(this.#chunks, (chunk) => isAtMost(chunk[0])) - 1)
  }
}

/**
 * Returns the index of the last item whose key is at most `key`, or -1 if there is none. `items` must be sorted by key.
 */
export function lastUpTo<T>(items: readonly T[], keyOf: (item: T) => string, key: string): number {
  return partitionPoint(items, (item) => compareKeys(keyOf(item), key) <= 0) - 1
}

/** Counts the items for which `isBefore` is true, by binary search. All such items must precede the other items. */
export function partitionPoint<T>(items: ArrayLike<T>, isBefore: (item: T) => boolean): number {
  let low = 0
  let high = items.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (isBefore(items[middle] as T)) low = middle + 1
    else high = middle
  }
  return low
}

/** Returns the index of the first element that is greater than or equal to `key`. `keys` must be sorted. */
function lowerBound(keys: readonly string[], key: string): number {
  const isPlain = sortsByCodeUnit(key)
  return partitionPoint(keys, (each) => (isPlain ? each < key : compareKeys(each, key) < 0))
}
