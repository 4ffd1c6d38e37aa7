import { compareBytes } from '../../../shared/bytes.ts'
import { BRANCH, FLAGS_OFFSET, HEADER_BYTES, LEAF } from './meta.ts'

// A branch or leaf page has a header, an array of offsets, free space, and nodes. A node has an 8-byte header, a key
// and, in a leaf, a value. A large value is stored in consecutive overflow pages.

export const OVERFLOW = 4
/** Flags of a leaf node: the value is a reference to overflow pages, or describes a table. */
export const BIG_VALUE = 1
export const TABLE_VALUE = 2
const OFFSET_BYTES = 2
const NODE_BYTES = 8
const REFERENCE_BYTES = 24

export interface Page {
  readonly number: number
  readonly bytes: Buffer
  readonly isLeaf: boolean
  /** The offsets of the nodes that lie within the page. There is at least one. */
  readonly nodes: readonly number[]
  /** Whether the header is right, and the nodes fill exactly the space that it states. */
  readonly isIntact: boolean
}

const shortAt = (bytes: Buffer, at: number): number => (bytes[at] as number) | ((bytes[at + 1] as number) << 8)
export const numberAt = (bytes: Buffer, at: number): number =>
  bytes.readUInt32LE(at) + bytes.readInt32LE(at + 4) * 2 ** 32
export const keyEnd = (bytes: Buffer, node: number): number => node + NODE_BYTES + shortAt(bytes, node + 6)
export const keyOf = (bytes: Buffer, node: number): Buffer => bytes.subarray(node + NODE_BYTES, keyEnd(bytes, node))
export const flagsOf = (bytes: Buffer, node: number): number => shortAt(bytes, node + 4)
export const childOf = (bytes: Buffer, node: number): number => bytes.readUIntLE(node, 6)

/** The space that a row takes in its leaf, and in overflow pages if it is too large for half a leaf. */
export function rowBytes(keyBytes: number, valueBytes: number, pageBytes: number): number {
  const isLarge = NODE_BYTES + keyBytes + valueBytes > (pageBytes - HEADER_BYTES) / 2 - OFFSET_BYTES
  const nodeBytes = NODE_BYTES + keyBytes + (isLarge ? REFERENCE_BYTES : valueBytes)
  const overflowPages = isLarge ? Math.ceil((HEADER_BYTES + valueBytes) / pageBytes) : 0
  return OFFSET_BYTES + nodeBytes + (nodeBytes & 1) + overflowPages * pageBytes
}

/** The sum of `rowBytes` for the rows of a leaf. */
export function rowBytesIn({ bytes, nodes }: Page): number {
  let sum = 0
  for (const node of nodes) sum += rowBytes(shortAt(bytes, node + 6), bytes.readUInt32LE(node), bytes.length)
  return sum
}

/** Compares a node's key with the bytes of `other` from `start` to `end`. */
export function compareKey(bytes: Buffer, node: number, other: Uint8Array, start = 0, end = other.length): number {
  return compareBytes(bytes, node + NODE_BYTES, keyEnd(bytes, node), other, start, end)
}

/** Whether a page has this number and these flags, and was written no later than `commit`. */
export function hasHeader(bytes: Buffer, number: number, flags: number, commit: bigint): boolean {
  if (shortAt(bytes, FLAGS_OFFSET) !== flags || numberAt(bytes, 0) !== number) return false
  const written = numberAt(bytes, 8)
  return written >= 0 && written <= commit
}

/** Parses a page as far as possible. Returns null if it has no usable node. */
export function parsePage(number: number, bytes: Buffer, commit: bigint): Page | null {
  const { length } = bytes
  const isLeaf = shortAt(bytes, FLAGS_OFFSET) !== BRANCH
  const lower = HEADER_BYTES + shortAt(bytes, 20)
  const upper = HEADER_BYTES + shortAt(bytes, 22)
  const nodes: number[] = []
  let used = 0
  for (let at = HEADER_BYTES; at < Math.min(lower, length); at += 2) {
    const node = HEADER_BYTES + shortAt(bytes, at)
    if (node + NODE_BYTES > length) continue
    const valueBytes = flagsOf(bytes, node) === BIG_VALUE ? REFERENCE_BYTES : bytes.readUInt32LE(node)
    const size = keyEnd(bytes, node) - node + (isLeaf ? valueBytes : 0)
    if (node + size > length) continue
    nodes.push(node)
    if (node >= upper) used += size + (size & 1)
  }
  const isPacked = lower === HEADER_BYTES + 2 * nodes.length && lower <= upper && upper + used === length
  const isIntact = isPacked && hasHeader(bytes, number, isLeaf ? LEAF : BRANCH, commit)
  return nodes.length === 0 ? null : { number, bytes, isLeaf, nodes, isIntact }
}

export function isSorted({ bytes, nodes }: Page): boolean {
  const words = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  for (let index = 1; index < nodes.length; index += 1) {
    const aEnd = keyEnd(bytes, nodes[index - 1] as number)
    const bEnd = keyEnd(bytes, nodes[index] as number)
    let a = (nodes[index - 1] as number) + NODE_BYTES
    let b = (nodes[index] as number) + NODE_BYTES
    // Neighbouring keys have long common prefixes.
    for (; a + 4 <= aEnd && b + 4 <= bEnd && words.getInt32(a, true) === words.getInt32(b, true); b += 4) a += 4
    if (compareBytes(bytes, a, aEnd, bytes, b, bEnd) >= 0) return false
  }
  return true
}

/** Interprets the record that describes a tree. */
export function treeOf(record: Buffer) {
  return {
    flags: shortAt(record, 4),
    depth: shortAt(record, 6),
    /** The numbers of branch, leaf and overflow pages. */
    pageCounts: [8, 16, 24].map((at) => numberAt(record, at)),
    rows: numberAt(record, 32),
    /** -1 if the tree is empty. */
    root: numberAt(record, 40),
  }
}

export type Tree = ReturnType<typeof treeOf>
