// A block lists a short run of keys in order, each with a 32-bit value. The manifest stores its blocks in the data file, so
// this layout is part of the disk format.
//
// Layout of an item (numbers are little-endian):
//
// - 12 bits: the number of leading bytes that the key shares with the previous key in the block
// - 12 bits: the number of remaining bytes
// - the remaining bytes of the key
// - 4 bytes: the value

import { violated } from '../../core/assert.ts'
import { LIMITS } from '../limits.ts'

/**
 * A block is split when it exceeds this size, at which two blocks fit into a page. Lookups search a block linearly, and
 * every insertion moves part of it. But smaller blocks take more memory.
 */
export const BLOCK_BYTES_MAX = 1_900
/** The longest key whose lengths fit into an item. */
export const KEY_BYTES_MAX = 0xfff
const LENGTHS_BYTES = 3
const VALUE_BYTES = 4
/** Each block repeats the keys' common prefix twice, so even the longest keys must share a block. */
const SPLIT_ITEMS_MIN = 16

export interface Block {
  /** The lowest key that belongs in the block. It is empty in a map's first block. */
  readonly low: Uint8Array
  readonly items: Buffer
}

export interface Item {
  readonly key: Uint8Array
  readonly value: number
}

const sharedAt = (block: Buffer, at: number): number => (block[at] ?? 0) | (((block[at + 1] ?? 0) & 15) << 8)
const restAt = (block: Buffer, at: number): number => ((block[at + 1] ?? 0) >> 4) | ((block[at + 2] ?? 0) << 4)
const endOf = (block: Buffer, at: number): number => at + LENGTHS_BYTES + restAt(block, at) + VALUE_BYTES
const valueAt = (block: Buffer, at: number): number => block.readUInt32LE(endOf(block, at) - VALUE_BYTES)

/** Turns `key`, which must begin with the bytes that the item at offset `at` omits, into that item's key. */
function completeKey(block: Buffer, at: number, key: Uint8Array): void {
  const shared = sharedAt(block, at)
  const start = at + LENGTHS_BYTES - shared
  for (let index = shared + restAt(block, at) - 1; index >= shared; index -= 1) key[index] = block[start + index] ?? 0
}

/** Decodes the key of the item at offset `at`. `neighbour` must begin with the bytes that the item omits. */
function keyAt(block: Buffer, at: number, neighbour: Uint8Array): Uint8Array {
  const key = Buffer.allocUnsafe(sharedAt(block, at) + restAt(block, at))
  key.set(neighbour.length > key.length ? neighbour.subarray(0, key.length) : neighbour)
  completeKey(block, at, key)
  return key
}

/** Writes an item's lengths, and the bytes of `key` from `shared` to `end`. Returns the offset after them. */
function writeHead(block: Buffer, at: number, shared: number, length: number, key: Uint8Array, end: number): number {
  let next = block.writeUIntLE(shared | ((length - shared) << 12), at, LENGTHS_BYTES)
  for (let index = shared; index < end; index += 1) block[next++] = key[index] ?? 0
  return next
}

/** Replaces a block's bytes from `start` to `end` with `size` arbitrary bytes, and returns the resulting block. */
export type Splice = (start: number, end: number, size: number) => Buffer

/** The number of leading bytes that the item has in common with `key`, which must begin with the omitted bytes. */
function commonAt(block: Buffer, at: number, key: Uint8Array): number {
  let common = sharedAt(block, at)
  const start = at + LENGTHS_BYTES - common
  const end = Math.min(key.length, common + restAt(block, at))
  while (common < end && block[start + common] === key[common]) common += 1
  return common
}

/** Compares an item with `key`. `common` is the result of `commonAt`. */
function compareAt(block: Buffer, at: number, key: Uint8Array, common: number): number {
  const shared = sharedAt(block, at)
  const length = shared + restAt(block, at)
  if (common === length || common === key.length) return length - key.length
  return (block[at + LENGTHS_BYTES + common - shared] ?? 0) - (key[common] ?? 0)
}

/** The place of a key in a block. */
interface Place {
  /** The offset of the first item that is not less than the key. */
  readonly at: number
  /** The number of leading bytes that the key shares with the item before `at`. */
  readonly shared: number
  /** The key's value, or undefined if the block does not list the key. */
  readonly value: number | undefined
}

/** Skips the items that omit more than `shared` bytes. Most of a lookup is spent here, so each byte is read once. */
function skipSharing(block: Buffer, from: number, shared: number): number {
  let at = from
  for (const { length } = block; at < length; ) {
    const lengths = (block[at] as number) | ((block[at + 1] as number) << 8) | ((block[at + 2] as number) << 16)
    if ((lengths & 0xfff) <= shared) break
    at += (lengths >> 12) + (LENGTHS_BYTES + VALUE_BYTES)
  }
  return at
}

/**
 * Finds a key's place. To resume a search, pass an offset `from` before which all items are less than `key`, and the
 * number of leading bytes that the last of those items shares with `key`.
 */
export function seek(block: Buffer, key: Uint8Array, from = 0, sharedBefore = 0): Place {
  let shared = sharedBefore
  let at = skipSharing(block, from, shared)
  for (; at < block.length; at = skipSharing(block, endOf(block, at), shared)) {
    // The previous item is less than `key`, and first differs from it at index `shared`. An item that repeats that
    // byte is also less than `key`, and an item that changes an earlier byte is greater.
    if (sharedAt(block, at) < shared) break
    const common = commonAt(block, at, key)
    const order = compareAt(block, at, key, common)
    if (order === 0) return { at, shared, value: valueAt(block, at) }
    if (order > 0) break
    shared = common
  }
  return { at, shared, value: undefined }
}

/** Resumes each search at the previous key's place if possible, because loads and checkpoints go in key order. */
export class Seeker {
  #key = new Uint8Array()
  #length = 0
  #place: Place | undefined

  /** Call this before searching another block, and when the bytes before the latest place have changed. */
  reset(): void {
    this.#place = undefined
  }

  seek(block: Buffer, key: Uint8Array): Place {
    const previous = this.#key
    const end = Math.min(this.#length, key.length)
    let common = 0
    while (common < end && previous[common] === key[common]) common += 1
    const isLess = common < end ? (key[common] as number) < (previous[common] as number) : key.length < this.#length
    const start = isLess ? undefined : this.#place
    const place = seek(block, key, start?.at, Math.min(common, start?.shared ?? 0))
    if (key.length > previous.length) this.#key = new Uint8Array(key)
    else for (let index = common; index < key.length; index += 1) previous[index] = key[index] as number
    this.#length = key.length
    this.#place = place
    return place
  }
}

/** Catches a place that was found in another block, or before the block changed. */
function assertItemAt(block: Buffer, { at, value }: Place): void {
  if (endOf(block, at) > block.length || valueAt(block, at) !== value)
    violated('an item is at its place', { at, end: endOf(block, at), length: block.length })
}

/** Changes the value of an existing item in place. */
export function setValue(block: Buffer, place: Place, value: number): void {
  assertItemAt(block, place)
  block.writeUInt32LE(value, endOf(block, place.at) - VALUE_BYTES)
}

/** Inserts a key that the block does not list. The result replaces `block`, which becomes invalid. */
export function withItem(block: Buffer, { at, shared }: Place, key: Uint8Array, value: number, splice: Splice): Buffer {
  const size = LENGTHS_BYTES + key.length - shared + VALUE_BYTES
  let end = at
  if (at < block.length) {
    // The next item drops the bytes that it has in common with the new key.
    const common = commonAt(block, at, key)
    if (sharedAt(block, at) > shared || compareAt(block, at, key, common) <= 0)
      violated('a key is inserted before a greater one', { at, shared, common, length: block.length })
    end += common - sharedAt(block, at)
    writeHead(block, end, common, sharedAt(block, at) + restAt(block, at), key, common)
  }
  const grown = splice(at, end, size)
  grown.writeUInt32LE(value, writeHead(grown, at, shared, key.length, key, key.length))
  return grown
}

/** Removes a key that the block lists. The result replaces `block`, which becomes invalid. */
export function withoutItem(block: Buffer, place: Place, key: Uint8Array, splice: Splice): Buffer {
  assertItemAt(block, place)
  const { at, shared } = place
  let end = endOf(block, at)
  if (end < block.length && sharedAt(block, end) > shared) {
    // The next item takes over the bytes that it shared only with the removed key.
    const omitted = sharedAt(block, end)
    const length = omitted + restAt(block, end)
    end -= omitted - shared
    writeHead(block, end, shared, length, key, omitted)
  }
  return splice(at, end, 0)
}

/**
 * Splits a block before its middle item, or before the item at `offset`. `separator` is the shortest key that is greater
 * than all keys in the first half, and not greater than any key in `second`. Returns null if the block has too few items.
 */
export function split(
  block: Buffer,
  offset?: number,
): { readonly firstBytes: number; readonly second: Buffer; readonly separator: Uint8Array } | null {
  const offsets: number[] = []
  for (let at = 0; at < block.length; at = endOf(block, at)) offsets.push(at)
  if (offsets.length < SPLIT_ITEMS_MIN) return null
  const at = offset ?? offsets[offsets.length >> 1] ?? 0
  if (offsets.indexOf(at) < 1) violated('a block is split between two items', { at, length: block.length })
  const shared = sharedAt(block, at)
  const length = shared + restAt(block, at)
  // No key is longer than its block.
  const key = Buffer.allocUnsafe(block.length)
  for (const each of offsets) if (each <= at) completeKey(block, each, key)
  const second = Buffer.allocUnsafe(block.length - at + shared)
  block.copy(second, writeHead(second, 0, 0, length, key, shared), at + LENGTHS_BYTES)
  return { firstBytes: at, second, separator: key.subarray(0, shared + 1) }
}

/** Yields the items of a block, or of the part of a block that begins at the place of `from`. */
export function* itemsOf(block: Buffer, from: Uint8Array): Generator<Item> {
  let key = from
  for (let at = 0; at < block.length; at = endOf(block, at)) {
    key = keyAt(block, at, key)
    yield { key, value: valueAt(block, at) }
  }
}

/** The number of items before the offset `end`, and the sum of their values as a 32-bit integer. */
export function totalsOf(block: Buffer, end = block.length): { readonly count: number; readonly sum: number } {
  let count = 0
  let sum = 0
  for (let at = endOf(block, 0); at <= end; at = endOf(block, at)) {
    count += 1
    sum = (sum + block.readInt32LE(at - VALUE_BYTES)) | 0
    if (at === end) break
  }
  return { count, sum }
}

/** Up to this many bytes, a loop copies faster than native code. */
const LOOP_BYTES_MAX = 64
const checkedKey = new Uint8Array(KEY_BYTES_MAX)

/**
 * Whether the bytes are one or more whole items, whose keys ascend from `low` and omit as many bytes as possible. All other
 * functions rely on this, so check each block that comes from a file.
 */
export function isWellFormed({ low, items }: Block): boolean {
  const key = checkedKey
  let length = 0
  let at = 0
  while (at < items.length) {
    const lengths = (items[at] as number) | ((items[at + 1] as number) << 8) | ((items[at + 2] as number) << 16)
    const shared = lengths & 0xfff
    const rest = lengths >> 12
    const start = at + LENGTHS_BYTES
    if (shared > length || shared + rest > KEY_BYTES_MAX || start + rest + VALUE_BYTES > items.length) return false
    if (at > 0 && (rest === 0 || (shared < length && (items[start] as number) <= (key[shared] as number)))) return false
    if (rest > LOOP_BYTES_MAX) items.copy(key, shared, start, start + rest)
    else for (let index = 0; index < rest; index += 1) key[shared + index] = items[start + index] as number
    length = shared + rest
    at = start + rest + VALUE_BYTES
  }
  return at > 0 && compareAt(items, 0, low, commonAt(items, 0, low)) >= 0
}

/** Packs ascending keys into full blocks. */
export class BlockBuilder {
  /** Large enough for the longest keys, and for a run of keys that no short enough separator can split. */
  readonly #items = Buffer.allocUnsafeSlow(2 * SPLIT_ITEMS_MIN * LIMITS.rowKeyBytesMax)
  #low: Uint8Array = new Uint8Array()
  #previous = this.#low
  #bytes = 0
  #count = 0

  /** A copy of the unfinished block. */
  get current(): Block {
    return { low: this.#low, items: Buffer.from(this.#items.subarray(0, this.#bytes)) }
  }

  /** Returns the previous block if the key begins a new one. The key's bytes must not change. */
  add(key: Uint8Array, value: number): Block | null {
    const previous = this.#previous
    let shared = 0
    while (shared < previous.length && previous[shared] === key[shared]) shared += 1
    if ((key[shared] ?? -1) <= (previous[shared] ?? -1)) throw new Error('the keys are out of order')
    const fits = this.#bytes + LENGTHS_BYTES + key.length - shared + VALUE_BYTES <= BLOCK_BYTES_MAX
    const full = fits || this.#count < SPLIT_ITEMS_MIN || shared + 1 >= LIMITS.rowKeyBytesMax ? null : this.current
    if (full !== null) {
      this.#low = key.subarray(0, shared + 1)
      this.#bytes = 0
      this.#count = 0
      shared = 0
    }
    const end = writeHead(this.#items, this.#bytes, shared, key.length, key, key.length)
    this.#bytes = this.#items.writeUInt32LE(value, end)
    this.#count += 1
    this.#previous = key
    return full
  }
}
