import { latin1Of } from '../tables.ts'
import type { Arena } from './arena.ts'

const PAGE_BITS = 8
/** A page is split when it reaches this many blocks. 100 million keys then need about 20,000 pages. */
const PAGE_BLOCKS = 2 ** PAGE_BITS

interface Page {
  /** The lower bound of the page's first block, with one character per byte. */
  readonly low: string
  readonly generation: number
  readonly ids: Int32Array
  length: number
}

/** The position of a table's first block, which always exists and has an empty lower bound. */
export const FIRST = 0
/** The position before the first block, and after the last one. */
export const NOWHERE = -1

/**
 * The ids of one table's blocks, in key order. The ids are divided into pages, so that an insertion moves only a few,
 * and a snapshot shares all pages that have not changed.
 *
 * A **position** combines the index of a page with an index in that page. Positions ascend with the keys, and are valid
 * until the next insertion or removal.
 */
export class BlockDirectory {
  readonly #arena: Arena
  #pages: Page[]
  /** The generation in which the array `#pages` was created. */
  #generation: number

  /** If `original` is given, creates a snapshot of it. The caller must then pin the arena. */
  constructor(arena: Arena, original?: BlockDirectory) {
    this.#arena = arena
    this.#generation = arena.generation
    const nothing = new Uint8Array()
    this.#pages = original === undefined ? [this.#pageOf([arena.add(nothing, nothing)])] : original.#pages
  }

  idAt(position: number): number {
    return this.#pageAt(position).ids[indexOf(position)] as number
  }

  get last(): number {
    return this.before(this.#pages.length << PAGE_BITS)
  }

  after(position: number): number {
    if (indexOf(position) + 1 < this.#pageAt(position).length) return position + 1
    const page = (position >> PAGE_BITS) + 1
    return page < this.#pages.length ? page << PAGE_BITS : NOWHERE
  }

  before(position: number): number {
    if (position === FIRST) return NOWHERE
    return indexOf(position) > 0 ? position - 1 : position - PAGE_BLOCKS + this.#pageAt(position - 1).length - 1
  }

  /** Whether the key belongs in the block at `position`. */
  covers(position: number, key: Uint8Array): boolean {
    if (this.#arena.compareLow(this.idAt(position), key) > 0) return false
    const next = this.after(position)
    return next === NOWHERE || this.#arena.compareLow(this.idAt(next), key) > 0
  }

  /** Returns the position of the block in which the key belongs. */
  find(key: Uint8Array): number {
    const pages = this.#pages
    const text = pages.length > 1 ? latin1Of(key) : ''
    // `partitionPoint` has so many callers that V8 does not inline its callback.
    let page = 0
    for (let step = 1 << (31 - Math.clz32(pages.length)); step > 0; step >>= 1)
      if (page + step < pages.length && (pages[page + step] as Page).low <= text) page += step
    const { ids, length } = pages[page] as Page
    let index = 0
    for (let step = PAGE_BLOCKS >> 1; step > 0; step >>= 1)
      if (index + step < length && this.#arena.compareLow(ids[index + step] as number, key) <= 0) index += step
    return (page << PAGE_BITS) | index
  }

  /** Replaces a block by one with the same lower bound. */
  replace(position: number, id: number): void {
    this.#writablePageAt(position).ids[indexOf(position)] = id
  }

  insertAfter(position: number, id: number): void {
    const page = this.#writablePageAt(position)
    const { ids } = page
    const index = indexOf(position) + 1
    ids.copyWithin(index + 1, index, page.length++)
    ids[index] = id
    if (page.length < PAGE_BLOCKS) return
    page.length = PAGE_BLOCKS / 2
    this.#pages.splice((position >> PAGE_BITS) + 1, 0, this.#pageOf(ids.subarray(page.length)))
  }

  /** Removes any block but the first. Its range of keys passes to the previous block. */
  remove(position: number): void {
    const page = this.#writablePageAt(position)
    const index = indexOf(position)
    page.ids.copyWithin(index, index + 1, page.length--)
    if (page.length === 0) this.#pages.splice(position >> PAGE_BITS, 1)
    else if (index === 0) this.#pages[position >> PAGE_BITS] = this.#pageOf(page.ids.subarray(0, page.length))
  }

  #pageAt(position: number): Page {
    return this.#pages[position >> PAGE_BITS] as Page
  }

  #writablePageAt(position: number): Page {
    if (this.#arena.isPinned(this.#generation)) {
      this.#pages = [...this.#pages]
      this.#generation = this.#arena.generation
    }
    const { generation, ids, length } = this.#pageAt(position)
    if (this.#arena.isPinned(generation)) this.#pages[position >> PAGE_BITS] = this.#pageOf(ids.subarray(0, length))
    return this.#pageAt(position)
  }

  #pageOf(blocks: ArrayLike<number>): Page {
    const ids = new Int32Array(PAGE_BLOCKS)
    ids.set(blocks)
    const low = latin1Of(this.#arena.low(ids[0] as number))
    return { low, generation: this.#arena.generation, ids, length: blocks.length }
  }
}

function indexOf(position: number): number {
  return position & (PAGE_BLOCKS - 1)
}
