import { NumberColumn } from '../../../shared/number-column.ts'
import { FILE_TABLES } from '../../checked/checksum.ts'
import { Manifest } from '../../checked/manifest.ts'
import { type Pausable, type Row, TABLES, type Table } from '../../tables.ts'
import { checkMetaPages, HEADER_BYTES, META_PAGES, type Meta } from './meta.ts'
import {
  BIG_VALUE,
  compareKey,
  flagsOf,
  hasHeader,
  isSorted,
  keyEnd,
  keyOf,
  numberAt,
  OVERFLOW,
  type Page,
  parsePage,
  rowBytesIn,
  TABLE_VALUE,
  type Tree,
  treeOf,
} from './page.ts'
import { CHUNK_BYTES, claim, type PageFile, type Walk } from './pages.ts'

/** The allocator returns a buffer of this size to the operating system when it is freed. */
const SLAB_BYTES_MAX = 2 ** 26

export interface Structure {
  /** Null, or a phrase that completes the sentence "The data file ...". */
  readonly fault: string | null
  /** After a fault, the pages that are neither reachable nor free, such as the children of a damaged branch. */
  readonly orphans: readonly number[]
  /** The space that the rows of the table `entries` take. Absent if the check has stopped at damage. */
  readonly entryBytes?: number
}

/** By table, a function that receives its rows in any order, and must copy what it keeps. */
type Visitors = ReadonlyMap<string, (row: Row) => void>

/**
 * Checks the header, the trees and the free list of a data file, and that the disk can read every page in use.
 *
 * The branches, which are a few percent of the file, say what each leaf must look like. The leaves are then checked in
 * one sequential pass, which is fast even if the file exceeds the memory. The `visitors` run during that pass.
 */
export function* checkStructure(file: PageFile, visitors: Visitors = new Map()): Pausable<Structure> {
  const fault = checkMetaPages(file.descriptor)
  if (fault === null && file.meta !== null) return yield* new Check(file, file.meta, visitors).run()
  const onBlock = visitors.get('manifest')
  if (onBlock !== undefined) for (const row of file.rows('manifest')) yield void onBlock(row)
  return { fault, orphans: [] }
}

/** Checks the structure, and loads the manifest's blocks in the same pass. `onRow` receives all other rows. */
export function* checkAndLoad(
  file: PageFile,
  onRow?: (table: Table, row: Row) => void,
): Pausable<Structure & { readonly blocks: Manifest }> {
  const blocks = new Manifest()
  const visitors = new Map([['manifest', (row: Row) => blocks.loadRow(row)]])
  if (onRow !== undefined) for (const table of TABLES) visitors.set(table, (row) => onRow(table, row))
  return { blocks, ...(yield* checkStructure(file, visitors)) }
}

/** The leaves of all trees are numbered in key order. Those of one tree end just before `end`. */
interface TreeLeaves {
  readonly name: string
  readonly tree: Tree
  readonly end: number
  rows: number
}

/** Consecutive free pages. */
interface Run {
  readonly first: number
  readonly count: number
}

class Check {
  readonly #file: PageFile
  readonly #meta: Meta
  readonly #visitors: Visitors
  readonly #walk: Walk
  /** The catalog, and then the tables. */
  readonly #trees: TreeLeaves[] = []
  readonly #lows: KeyList
  /** For each page that must be a leaf, its index in `#lows` plus one. */
  readonly #leaves = new NumberColumn()
  /** For the first page of each large value, the number of pages according to its leaf, and according to its header. */
  readonly #claimedPages = new NumberColumn()
  readonly #statedPages = new NumberColumn()
  /** The leaves of the current chunk that have a visitor. Their large values can far exceed the chunk. */
  readonly #unvisited: (readonly [Page, (row: Row) => void])[] = []
  readonly #unreadable: number[] = []
  #entryBytes = 0

  constructor(file: PageFile, meta: Meta, visitors: Visitors) {
    this.#file = file
    this.#meta = meta
    this.#visitors = visitors
    this.#walk = file.newWalk()
    this.#lows = new KeyList(Math.min(SLAB_BYTES_MAX, file.pageBytes + 128 * file.pages))
  }

  *run(): Pausable<Structure> {
    const file = this.#file
    const walk = this.#walk
    const tables = [...file.tables()]
    yield* this.#readBranches('', treeOf(this.#meta.catalog))
    for (const [name, tree] of tables) yield* this.#readBranches(name, tree)
    const runs = yield* this.#readFreeList()
    yield* this.#readPages()
    for (const { tree, rows } of this.#trees) this.#checkTotals(tree, rows)
    for (const number of this.#unreadable) if (walk.seen[number] === 1) walk.damaged ??= number
    yield* this.#forEachPage((number) => {
      const claimed = this.#claimedPages.get(number)
      if (claimed > 0 && claimed !== this.#statedPages.get(number)) walk.damaged ??= number
    })
    this.#checkFreeRuns(runs)
    const isListed =
      tables.length === this.#trees[0]?.rows && tables.every(([name]) => FILE_TABLES.some((table) => table === name))
    const isCatalogIntact = isListed && this.#trees.every(({ tree }) => tree.flags === 0)
    if (walk.damaged === null) {
      const fault = isCatalogIntact ? null : 'has a damaged list of tables'
      return { fault, orphans: [], entryBytes: this.#entryBytes }
    }
    const orphans: number[] = []
    // A hole in the file would add billions of orphans, but lies after the pages that the tables use.
    const orphansMax = (2 * file.usedBytes) / file.pageBytes
    yield* this.#forEachPage((number) => walk.seen[number] === 0 && orphans.length < orphansMax && orphans.push(number))
    const isMissing = walk.damaged >= file.pages && walk.damaged <= this.#meta.lastPage
    return {
      fault: isMissing ? `is truncated: page ${walk.damaged} is missing` : `is damaged at page ${walk.damaged}`,
      orphans,
    }
  }

  *#forEachPage(visit: (number: number) => void): Pausable<void> {
    for (let number = META_PAGES; number < this.#walk.seen.length; number += 1) {
      visit(number)
      if (number % 65_536 === 0) yield
    }
  }

  *#readBranches(name: string, tree: Tree): Pausable<void> {
    for (const { number, low } of this.#file.leaves(tree, this.#walk, 'unread')) {
      this.#leaves.set(number, this.#lows.push(low))
      if (this.#lows.length % 64 === 0) yield
    }
    this.#trees.push({ name, tree, end: this.#lows.length, rows: 0 })
  }

  /** Reads each chunk that contains a page in use. A leaf can name pages in a skipped chunk, hence the second round. */
  *#readPages(): Pausable<void> {
    const { pageBytes } = this.#file
    const { seen } = this.#walk
    const buffer = Buffer.allocUnsafe(CHUNK_BYTES)
    const chunkPages = CHUNK_BYTES / pageBytes
    const done = new Set<number>()
    for (let round = 0; round < 2; round += 1) {
      for (let first = 0; first < seen.length; first += chunkPages) {
        const inUse = seen.subarray(first, first + chunkPages)
        if (done.has(first) || !inUse.includes(1)) continue
        done.add(first)
        const pages = this.#file.readPages(first, inUse.length, buffer)
        for (let index = 0; index < pages.length; index += 1) this.#checkPage(first + index, pages[index] ?? null)
        for (const [page, visit] of this.#unvisited.splice(0)) {
          for (const row of this.#file.rowsIn(page)) {
            visit(row)
            if (row.value.length > pageBytes) yield
          }
        }
        yield
      }
    }
  }

  #checkPage(number: number, bytes: Buffer | null): void {
    const leaf = this.#leaves.get(number) - 1
    if (bytes === null) this.#unreadable.push(number)
    else if (leaf >= 0) {
      const page = parsePage(number, bytes, this.#meta.commit)
      if (page === null || !page.isLeaf || !this.#checkLeaf(page, leaf)) this.#walk.damaged ??= number
    } else if (hasHeader(bytes, number, OVERFLOW, this.#meta.commit))
      this.#statedPages.set(number, bytes.readUInt32LE(20))
  }

  #checkLeaf(page: Page, leaf: number): boolean {
    const { bytes, nodes } = page
    const leaves = this.#trees.find(({ end }) => leaf < end) as TreeLeaves
    leaves.rows += nodes.length
    if (leaves.name === 'entries') this.#entryBytes += rowBytesIn(page)
    if (leaves !== this.#trees[0]) this.#claimValues(page)
    else if (nodes.some((node) => flagsOf(bytes, node) !== TABLE_VALUE)) return false
    const visit = this.#visitors.get(leaves.name)
    if (visit !== undefined) this.#unvisited.push([page, visit])
    const isAbove = this.#lows.compareNode(bytes, nodes[0] as number, leaf) >= 0
    const isBelow = leaf + 1 === leaves.end || this.#lows.compareNode(bytes, nodes.at(-1) as number, leaf + 1) < 0
    return page.isIntact && isAbove && isBelow && isSorted(page)
  }

  /** Marks the overflow pages of a leaf's large values as used. */
  #claimValues({ number, bytes, nodes }: Page): void {
    const file = this.#file
    for (const node of nodes) {
      if (flagsOf(bytes, node) === 0) continue
      const at = keyEnd(bytes, node)
      const [first, count] =
        flagsOf(bytes, node) === BIG_VALUE ? [numberAt(bytes, at), numberAt(bytes, at + 16)] : [0, 0]
      const fits = HEADER_BYTES + bytes.readUInt32LE(node) <= count * file.pageBytes
      if (fits && claim(this.#walk, first, count)) this.#claimedPages.set(first, count)
      else this.#walk.damaged ??= first + count > file.pages ? first + count - 1 : number
    }
  }

  #checkTotals({ pageCounts, root, depth, rows }: Tree, rowsFound: number): void {
    const isPlausible =
      pageCounts.every((count) => count >= 0 && count <= this.#file.pages) && (root === -1) === (depth === 0)
    if (!isPlausible || rows !== rowsFound) this.#walk.damaged ??= Math.max(0, root)
  }

  *#readFreeList(): Pausable<Run[]> {
    const tree = treeOf(this.#meta.freeList)
    const runs = [] as Run[]
    let previous = 0
    let rows = 0
    for (const { page } of this.#file.leaves(tree, this.#walk, 'read')) {
      if (page === null) continue
      this.#claimValues(page)
      for (const node of page.nodes) {
        const key = keyOf(page.bytes, node)
        const commit = key.length === 8 ? numberAt(key, 0) : -1
        const isOrdered = commit > previous && commit <= this.#meta.commit
        if (!isOrdered || !addRuns(runs, this.#file.valueIn(page, node))) this.#walk.damaged ??= page.number
        previous = commit
        rows += 1
        yield
      }
    }
    this.#checkTotals(tree, rows)
    return runs
  }

  /** Checks the free pages and the number of the last page. All pages in use must have been claimed. */
  #checkFreeRuns(runs: Run[]): void {
    const walk = this.#walk
    const { lastPage, freeList } = this.#meta
    let end = META_PAGES
    let free = 0
    for (const { first, count } of runs.sort((a, b) => a.first - b.first)) {
      const isFreeOnce = first >= end && !walk.seen.subarray(first, first + count).includes(1)
      end = first + count
      free += count
      if (isFreeOnce && end - 1 <= lastPage) walk.seen.fill(1, first, end)
      else walk.damaged ??= treeOf(freeList).root
    }
    // Pages that one commit both allocates and frees are never written, so they can lie beyond the end of the file. The
    // factor allows for such pages that lmdb has failed to list.
    if (lastPage > 2 * this.#file.pages + free) walk.damaged ??= 0
  }
}

/** The lower bounds of millions of leaves, outside the JavaScript heap. */
class KeyList {
  length = 0
  readonly #slabBytes: number
  readonly #slabs: Buffer[] = []
  /** The offset of each key's two-byte length, counted from the beginning of the first slab. */
  readonly #offsets = new NumberColumn()
  #end = 0

  constructor(slabBytes: number) {
    this.#slabBytes = slabBytes
  }

  /** Returns the new length. */
  push(key: Uint8Array): number {
    if (this.#end + 2 + key.length > this.#slabs.length * this.#slabBytes) {
      this.#end = this.#slabs.length * this.#slabBytes
      this.#slabs.push(Buffer.allocUnsafeSlow(this.#slabBytes))
    }
    const slab = this.#slabs.at(-1) as Buffer
    slab.set(key, slab.writeUInt16LE(key.length, this.#end % this.#slabBytes))
    this.#offsets.set(this.length, this.#end)
    this.#end += 2 + key.length
    return ++this.length
  }

  /** Compares a node's key with the key at `index`. */
  compareNode(page: Buffer, node: number, index: number): number {
    const offset = this.#offsets.get(index)
    const number = Math.floor(offset / this.#slabBytes)
    const slab = this.#slabs[number] as Buffer
    // `| 0` keeps V8 from indexing the bytes with a floating-point number.
    const start = (offset - number * this.#slabBytes + 2) | 0
    return compareKey(page, node, slab, start, start + slab.readUInt16LE(start - 2))
  }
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
