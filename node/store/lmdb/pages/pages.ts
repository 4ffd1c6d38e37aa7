import { fstatSync } from 'node:fs'
import type { FileTable } from '../../checked/checksum.ts'
import type { Row } from '../../tables.ts'
import { HEADER_BYTES, META_PAGES, type Meta, metaAt, newestMeta, pageBytesOf, read } from './meta.ts'
import { unmarked, unpaddedKey } from './padding.ts'
import {
  BIG_VALUE,
  childOf,
  compareKey,
  flagsOf,
  keyEnd,
  keyOf,
  numberAt,
  type Page,
  parsePage,
  type Tree,
  treeOf,
} from './page.ts'

// lmdb trusts its pages, so a damaged page can make it crash, or overwrite pages that are in use. This file reads the
// pages without lmdb, and checks every offset and page number before using it.

const TREE_BYTES = 48
const DEPTH_MAX = 32
const BAD_SECTORS_MAX = 64
export const CHUNK_BYTES = 2 ** 20
/** A run of zeros that is longer than any commit, so that lmdb cannot have left it between pages that are in use. */
const HOLE_BYTES = 128 * CHUNK_BYTES

/** A row, and the offset of its node in the file. */
interface PlacedRow extends Row {
  readonly position: number
}

/** The state of a walk through the trees. */
export interface Walk {
  /** One element per page of the file, set once the page is known to be in use or free. */
  readonly seen: Uint8Array
  /** The first damaged page, if any. */
  damaged: number | null
}

/** Marks pages as used. Returns false if they do not exist, or are used elsewhere. */
export function claim({ seen }: Walk, first: number, count: number): boolean {
  if (first < META_PAGES || first + count > seen.length) return false
  for (let number = first; number < first + count; number += 1) if (seen[number] === 1) return false
  seen.fill(1, first, first + count)
  return true
}

/** Reads an lmdb data file that may be damaged. The file must not change while this object is in use. */
export class PageFile {
  readonly pageBytes: number
  /** The total size of the sequential reads so far. */
  readBytes = 0
  /** The position and length of each read that the disk has failed. */
  readonly #failedReads = new Map<number, number>()
  readonly descriptor: number
  readonly meta: Meta | null
  readonly pages: number
  /** The page that `rowAt` read last. */
  #cached: Page | null = null

  /** Pass `pageBytes` if it is known, because the meta pages may be damaged. */
  constructor(descriptor: number, pageBytes = pageBytesOf(descriptor), meta = newestMeta(descriptor, pageBytes)) {
    this.descriptor = descriptor
    this.meta = meta
    this.pageBytes = pageBytes
    this.pages = Math.floor(fstatSync(descriptor).size / this.pageBytes)
  }

  /** The file as of the previous commit, whose pages lmdb keeps until the next commit. */
  previous(): PageFile {
    const position = (this.meta?.commit ?? 0n) % 2n === 0n ? this.pageBytes : 0
    return new PageFile(this.descriptor, this.pageBytes, metaAt(this.descriptor, position))
  }

  /**
   * Whether the reads so far have failed as if the disk had been disconnected. Bad sectors are few, and stay unreadable
   * while the rest of the file is readable.
   */
  hasSeenOutage(): boolean {
    const failed = [...this.#failedReads]
    const isReadable = (position: number, length: number) => read(this.descriptor, position, length) !== null
    if (failed.length === 0) return false
    return failed.length > BAD_SECTORS_MAX || !isReadable(0, 1) || failed.some((range) => isReadable(...range))
  }

  /** An estimate of the space that the tables use. */
  get usedBytes(): number {
    let pages = 0
    for (const { pageCounts } of this.tables().values()) for (const count of pageCounts) pages += count
    return (pages > 0 ? Math.min(pages, this.pages) : this.pages) * this.pageBytes
  }

  /** Yields the rows that can be reached from the table's root. They are not verified. */
  *rows(table: FileTable): Generator<PlacedRow> {
    const tree = this.tables().get(table)
    if (tree !== undefined) for (const { page } of this.leaves(tree, this.newWalk(), 'read')) yield* this.rowsIn(page)
  }

  /**
   * Yields the rows of each page that looks like a leaf, even if the page is free or unreachable. The bytes of a row are
   * valid until the next page.
   *
   * A damaged page number can make lmdb write terabytes beyond the end of the file. If the file has such a hole, reading
   * stops there, and continues backwards from the end.
   */
  *allRows(): Generator<Iterable<PlacedRow>> {
    const { size, blocks } = fstatSync(this.descriptor)
    const zeros = size - 512 * blocks >= HOLE_BYTES ? Buffer.alloc(this.pageBytes) : null
    const buffer = Buffer.allocUnsafe(CHUNK_BYTES)
    const chunkPages = CHUNK_BYTES / this.pageBytes
    let low = 0
    let high = Math.ceil(this.pages / chunkPages) - 1
    for (const isForward of [true, false]) {
      for (let blankBytes = 0; low <= high && blankBytes < HOLE_BYTES; ) {
        const first = (isForward ? low++ : high--) * chunkPages
        const pages = this.readPages(first, Math.min(chunkPages, this.pages - first), buffer)
        const isBlank = zeros !== null && pages.every((bytes) => bytes?.equals(zeros))
        blankBytes = isBlank ? blankBytes + CHUNK_BYTES : 0
        for (const [index, bytes] of pages.entries())
          if (first + index >= META_PAGES) yield this.rowsIn(this.page(first + index, bytes))
      }
    }
  }

  /** Reads consecutive pages into `buffer`. An unreadable page is null. */
  readPages(first: number, count: number, buffer: Buffer): readonly (Buffer | null)[] {
    const { pageBytes } = this
    const all = read(this.descriptor, first * pageBytes, count * pageBytes, undefined, buffer)
    if (all !== null) this.readBytes += count * pageBytes
    const pages: (Buffer | null)[] = []
    for (let at = 0; at < count * pageBytes; at += pageBytes)
      pages.push(all?.subarray(at, at + pageBytes) ?? this.#read(first * pageBytes + at, pageBytes))
    return pages
  }

  /** Finds the pages that contain the value of a stored key. Returns null if there are none, or the path is damaged. */
  locate(table: FileTable, key: Uint8Array): { readonly position: number; readonly bytes: number } | null {
    let number = this.tables().get(table)?.root ?? -1
    for (let depth = 0; depth < DEPTH_MAX && number >= META_PAGES && number < this.pages; depth += 1) {
      const page = this.page(number)
      const node = page?.nodes.findLast((each, index) => index === 0 || compareKey(page.bytes, each, key) <= 0)
      if (page === null || node === undefined) break
      if (!page.isLeaf) number = childOf(page.bytes, node)
      else if (compareKey(page.bytes, node, key) !== 0) break
      else if (flagsOf(page.bytes, node) === BIG_VALUE) return this.#overflowOf(page, node)
      else return { position: number * this.pageBytes, bytes: this.pageBytes }
    }
    return null
  }

  /** Reads a row that `allRows` has yielded. Returns null if it has become unreadable. */
  rowAt(position: number): Row | null {
    const number = Math.floor(position / this.pageBytes)
    const node = position % this.pageBytes
    if (this.#cached?.number !== number) this.#cached = this.page(number)
    return this.#cached?.nodes.includes(node) === true ? this.#rowOf(this.#cached, node) : null
  }

  #read(position: number, length: number): Buffer | null {
    return read(this.descriptor, position, length, () => this.#failedReads.set(position, length))
  }

  newWalk(): Walk {
    return { seen: new Uint8Array(Math.min(this.pages, Number(this.meta?.lastPage ?? 0) + 1)), damaged: null }
  }

  /** The well-formed records of the catalog, which is small enough for one page. */
  tables(): ReadonlyMap<string, Tree> {
    const tables = new Map<string, Tree>()
    const root = this.meta === null ? -1 : treeOf(this.meta.catalog).root
    const page = root >= META_PAGES && root < this.pages ? this.page(root) : null
    if (page === null) return tables
    for (const node of page.nodes) {
      const record = this.valueIn(page, node)
      if (record?.length === TREE_BYTES)
        tables.set(keyOf(page.bytes, node).toString().replace(/\0$/, ''), treeOf(record))
    }
    return tables
  }

  /**
   * Yields the leaves of a tree in order, each with the lowest key that it may contain. Records any flaw of the pages that
   * it reads in `walk`. The `page` of an `unread` leaf is null.
   */
  *leaves(
    tree: Tree,
    walk: Walk,
    mode: 'read' | 'unread',
  ): Generator<{ number: number; low: Uint8Array; page: Page | null }> {
    const stack = tree.root === -1 ? [] : [{ number: tree.root, depth: 1, low: new Uint8Array() as Uint8Array }]
    for (let next = stack.pop(); next !== undefined; next = stack.pop()) {
      const { number, depth, low } = next
      const isClaimed = depth <= DEPTH_MAX && claim(walk, number, 1)
      if (isClaimed && mode === 'unread' && depth === tree.depth) {
        yield { number, low, page: null }
        continue
      }
      const page = isClaimed ? this.page(number) : null
      if (page === null || !page.isIntact || page.isLeaf !== (depth === tree.depth)) walk.damaged ??= number
      if (page?.isLeaf === true) yield { number, low, page }
      if (page?.isLeaf !== false) continue
      const { bytes, nodes } = page
      // Only the free list has flags, and only its branches may have a single child.
      if (tree.flags === 0 && nodes.length < 2) walk.damaged ??= number
      for (const node of nodes.toReversed())
        stack.push({
          number: childOf(bytes, node),
          depth: depth + 1,
          low: node === nodes[0] ? low : keyOf(bytes, node),
        })
    }
  }

  page(number: number, bytes = this.#read(number * this.pageBytes, this.pageBytes)): Page | null {
    return bytes && parsePage(number, bytes, this.meta?.commit ?? 0n)
  }

  *rowsIn(page: Page | null): Generator<PlacedRow> {
    if (page?.isLeaf !== true) return
    for (const node of page.nodes) {
      const row = this.#rowOf(page, node)
      if (row !== null) yield row
    }
  }

  #rowOf(page: Page, node: number): PlacedRow | null {
    const key = unpaddedKey(keyOf(page.bytes, node))
    const value = this.valueIn(page, node)
    return value && { key, value: unmarked(key, value), position: page.number * this.pageBytes + node }
  }

  valueIn(page: Page, node: number): Buffer | null {
    const { bytes } = page
    const at = keyEnd(bytes, node)
    if (flagsOf(bytes, node) !== BIG_VALUE) return bytes.subarray(at, at + bytes.readUInt32LE(node))
    const extent = this.#overflowOf(page, node)
    return extent && this.#read(extent.position, extent.bytes)
  }

  #overflowOf({ bytes }: Page, node: number): ReturnType<PageFile['locate']> {
    const at = keyEnd(bytes, node)
    const size = bytes.readUInt32LE(node)
    const position = numberAt(bytes, at) * this.pageBytes + HEADER_BYTES
    const fits = size < numberAt(bytes, at + 16) * this.pageBytes && position + size <= this.pages * this.pageBytes
    return position > 0 && fits ? { position, bytes: size } : null
  }
}
