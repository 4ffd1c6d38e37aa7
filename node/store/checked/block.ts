// A manifest block lists a short run of keys in order, each with its row's checksum.
//
// Layout of an item (numbers are little-endian):
//
// - 12 bits: the number of leading bytes that the key shares with the previous key in the block
// - 12 bits: the number of remaining bytes
// - the remaining bytes of the key
// - 4 bytes: the checksum

const LENGTHS_BYTES = 3
const CHECKSUM_BYTES = 4
/** Each block repeats the keys' common prefix twice, so even the longest keys must share a block. */
const SPLIT_ITEMS_MIN = 16

export interface Item {
  readonly key: Uint8Array
  readonly checksum: number
}

const sharedAt = (block: Buffer, at: number): number => (block[at] ?? 0) | (((block[at + 1] ?? 0) & 15) << 8)
const restAt = (block: Buffer, at: number): number => ((block[at + 1] ?? 0) >> 4) | ((block[at + 2] ?? 0) << 4)
const endOf = (block: Buffer, at: number): number => at + LENGTHS_BYTES + restAt(block, at) + CHECKSUM_BYTES
const checksumAt = (block: Buffer, at: number): number => block.readUInt32LE(endOf(block, at) - CHECKSUM_BYTES)

/** Decodes the key of the item at offset `at`. `neighbour` must begin with the bytes that the item omits. */
function keyAt(block: Buffer, at: number, neighbour: Uint8Array): Uint8Array {
  const shared = sharedAt(block, at)
  const key = Buffer.allocUnsafe(shared + restAt(block, at))
  for (let index = 0; index < key.length; index += 1) {
    key[index] = (index < shared ? neighbour[index] : block[at + LENGTHS_BYTES + index - shared]) ?? 0
  }
  return key
}

/** Returns a copy of `items` with one more item at the end. */
function append(items: Uint8Array, key: Uint8Array, shared: number, checksum: number): Buffer {
  const [rest, start] = [key.length - shared, items.length + LENGTHS_BYTES]
  const block = Buffer.allocUnsafe(start + rest + CHECKSUM_BYTES)
  block.set(items)
  block.writeUIntLE(shared | (rest << 12), items.length, LENGTHS_BYTES)
  for (let index = 0; index < rest; index += 1) block[start + index] = key[shared + index] ?? 0
  block.writeUInt32LE(checksum, start + rest)
  return block
}

const encodeItem = append.bind(null, new Uint8Array())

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
  /** The key's checksum, or undefined if the block does not list the key. */
  readonly checksum: number | undefined
}

export function seek(block: Buffer, key: Uint8Array): Place {
  let at = 0
  let shared = 0
  for (; at < block.length; at = endOf(block, at)) {
    // The previous item is less than `key`, and first differs from it at index `shared`. An item that repeats that
    // byte is also less than `key`, and an item that changes an earlier byte is greater.
    const repeated = sharedAt(block, at)
    if (repeated > shared) continue
    if (repeated < shared) break
    const common = commonAt(block, at, key)
    const order = compareAt(block, at, key, common)
    if (order === 0) return { at, shared, checksum: checksumAt(block, at) }
    if (order > 0) break
    shared = common
  }
  return { at, shared, checksum: undefined }
}

/** Changes the checksum of an existing item in place. */
export function setChecksum(block: Buffer, { at }: Place, checksum: number): void {
  block.writeUInt32LE(checksum, endOf(block, at) - CHECKSUM_BYTES)
}

/** Returns a copy of the block in which `key` has `checksum`, or is removed if `checksum` is undefined. */
export function withItem(block: Buffer, place: Place, key: Uint8Array, checksum: number | undefined): Buffer {
  if (place.at === block.length && checksum !== undefined) return append(block, key, place.shared, checksum)
  const next = place.checksum === undefined ? place.at : endOf(block, place.at)
  const parts = [block.subarray(0, place.at)]
  if (checksum !== undefined) parts.push(encodeItem(key, place.shared, checksum))
  if (next < block.length) {
    const shared = checksum === undefined ? Math.min(place.shared, sharedAt(block, next)) : commonAt(block, next, key)
    parts.push(encodeItem(keyAt(block, next, key), shared, checksumAt(block, next)), block.subarray(endOf(block, next)))
  }
  return Buffer.concat(parts)
}

/**
 * Splits a block before its middle item, or before the item at `offset`. `separator` is the shortest key that is greater
 * than all keys in `first`, and not greater than any key in `second`. Returns null if the block has too few items.
 */
export function split(
  block: Buffer,
  offset?: number,
): { readonly first: Buffer; readonly second: Buffer; readonly separator: Uint8Array } | null {
  const offsets: number[] = []
  for (let at = 0; at < block.length; at = endOf(block, at)) offsets.push(at)
  if (offsets.length < SPLIT_ITEMS_MIN) return null
  const at = offset ?? offsets[offsets.length >> 1] ?? 0
  let key: Uint8Array = new Uint8Array()
  for (const each of offsets) if (each <= at) key = keyAt(block, each, key)
  const second = Buffer.concat([encodeItem(key, 0, checksumAt(block, at)), block.subarray(endOf(block, at))])
  return { first: block.subarray(0, at), second, separator: key.subarray(0, sharedAt(block, at) + 1) }
}

/** Yields the items that are not less than `from`, in order. */
export function* itemsOf(block: Buffer, from: Uint8Array): Generator<Item> {
  let key = from
  for (let { at } = seek(block, from); at < block.length; at = endOf(block, at)) {
    key = keyAt(block, at, key)
    yield { key, checksum: checksumAt(block, at) }
  }
}

export function forEachChecksum(block: Buffer, visit: (checksum: number) => void): void {
  for (let at = 0; at < block.length; at = endOf(block, at)) visit(checksumAt(block, at))
}
