import { fstatSync } from 'node:fs'
import { currentMeta, HEADER, META_PAGES, type Meta, PAGE_FLAGS, read } from './meta.ts'

// After its header, a branch or leaf page has the offsets of its nodes. A node has a header, a key and, in a leaf, a value.
// A large value is in consecutive overflow pages, to which its node refers.

/** The offsets in a node. In a branch, the first six bytes are the number of a child. */
export const NODE = { valueBytes: 0, flags: 4, keyBytes: 6, key: 8 } as const
/** The offsets in the description of a tree. The root is -1 if the tree is empty. */
export const TREE = { depth: 6, rows: 32, root: 40, end: 48 } as const
const LARGE_VALUE = 1
const DEPTH_MAX = 32
const NOTHING = Buffer.alloc(0)

export interface StoredPair {
  readonly key: Buffer
  readonly value: Buffer
}

/** Reads the trees of an LMDB file that may be damaged. It skips what it cannot read, and records the first flaw. */
export class PageFile {
  /** Completes the sentence "The data file ...". */
  fault: string | null = null
  /** The descriptions of the trees, by name. */
  readonly tables = new Map<string, Buffer>()
  readonly bytes: number
  readonly #descriptor: number
  readonly #meta: Meta | null = null

  /** An empty file has no tables, because a process may be killed before its first write. */
  constructor(descriptor: number) {
    this.#descriptor = descriptor
    this.bytes = fstatSync(descriptor).size
    if (this.bytes === 0) return
    const meta = currentMeta(descriptor)
    if (typeof meta === 'string') this.fault = meta
    else {
      this.#meta = meta
      for (const { key, value } of this.#walk(meta.catalog, NOTHING))
        this.tables.set(key.toString().replace(/\0$/, ''), value)
    }
  }

  /** The number of rows that a table claims to have. */
  count(table: string): number {
    const tree = this.tables.get(table)
    return tree?.length === TREE.end ? numberAt(tree, TREE.rows) : 0
  }

  /** Yields a table's rows in the order of their stored keys. */
  rows(table: string): Iterable<StoredPair> {
    return this.#walk(this.tables.get(table), NOTHING)
  }

  get(table: string, key: Buffer): Buffer | undefined {
    const [row] = this.#walk(this.tables.get(table), key)
    return row?.key.equals(key) ? row.value : undefined
  }

  /** Each page must keep to the range that its parent assigns to it, so damage can cause neither disorder nor a loop. */
  *#walk(tree: Buffer | undefined, from: Buffer): Generator<StoredPair> {
    const root = tree?.length === TREE.end ? numberAt(tree, TREE.root) : -1
    const stack = root === -1 ? [] : [{ number: root, depth: 1, low: NOTHING as Buffer, high: null as Buffer | null }]
    for (let next = stack.pop(); next !== undefined; next = stack.pop()) {
      const { number, depth, low, high } = next
      const page = depth <= DEPTH_MAX ? this.#page(number) : null
      const isLeaf = page?.readUInt16LE(HEADER.flags) === PAGE_FLAGS.leaf
      const nodes = page === null ? [] : nodesOf(page)
      // The first key of a branch is not used.
      if (!isLeaf && nodes[0] !== undefined) nodes[0].key = low
      const ordered = inOrder(nodes, low, high)
      if (ordered.length < Math.max(1, nodes.length)) this.#flaw(number)
      for (const [index, { key, node }] of isLeaf ? ordered.entries() : [...ordered.entries()].reverse()) {
        if (isLeaf) {
          const value = this.#valueOf(node, key.length)
          if (value === null) this.#flaw(number)
          else if (from === NOTHING || key.compare(from) >= 0) yield { key, value }
          continue
        }
        const end = ordered[index + 1]?.key ?? high
        if (end === null || end.compare(from) > 0)
          stack.push({ number: node.readUIntLE(0, 6), depth: depth + 1, low: key, high: end })
      }
    }
  }

  /** Returns null unless the page is a branch or a leaf that belongs to this place. */
  #page(number: number): Buffer | null {
    const pageBytes = this.#meta?.pageBytes ?? 0
    const page = this.#read(number, 0, pageBytes)
    if (page === null || numberAt(page, HEADER.number) !== number) return null
    const flags = page.readUInt16LE(HEADER.flags)
    return flags === PAGE_FLAGS.branch || flags === PAGE_FLAGS.leaf ? page : null
  }

  #valueOf(node: Buffer, keyBytes: number): Buffer | null {
    const start = NODE.key + keyBytes
    const length = node.readUInt32LE(NODE.valueBytes)
    if (node.readUInt16LE(NODE.flags) !== LARGE_VALUE)
      return start + length <= node.length ? node.subarray(start, start + length) : null
    return start + 8 <= node.length ? this.#read(numberAt(node, start), HEADER.end, length) : null
  }

  #read(page: number, offset: number, length: number): Buffer | null {
    const position = page * (this.#meta?.pageBytes ?? 0) + offset
    return page >= META_PAGES && position + length <= this.bytes ? read(this.#descriptor, position, length) : null
  }

  #flaw(page: number): void {
    const isMissing = (page + 1) * (this.#meta?.pageBytes ?? 0) > this.bytes
    this.fault ??= isMissing ? `is truncated: page ${page} is missing` : `is damaged at page ${page}`
  }
}

interface Node {
  key: Buffer
  /** The rest of the page, from the node's header on. Empty if the header is outside the page. */
  readonly node: Buffer
}

function nodesOf(page: Buffer): Node[] {
  const nodes: Node[] = []
  const end = Math.min(page.length - 1, HEADER.end + page.readUInt16LE(HEADER.lower))
  for (let at = HEADER.end; at < end; at += 2) {
    const node = page.subarray(HEADER.end + page.readUInt16LE(at))
    if (node.length < NODE.key) nodes.push({ key: NOTHING, node: NOTHING })
    else nodes.push({ key: node.subarray(NODE.key, NODE.key + node.readUInt16LE(NODE.keyBytes)), node })
  }
  return nodes
}

/** Returns the readable nodes whose keys ascend within the range. */
function inOrder(nodes: readonly Node[], low: Buffer, high: Buffer | null): readonly Node[] {
  let previous: Buffer | undefined
  return nodes.filter(({ key, node }) => {
    const isAfter = previous === undefined ? key.compare(low) >= 0 : key.compare(previous) > 0
    if (node === NOTHING || !isAfter || (high !== null && key.compare(high) >= 0)) return false
    previous = key
    return true
  })
}

function numberAt(bytes: Buffer, at: number): number {
  return bytes.readUInt32LE(at) + bytes.readInt32LE(at + 4) * 2 ** 32
}
