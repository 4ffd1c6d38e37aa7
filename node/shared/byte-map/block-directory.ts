import { assert, violated } from '../../core/assert.ts'
import { latin1Of } from '../bytes.ts'
import type { Arena } from './arena.ts'

const PAGE_BITS = 8
/** A page is split when it reaches this many blocks. 100 million keys then need about 20,000 pages. */
const PAGE_BLOCKS = 2 ** PAGE_BITS

interface Page {
  /** The lower bound of the page's first block, with one character per byte. */
  readonly low: string
  /** The number of leading bytes that the lower bounds of all the page's blocks have in common. */
  readonly shared: number
  /**
   * For each block, its id and its **head**: the four bytes of its lower bound that follow the shared ones. Heads decide most
   * comparisons, each of which would otherwise cost several cache misses in the arena.
   */
  readonly pairs: Int32Array
  length: number
}

/** The position of a map's first block, which always exists and has an empty lower bound. */
export const FIRST = 0
/** The position before the first block, and after the last one. */
export const NOWHERE = -1

/**
 * The ids of one map's blocks, in key order. The ids are divided into pages, so that an insertion moves only a few.
 *
 * A **position** combines the index of a page with an index in that page. Positions ascend with the keys, and are valid
 * until the next insertion or removal.
 */
export class BlockDirectory {
  readonly #arena: Arena
  readonly #pages: Page[]

  constructor(arena: Arena) {
    this.#arena = arena
    const nothing = new Uint8Array()
    this.#pages = [this.#pageOf([arena.add(nothing, nothing)])]
  }

  idAt(position: number): number {
    return this.#pageAt(position).pairs[2 * indexOf(position)] as number
  }

  get last(): number {
    return this.#lastIn(this.#pages.length - 1)
  }

  after(position: number): number {
    if (indexOf(position) + 1 < this.#pageAt(position).length) return position + 1
    const page = (position >> PAGE_BITS) + 1
    return page < this.#pages.length ? page << PAGE_BITS : NOWHERE
  }

  before(position: number): number {
    if (position === FIRST) return NOWHERE
    return indexOf(position) > 0 ? position - 1 : this.#lastIn((position >> PAGE_BITS) - 1)
  }

  #lastIn(page: number): number {
    return (page << PAGE_BITS) + this.#pageAt(page << PAGE_BITS).length - 1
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
    return (page << PAGE_BITS) | this.#findIn(pages[page] as Page, key)
  }

  #findIn({ low, shared, pairs, length }: Page, key: Uint8Array): number {
    if (commonLength(low, key) < shared) return length - 1
    const head = headOf(key, shared)
    let index = 0
    for (let step = PAGE_BLOCKS >> 1; step > 0; step >>= 1) {
      if (index + step >= length) continue
      const at = 2 * (index + step)
      const other = pairs[at + 1] as number
      if (other === head ? this.#arena.compareLow(pairs[at] as number, key) <= 0 : other < head) index += step
    }
    return index
  }

  insertAfter(position: number, id: number): void {
    const page = this.#pageAt(position)
    const low = this.#arena.low(id)
    if (!this.covers(position, low) || this.#arena.compareLow(this.idAt(position), low) === 0)
      violated('an inserted bound lies between its neighbours', { position, id, previous: this.idAt(position) })
    const at = 2 * (indexOf(position) + 1)
    page.pairs.copyWithin(at + 2, at, 2 * page.length++)
    page.pairs[at] = id
    page.pairs[at + 1] = headOf(low, page.shared)
    if (page.length === PAGE_BLOCKS || commonLength(page.low, low) < page.shared) this.#rebuildPageAt(position)
  }

  /** Removes any block but the first. Its range of keys passes to the previous block. */
  remove(position: number): void {
    if (position === FIRST) violated('the first block is never removed', { position })
    const page = this.#pageAt(position)
    const index = indexOf(position)
    page.pairs.copyWithin(2 * index, 2 * index + 2, 2 * page.length--)
    if (index === 0) this.#rebuildPageAt(position)
  }

  /** Checks every page, for tests. Returns the ids of all blocks, in key order. */
  verify(): number[] {
    const ids: number[] = []
    let previous: string | undefined
    for (const [page, { low, shared, pairs, length }] of this.#pages.entries()) {
      assert(length > 0 && length < PAGE_BLOCKS, 'a page is neither empty nor full', { page, length })
      for (let index = 0; index < length; index += 1) {
        const id = pairs[2 * index] as number
        const bound = this.#arena.low(id)
        const text = latin1Of(bound)
        const values = { page, index, id, shared }
        assert(previous === undefined ? text === '' : previous < text, 'bounds ascend from the empty key', values)
        assert(index > 0 || text === low, 'a page has the bound of its first block', values)
        assert(commonLength(low, bound) >= shared, "a bound begins with its page's shared bytes", values)
        assert(pairs[2 * index + 1] === headOf(bound, shared), 'a head matches its bound', values)
        previous = text
        ids.push(id)
      }
    }
    return ids
  }

  /** Recomputes the fields of a page. Splits the page if it is full, and drops it if it is empty. */
  #rebuildPageAt(position: number): void {
    const { pairs, length } = this.#pages[position >> PAGE_BITS] as Page
    const ids = Array.from({ length }, (_, index) => pairs[2 * index] as number)
    const parts = [ids, length === PAGE_BLOCKS ? ids.splice(PAGE_BLOCKS / 2) : []].filter((part) => part.length > 0)
    this.#pages.splice(position >> PAGE_BITS, 1, ...parts.map((part) => this.#pageOf(part)))
  }

  #pageAt(position: number): Page {
    const page = this.#pages[position >> PAGE_BITS]
    if (page === undefined || indexOf(position) >= page.length)
      violated('a position is within its page', { position, pages: this.#pages.length, length: page?.length })
    return page
  }

  #pageOf(ids: readonly number[]): Page {
    const lows = ids.map((id) => this.#arena.low(id))
    const low = latin1Of(lows[0] as Buffer)
    const shared = commonLength(low, lows.at(-1) as Buffer)
    const pairs = new Int32Array(2 * PAGE_BLOCKS)
    for (let index = 0; index < ids.length; index += 1) {
      pairs[2 * index] = ids[index] as number
      pairs[2 * index + 1] = headOf(lows[index] as Buffer, shared)
    }
    return { low, shared, pairs, length: ids.length }
  }
}

function commonLength(low: string, key: Uint8Array): number {
  const end = Math.min(low.length, key.length)
  let length = 0
  while (length < end && low.charCodeAt(length) === key[length]) length += 1
  return length
}

/** Pads a short key with zeros, and inverts the sign bit, so that a greater key never has a smaller head. */
function headOf(key: Uint8Array, start: number): number {
  let head = 0
  for (let at = start; at < start + 4; at += 1) head = (head << 8) | (at < key.length ? (key[at] as number) : 0)
  return head ^ (1 << 31)
}

function indexOf(position: number): number {
  return position & (PAGE_BLOCKS - 1)
}
