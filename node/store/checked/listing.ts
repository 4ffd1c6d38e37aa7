import { LIMITS } from '../../shared/limits.ts'
import { NumberColumn } from '../../shared/number-column.ts'
import { type Pausable, pauseCounter } from '../tables.ts'
import { Arena } from './arena.ts'
import {
  BLOCK_BYTES_MAX,
  type Block,
  type Item,
  itemsOf,
  Seeker,
  seek,
  setChecksum,
  split,
  totalsOf,
  withItem,
  withoutItem,
} from './block.ts'
import { BlockDirectory, FIRST, NOWHERE } from './block-directory.ts'

const NOTHING = Buffer.alloc(0)

/** The keys and checksums of one table: a sorted map from bytes to 32-bit numbers, outside the JavaScript heap. */
export class Listing {
  count = 0
  /** The sum of the checksums, modulo 2³². */
  sum = 0
  readonly #arena: Arena
  readonly #directory: BlockDirectory
  /** The ids of the blocks that have changed since `takeChanges`, and the lower bounds of those that were removed. */
  readonly #changed = new Set<number>()
  readonly #removed: Uint8Array[] = []
  /** The block of the previous `get` or `set`. The next key is often in the same block. */
  #position = FIRST
  /** Stays valid across `set`, which changes nothing before the place that it has just found, unless it splits the block. */
  readonly #seeker = new Seeker()

  constructor(arena = new Arena()) {
    this.#arena = arena
    this.#directory = new BlockDirectory(arena)
  }

  /** The checksum of the key's row, or undefined if there is no such row. */
  get(key: Uint8Array): number | undefined {
    return this.#seeker.seek(this.#arena.items(this.blockOf(key)), key).checksum
  }

  /** Moves to the block in which the key belongs, and returns its id. */
  blockOf(key: Uint8Array): number {
    if (!this.#directory.covers(this.#position, key)) this.#moveTo(this.#directory.find(key))
    return this.#directory.idAt(this.#position)
  }

  /** Whether the key is greater than all keys of the block in which it belongs. */
  isBeyondBlock(key: Uint8Array): boolean {
    const items = this.#arena.items(this.blockOf(key))
    return this.#seeker.seek(items, key).at === items.length
  }

  #moveTo(position: number): void {
    this.#position = position
    this.#seeker.reset()
  }

  /**
   * Yields the items from `from` (inclusive) to `to` (exclusive). An empty bound is ignored. No key may be added to this
   * listing or removed from it in the meantime.
   */
  *items(from: Uint8Array = NOTHING, to: Uint8Array = NOTHING, isReverse = false): Generator<Item, undefined> {
    const directory = this.#directory
    const first = directory.find(from)
    const last = to.length === 0 ? directory.last : directory.covers(first, to) ? first : directory.find(to)
    for (let at = isReverse ? last : first; at >= first && at <= last; ) {
      const whole = this.#itemsAt(at)
      const start = at === first ? seek(whole, from).at : 0
      const end = at === last && to.length > 0 ? seek(whole, to).at : whole.length
      // Copy the bytes, because a change to another listing can move the block.
      const items = itemsOf(Buffer.from(whole.subarray(start, end)), from)
      yield* isReverse ? [...items].reverse() : items
      at = isReverse ? directory.before(at) : directory.after(at)
    }
  }

  /** Yields a copy of each block that is not empty. The listing may change in the meantime. */
  *blocks(): Generator<Block> {
    for (let at = FIRST; at !== NOWHERE; ) {
      const [low, items] = [Buffer.from(this.#arena.low(this.#directory.idAt(at))), Buffer.from(this.#itemsAt(at))]
      if (items.length > 0) yield { low, items }
      at = this.#directory.after(this.#directory.find(low))
    }
  }

  /** Returns a function that counts the listed keys below a given key. It is valid until the listing changes. */
  *ranking(): Pausable<(key: Uint8Array) => number> {
    const [ranks, isPauseDue] = [new NumberColumn(), pauseCounter()]
    for (let [at, rank] = [FIRST, 0]; at !== NOWHERE; at = this.#directory.after(at)) {
      const items = this.#itemsAt(at)
      ranks.set(this.#directory.idAt(at), rank)
      rank += totalsOf(items).count
      if (isPauseDue(items)) yield
    }
    return (key) => {
      const id = this.blockOf(key)
      const items = this.#arena.items(id)
      return ranks.get(id) + totalsOf(items, this.#seeker.seek(items, key).at).count
    }
  }

  /** Records a row's checksum, or its deletion if `checksum` is undefined. */
  set(key: Uint8Array, checksum: number | undefined): void {
    const arena = this.#arena
    const id = this.blockOf(key)
    let items = arena.items(id)
    const place = this.#seeker.seek(items, key)
    if (place.checksum === checksum) return
    this.count += Number(checksum !== undefined) - Number(place.checksum !== undefined)
    this.sum = (this.sum + (checksum ?? 0) - (place.checksum ?? 0)) >>> 0
    this.#changed.add(id)
    if (place.checksum !== undefined && checksum !== undefined) return setChecksum(items, place, checksum)
    // Keys that arrive in order, as in a snapshot or a restore, leave full blocks behind.
    const isAppended = place.at === items.length && this.#position === this.#directory.last
    const splice = (start: number, end: number, size: number) => arena.splice(id, start, end, size)
    items =
      checksum === undefined ? withoutItem(items, place, key, splice) : withItem(items, place, key, checksum, splice)
    if (items.length === 0) return this.#dropBlock()
    const halves = items.length > BLOCK_BYTES_MAX ? split(items, isAppended ? place.at : undefined) : null
    if (halves === null || halves.separator.length >= LIMITS.rowKeyBytesMax) return
    splice(halves.firstBytes, items.length, 0)
    this.#changed.add(this.#insertBlock(halves.separator, halves.second))
  }

  /** Adds a stored block. Blocks may arrive in any order. Of several with the same lower bound, the first one is kept. */
  load({ low, items }: Block): void {
    const id = this.blockOf(low)
    if (this.#arena.compareLow(id, low) !== 0) this.#insertBlock(low, items)
    else if (this.#arena.items(id).length === 0) this.#replaceItems(items)
    else return
    this.#addTotals(items, 1)
  }

  /** Drops each block that reaches into the range of the next one, which happens only if one of the two is outdated. */
  *dropOverlaps(): Pausable<void> {
    const isPauseDue = pauseCounter()
    for (const { low, items } of this.blocks()) {
      if (isPauseDue(items)) yield
      this.blockOf(low)
      const next = this.#directory.after(this.#position)
      if (next === NOWHERE || seek(items, this.#arena.low(this.#directory.idAt(next))).at === items.length) continue
      this.#addTotals(items, -1)
      this.#dropBlock()
    }
  }

  /** Yields the blocks that have changed since the previous call, as views. A removed block has no items. */
  *takeChanges(): Generator<Block> {
    for (const low of this.#removed.splice(0)) yield { low, items: NOTHING }
    for (const id of this.#changed) yield { low: this.#arena.low(id), items: this.#arena.items(id) }
    this.#changed.clear()
  }

  #itemsAt(position: number): Buffer {
    return this.#arena.items(this.#directory.idAt(position))
  }

  #addTotals(items: Buffer, sign: 1 | -1): void {
    const { count, sum } = totalsOf(items)
    this.count += sign * count
    this.sum = (this.sum + sign * sum) >>> 0
  }

  // The following methods act on the block at `#position`.

  #insertBlock(low: Uint8Array, items: Buffer): number {
    const id = this.#arena.add(low, items)
    this.#directory.insertAfter(this.#position, id)
    this.#moveTo(FIRST)
    return id
  }

  #replaceItems(items: Buffer): number {
    const old = this.#directory.idAt(this.#position)
    const id = this.#arena.add(this.#arena.low(old), items)
    this.#directory.replace(this.#position, id)
    this.#changed.delete(old)
    this.#arena.remove(old)
    return id
  }

  #dropBlock(): void {
    const id = this.#directory.idAt(this.#position)
    if (this.#position === FIRST) this.#changed.add(this.#replaceItems(NOTHING))
    else {
      this.#removed.push(Buffer.from(this.#arena.low(id)))
      this.#directory.remove(this.#position)
      this.#changed.delete(id)
      this.#arena.remove(id)
    }
    this.#moveTo(FIRST)
  }
}

/** The lowest key that is greater than `key`. */
export function successorOf(key: Uint8Array): Uint8Array {
  return Buffer.concat([key], key.length + 1)
}
