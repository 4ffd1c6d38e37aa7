import { fstatSync } from 'node:fs'
import { nextTurn } from '../../../proto/util/timers.ts'
import { FILE_TABLES, type FileTable } from '../checked/checksum.ts'
import type { Pausable, Row } from '../tables.ts'
import {
  BRANCH,
  checkMetaPages,
  FLAGS_OFFSET,
  HEADER_BYTES,
  LEAF,
  META_PAGES,
  type Meta,
  metaAt,
  NO_PAGE,
  newestMeta,
  pageBytesOf,
  read,
} from './meta.ts'
import { unmarked, unpaddedKey } from './padding.ts'

// lmdb trusts its pages, so a damaged page can make it crash, or overwrite pages that are in use. This file reads the
// pages without lmdb, and checks every offset and page number before using it.
//
// A branch or leaf page has a header, an array of offsets, free space, and nodes. A node has an 8-byte header, a key
// and, in a leaf, a value. A large value is stored in consecutive overflow pages.

const OVERFLOW = 4
const NODE_BYTES = 8
/** Flags of a leaf node: the value is a reference to overflow pages, or describes a table. */
const BIG_VALUE = 1
const TABLE_VALUE = 2
const REFERENCE_BYTES = 24
const TREE_BYTES = 48
/** The offsets at which a tree's record stores its numbers of branch, leaf and overflow pages. */
const PAGE_COUNTS = [8, 16, 24]
const DEPTH_MAX = 32
const BAD_SECTORS_MAX = 64
const CHUNK_BYTES = 2 ** 20
/** The amount of data to check in one turn of the event loop, which takes a few milliseconds. */
const BYTES_PER_TURN = 2 ** 19
/** A run of zeros that is longer than any commit, so that lmdb cannot have left it between pages that are in use. */
const HOLE_BYTES = 128 * CHUNK_BYTES

interface Page {
  readonly number: number
  readonly bytes: Buffer
  readonly isLeaf: boolean
  /** The offsets of the nodes that lie within the page. */
  readonly nodes: readonly number[]
}

/** A row, and the offset of its node in the file. */
interface PlacedRow extends Row {
  readonly position: number
}

/** The state of a walk through the trees. */
interface Walk {
  /** One element per page of the file, set once the page is known to be in use or free. */
  readonly seen: Uint8Array
  /** The first damaged page, if any. */
  damaged: number | null
}

const numberAt = (bytes: Buffer, at: number): number => bytes.readUInt32LE(at) + bytes.readInt32LE(at + 4) * 2 ** 32
const keyEnd = (bytes: Buffer, node: number): number => node + NODE_BYTES + bytes.readUInt16LE(node + 6)
const keyOf = (bytes: Buffer, node: number): Buffer => bytes.subarray(node + NODE_BYTES, keyEnd(bytes, node))
const flagsOf = (bytes: Buffer, node: number): number => bytes.readUInt16LE(node + 4)

/** Reads an lmdb data file that may be damaged. The file must not change while this object is in use. */
export class PageFile {
  readonly pageBytes: number
  /** The total size of the reads so far. */
  readBytes = 0
  /** The position and length of each read that the disk has failed. */
  readonly #failedReads = new Map<number, number>()
  readonly #descriptor: number
  readonly #meta: Meta | null
  readonly #pages: number
  /** The page that `rowAt` read last. */
  #cached: Page | null = null

  /** Pass `pageBytes` if it is known, because the meta pages may be damaged. */
  constructor(descriptor: number, pageBytes = pageBytesOf(descriptor), meta = newestMeta(descriptor, pageBytes)) {
    this.#descriptor = descriptor
    this.#meta = meta
    this.pageBytes = pageBytes
    this.#pages = Math.floor(fstatSync(descriptor).size / this.pageBytes)
  }

  /** The file as of the previous commit, whose pages lmdb keeps until the next commit. */
  previous(): PageFile {
    const position = (this.#meta?.commit ?? 0n) % 2n === 0n ? this.pageBytes : 0
    return new PageFile(this.#descriptor, this.pageBytes, metaAt(this.#descriptor, position))
  }

  /**
   * Whether the reads so far have failed as if the disk had been disconnected. Bad sectors are few, and stay unreadable
   * while the rest of the file is readable.
   */
  hasSeenOutage(): boolean {
    const failed = [...this.#failedReads]
    const isReadable = (position: number, length: number) => read(this.#descriptor, position, length) !== null
    if (failed.length === 0) return false
    return failed.length > BAD_SECTORS_MAX || !isReadable(0, 1) || failed.some((range) => isReadable(...range))
  }

  /** Runs `work`, which reads this file, in short steps. Stops if `pause` rejects. */
  async inSteps<T>(work: Pausable<T>, pause: () => Promise<unknown> = nextTurn): Promise<T> {
    for (let pausedAt = this.readBytes; ; ) {
      const { done, value } = work.next()
      if (done) return value
      if (this.readBytes - pausedAt < BYTES_PER_TURN) continue
      pausedAt = this.readBytes
      await pause()
    }
  }

  /** An estimate of the space that the tables use. */
  get usedBytes(): number {
    let pages = 0
    for (const tree of this.#tables(this.#newWalk()).values()) for (const at of PAGE_COUNTS) pages += numberAt(tree, at)
    return (pages > 0 ? Math.min(pages, this.#pages) : this.#pages) * this.pageBytes
  }

  /**
   * Checks the file's structure. Returns null, or a phrase that completes the sentence "The data file ...". With
   * `readsValues`, also checks that the disk can read all large values.
   */
  *verify(readsValues = false): Pausable<string | null> {
    const meta = this.#meta
    const fault = checkMetaPages(this.#descriptor)
    if (fault !== null || meta === null) return fault
    const walk = this.#newWalk()
    const tables = this.#tables(walk)
    for (const [name, tree] of tables) {
      if (!FILE_TABLES.some((table) => table === name) || tree.readUInt16LE(4) !== 0)
        return 'has a damaged list of tables'
      for (const page of this.#leaves(tree, walk)) {
        for (const node of page.nodes) if (flagsOf(page.bytes, node) !== 0) this.#claimOverflow(page, node, walk)
        if (readsValues && page.nodes.some((node) => this.#valueOf(page, node) === null)) walk.damaged ??= page.number
        yield
      }
    }
    this.#verifyFreeList(meta, walk)
    if (walk.damaged === null) return null
    return walk.damaged >= this.#pages && walk.damaged <= meta.lastPage
      ? `is truncated: page ${walk.damaged} is missing`
      : `is damaged at page ${walk.damaged}`
  }

  /** Checks the free list and the number of the last page. `walk` must have visited all other trees. */
  #verifyFreeList(meta: Meta, walk: Walk): void {
    const runs: Run[] = []
    let previous = 0
    for (const page of this.#leaves(meta.freeList, walk, false)) {
      for (const node of page.nodes) {
        if (flagsOf(page.bytes, node) !== 0) this.#claimOverflow(page, node, walk)
        const key = keyOf(page.bytes, node)
        const commit = key.length === 8 ? numberAt(key, 0) : -1
        const isOrdered = commit > previous && commit <= meta.commit
        if (!isOrdered || !addRuns(runs, this.#valueOf(page, node))) walk.damaged ??= page.number
        previous = commit
      }
    }
    let [end, free] = [META_PAGES, 0]
    for (const { first, count } of runs.sort((a, b) => a.first - b.first)) {
      const isFreeOnce = first >= end && !walk.seen.subarray(first, first + count).includes(1)
      end = first + count
      free += count
      if (!isFreeOnce || end - 1 > meta.lastPage) walk.damaged ??= numberAt(meta.freeList, 40)
    }
    // Pages that one commit both allocates and frees are never written, so they can lie beyond the end of the file. The
    // factor allows for such pages that lmdb has failed to list.
    if (meta.lastPage > 2 * this.#pages + free) walk.damaged ??= 0
  }

  /** Yields the rows that can be reached from the table's root. They are not verified. */
  *rows(table: FileTable): Generator<Row> {
    const walk = this.#newWalk()
    const tree = this.#tables(walk).get(table)
    if (tree !== undefined) for (const page of this.#leaves(tree, walk)) yield* this.#rowsOf(page)
  }

  /** Yields the rows of each page that looks like a leaf, even if the page is free or unreachable. */
  *allRows(): Generator<Iterable<PlacedRow>> {
    for (const { position, isBlank } of this.chunks()) {
      const end = Math.min(this.#pages, (position + CHUNK_BYTES) / this.pageBytes)
      for (let number = Math.max(META_PAGES, position / this.pageBytes); number < end; number += 1) {
        const page = isBlank ? null : this.#page(number, { damaged: null }, true)
        yield page === null ? [] : this.#rowsOf(page)
      }
    }
  }

  /**
   * Reads the whole file in large chunks. A damaged page number can make lmdb write terabytes beyond the end of the
   * file. If the file has such a hole, reading stops there, and continues backwards from the end.
   */
  *chunks(): Generator<{ readonly position: number; readonly isReadable: boolean; readonly isBlank: boolean }> {
    const { size, blocks } = fstatSync(this.#descriptor)
    const zeros = size - 512 * blocks >= HOLE_BYTES ? Buffer.alloc(CHUNK_BYTES) : null
    let [first, last] = [0, Math.ceil(size / CHUNK_BYTES) - 1]
    for (const isForward of [true, false]) {
      for (let blankBytes = 0; first <= last && blankBytes < HOLE_BYTES; ) {
        const position = (isForward ? first++ : last--) * CHUNK_BYTES
        const bytes = read(this.#descriptor, position, Math.min(CHUNK_BYTES, size - position))
        const isBlank = zeros !== null && bytes?.equals(zeros) === true
        blankBytes = isBlank ? blankBytes + CHUNK_BYTES : 0
        yield { position, isReadable: bytes !== null, isBlank }
      }
    }
  }

  /** Reads a row that `allRows` has yielded. Returns null if it has become unreadable. */
  rowAt(position: number): Row | null {
    const [number, node] = [Math.floor(position / this.pageBytes), position % this.pageBytes]
    if (this.#cached?.number !== number) this.#cached = this.#page(number, { damaged: null }, true)
    return this.#cached?.nodes.includes(node) === true ? this.#rowOf(this.#cached, node) : null
  }

  #read(position: number, length: number): Buffer | null {
    this.readBytes += length
    return read(this.#descriptor, position, length, () => this.#failedReads.set(position, length))
  }

  #newWalk(): Walk {
    return { seen: new Uint8Array(Math.min(this.#pages, Number(this.#meta?.lastPage ?? 0) + 1)), damaged: null }
  }

  #tables(walk: Walk): ReadonlyMap<string, Buffer> {
    const tables = new Map<string, Buffer>()
    const catalog = this.#meta?.catalog
    if (catalog !== undefined && catalog.readUInt16LE(4) !== 0) walk.damaged ??= 0
    for (const page of catalog === undefined ? [] : this.#leaves(catalog, walk)) {
      for (const node of page.nodes) {
        const tree = this.#valueOf(page, node)
        if (tree?.length !== TREE_BYTES || flagsOf(page.bytes, node) !== TABLE_VALUE) walk.damaged ??= page.number
        if (tree?.length === TREE_BYTES) tables.set(keyOf(page.bytes, node).toString().replace(/\0$/, ''), tree)
      }
    }
    return tables
  }

  /** Yields the leaves of a tree. `isBytewise` is false for the free list, whose keys are little-endian numbers. */
  *#leaves(tree: Buffer, walk: Walk, isBytewise = true): Generator<Page> {
    const isEmpty = tree.readBigUInt64LE(40) === NO_PAGE
    const stack = isEmpty ? [] : [{ number: numberAt(tree, 40), depth: 1, low: null as Buffer | null }]
    let rows = 0
    let last: Buffer | null = null
    for (let next = stack.pop(); next !== undefined; next = stack.pop()) {
      const { number, depth, low } = next
      const page = depth <= DEPTH_MAX && this.#claim(number, 1, walk) ? this.#page(number, walk) : null
      if (page === null || page.isLeaf !== (depth === tree.readUInt16LE(6))) walk.damaged ??= number
      if (page === null) continue
      const { bytes, nodes } = page
      if (!page.isLeaf) {
        if (isBytewise && nodes.length < 2) walk.damaged ??= number
        for (const node of nodes.toReversed()) {
          stack.push({
            number: bytes.readUIntLE(node, 6),
            depth: depth + 1,
            low: node === nodes[0] ? low : keyOf(bytes, node),
          })
        }
        continue
      }
      const isSeparated =
        low === null || ((last?.compare(low) ?? -1) < 0 && low.compare(keyOf(bytes, nodes[0] ?? 0)) <= 0)
      if (isBytewise && !(isSeparated && isSorted(page))) walk.damaged ??= number
      last = keyOf(bytes, nodes.at(-1) ?? 0)
      rows += nodes.length
      yield page
    }
    const isPlausible =
      PAGE_COUNTS.every((at) => tree.readBigUInt64LE(at) <= this.#pages) && isEmpty === (tree.readUInt16LE(6) === 0)
    if (!isPlausible || rows !== numberAt(tree, 32)) walk.damaged ??= isEmpty ? 0 : numberAt(tree, 40)
  }

  /** Marks pages as used. Returns false if they do not exist, or are used elsewhere. */
  #claim(first: number, count: number, { seen }: Walk): boolean {
    const end = first + count
    if (first < META_PAGES || end > this.#pages || end - 1 > (this.#meta?.lastPage ?? 0)) return false
    if (seen.subarray(first, end).includes(1)) return false
    seen.fill(1, first, end)
    return true
  }

  #hasHeader(bytes: Buffer, number: number, flags: number): boolean {
    const isCommitted = bytes.readBigUInt64LE(8) <= (this.#meta?.commit ?? 0n)
    return numberAt(bytes, 0) === number && isCommitted && bytes.readUInt16LE(FLAGS_OFFSET) === flags
  }

  #claimOverflow({ number, bytes }: Page, node: number, walk: Walk): void {
    const at = keyEnd(bytes, node)
    const [first, count] = flagsOf(bytes, node) === BIG_VALUE ? [numberAt(bytes, at), numberAt(bytes, at + 16)] : [0, 0]
    const fits = HEADER_BYTES + bytes.readUInt32LE(node) <= count * this.pageBytes && this.#claim(first, count, walk)
    const header = fits ? this.#read(first * this.pageBytes, HEADER_BYTES) : null
    if (header === null) walk.damaged ??= first + count > this.#pages ? first + count - 1 : number
    else if (!this.#hasHeader(header, first, OVERFLOW) || header.readUInt32LE(20) !== count) walk.damaged ??= first
  }

  /** Parses a page as far as possible, and records any flaw in `walk`. Returns null if the page has no usable node. */
  #page(number: number, walk: Pick<Walk, 'damaged'>, mustBeLeaf = false): Page | null {
    const bytes = this.#read(number * this.pageBytes, this.pageBytes)
    if (bytes === null) return null
    const isLeaf = bytes.readUInt16LE(FLAGS_OFFSET) !== BRANCH
    if (mustBeLeaf && !isLeaf) return null
    const [lower, upper] = [HEADER_BYTES + bytes.readUInt16LE(20), HEADER_BYTES + bytes.readUInt16LE(22)]
    const nodes: number[] = []
    let used = 0
    for (let at = HEADER_BYTES; at < Math.min(lower, bytes.length); at += 2) {
      const node = HEADER_BYTES + bytes.readUInt16LE(at)
      if (node + NODE_BYTES > bytes.length) continue
      const valueBytes = flagsOf(bytes, node) === BIG_VALUE ? REFERENCE_BYTES : bytes.readUInt32LE(node)
      const size = keyEnd(bytes, node) - node + (isLeaf ? valueBytes : 0)
      if (node + size > bytes.length) continue
      nodes.push(node)
      if (node >= upper) used += size + (size % 2)
    }
    const isPacked = lower === HEADER_BYTES + 2 * nodes.length && lower <= upper && upper + used === bytes.length
    if (!isPacked || !this.#hasHeader(bytes, number, isLeaf ? LEAF : BRANCH)) walk.damaged ??= number
    return nodes.length === 0 ? null : { number, bytes, isLeaf, nodes }
  }

  *#rowsOf(page: Page): Generator<PlacedRow> {
    for (const node of page.nodes) {
      const row = this.#rowOf(page, node)
      if (row !== null) yield row
    }
  }

  #rowOf(page: Page, node: number): PlacedRow | null {
    const [key, value] = [unpaddedKey(keyOf(page.bytes, node)), this.#valueOf(page, node)]
    return value && { key, value: unmarked(key, value), position: page.number * this.pageBytes + node }
  }

  #valueOf({ bytes }: Page, node: number): Buffer | null {
    const [at, size] = [keyEnd(bytes, node), bytes.readUInt32LE(node)]
    if (flagsOf(bytes, node) !== BIG_VALUE) return bytes.subarray(at, at + size)
    const start = numberAt(bytes, at) * this.pageBytes + HEADER_BYTES
    const fits = size < numberAt(bytes, at + 16) * this.pageBytes && start + size <= this.#pages * this.pageBytes
    return start > 0 && fits ? this.#read(start, size) : null
  }
}

function isSorted({ bytes, nodes }: Page): boolean {
  return nodes.every((node, index) => {
    const before = nodes[index - 1]
    if (before === undefined) return true
    return bytes.compare(bytes, node + NODE_BYTES, keyEnd(bytes, node), before + NODE_BYTES, keyEnd(bytes, before)) < 0
  })
}

/** Consecutive free pages. */
interface Run {
  readonly first: number
  readonly count: number
}

/**
 * Adds the pages in a record of the free list to `runs`, and returns whether the record is well-formed. The record is a
 * count, followed by that many numbers. A negative number is the length of a run of pages that starts at the next
 * number, and 0 is padding.
 */
function addRuns(runs: Run[], record: Buffer | null): boolean {
  if (record === null || record.length < 8) return false
  const end = 8 + 8 * numberAt(record, 0)
  if (end < 8 || end > record.length) return false
  for (let at = 8; at < end; at += 8) {
    const number = numberAt(record, at)
    if (number < 0) at += 8
    if (at >= end) return false
    if (number !== 0) runs.push({ first: numberAt(record, at), count: Math.max(1, -number) })
  }
  return true
}
