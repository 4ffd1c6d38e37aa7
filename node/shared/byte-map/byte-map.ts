import { assert, violated } from '../../core/assert.ts'
import { LIMITS } from '../limits.ts'
import { NumberColumn } from '../number-column.ts'
import { Arena } from './arena.ts'
import {
  BLOCK_BYTES_MAX,
  type Block,
  type Item,
  isWellFormed,
  itemsOf,
  KEY_BYTES_MAX,
  Seeker,
  seek,
  setValue,
  split,
  totalsOf,
  withItem,
  withoutItem,
} from './block.ts'
import { BlockDirectory, FIRST, NOWHERE } from './block-directory.ts'

const NOTHING = Buffer.alloc(0)

/** Lets the owner of a map keep a copy of its blocks up to date. The ids are those of the map's arena. */
export interface BlockObserver {
  changed(id: number): void
  /** Called while the block is still in the arena. */
  removing(id: number): void
}

/**
 * A sorted map from bytes to unsigned 32-bit integers, outside the JavaScript heap.
 *
 * A full block is split, and an empty one is removed. Blocks are never merged, so there is at most one per key.
 */
export class ByteMap {
  readonly #arena: Arena
  readonly #directory: BlockDirectory
  readonly #observer: BlockObserver | undefined
  /** The block of the previous `get` or `set`. The next key is often in the same block. */
  #position = FIRST
  /** Stays valid across `set`, which changes nothing before the place that it has just found, unless it splits the block. */
  readonly #seeker = new Seeker()

  /** Maps that share an arena need less memory. */
  constructor(arena = new Arena(), observer?: BlockObserver) {
    this.#arena = arena
    this.#directory = new BlockDirectory(arena)
    this.#observer = observer
  }

  get(key: Uint8Array): number | undefined {
    return this.#seeker.seek(this.#arena.items(this.blockOf(key)), key).value
  }

  /**
   * Sets the key's value, or deletes the key if `value` is undefined. Returns the previous value. Throws a RangeError if
   * the key exceeds `KEY_BYTES_MAX`, as one from a damaged file can.
   */
  set(key: Uint8Array, value: number | undefined): number | undefined {
    if (key.length > KEY_BYTES_MAX) throw new RangeError(`a key has ${key.length} bytes; the limit is ${KEY_BYTES_MAX}`)
    if (value !== undefined && value >>> 0 !== value) violated('a value is an unsigned 32-bit integer', { value })
    const id = this.blockOf(key)
    const items = this.#arena.items(id)
    const place = this.#seeker.seek(items, key)
    if (place.value === value) return value
    this.#observer?.changed(id)
    const splice = (start: number, end: number, size: number) => this.#arena.splice(id, start, end, size)
    if (value === undefined) {
      if (withoutItem(items, place, key, splice).length === 0) this.#dropBlock()
    } else if (place.value === undefined) {
      // Keys that arrive in order, as in a snapshot or a restore, leave full blocks behind.
      const isAppended = place.at === items.length && this.#position === this.#directory.last
      const grown = withItem(items, place, key, value, splice)
      if (grown.length > BLOCK_BYTES_MAX) this.#splitBlock(grown, isAppended ? place.at : undefined)
    } else setValue(items, place, value)
    return place.value
  }

  /**
   * Yields the items from `from` (inclusive) to `to` (exclusive). An empty bound is ignored. No key may be added to this
   * map or removed from it in the meantime.
   */
  *items(from: Uint8Array = NOTHING, to: Uint8Array = NOTHING, isReverse = false): Generator<Item, undefined> {
    const directory = this.#directory
    const first = directory.find(from)
    const last = to.length === 0 ? directory.last : directory.covers(first, to) ? first : directory.find(to)
    for (let at = isReverse ? last : first; at >= first && at <= last; ) {
      const whole = this.#itemsAt(at)
      const start = at === first ? seek(whole, from).at : 0
      const end = at === last && to.length > 0 ? seek(whole, to).at : whole.length
      // Copy the bytes, because a change to another map in the arena can move the block.
      const items = itemsOf(Buffer.from(whole.subarray(start, end)), from)
      yield* isReverse ? [...items].reverse() : items
      at = isReverse ? directory.before(at) : directory.after(at)
    }
  }

  /**
   * Returns a function that counts the keys below a given key. It is valid until the map changes. Pauses after each block
   * for which `isPauseDue` returns true.
   */
  *ranking(isPauseDue: (read: Uint8Array) => boolean): Generator<undefined, (key: Uint8Array) => number> {
    const ranks = new NumberColumn()
    let rank = 0
    for (let at = FIRST; at !== NOWHERE; at = this.#directory.after(at)) {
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

  /** Yields a copy of each block that is not empty. The map may change in the meantime. */
  *blocks(): Generator<Block> {
    for (let at = FIRST; at !== NOWHERE; ) {
      const low = Buffer.from(this.#arena.low(this.#directory.idAt(at)))
      const items = Buffer.from(this.#itemsAt(at))
      if (items.length > 0) yield { low, items }
      at = this.#directory.after(this.#directory.find(low))
    }
  }

  /**
   * Adds a well-formed block without notifying the observer. Returns false if the map already has one with that lower bound.
   * Blocks may arrive in any order, but none may overlap when `set` is called. See `dropOverlaps`.
   */
  load({ low, items }: Block): boolean {
    const id = this.blockOf(low)
    if (this.#arena.compareLow(id, low) !== 0) this.#insertBlock(low, items)
    else if (this.#arena.items(id).length === 0) this.#arena.splice(id, 0, 0, items.length).set(items)
    else return false
    return true
  }

  /**
   * Drops each block that reaches into the range of the next one, and passes a view of its items to `onDrop`. Pauses like
   * `ranking`.
   */
  *dropOverlaps(
    onDrop: (items: Buffer) => void,
    isPauseDue: (read: Uint8Array) => boolean,
  ): Generator<undefined, void> {
    const directory = this.#directory
    let bound: Uint8Array | undefined
    // Go backwards, because a removal invalidates only the later positions.
    for (let at = directory.last; at !== NOWHERE; ) {
      const items = this.#itemsAt(at)
      const isOverlapping = bound !== undefined && seek(items, bound).at < items.length
      const previous = directory.before(at)
      bound = Buffer.from(this.#arena.low(directory.idAt(at)))
      if (isOverlapping) {
        onDrop(items)
        this.#moveTo(at)
        this.#dropBlock()
      }
      if (isPauseDue(items)) yield
      at = previous
    }
  }

  /** Checks the directory and every block, for tests. Returns the ids of the blocks, which `Arena.verify` takes. */
  verify(): number[] {
    const ids = this.#directory.verify()
    for (const [index, id] of ids.entries()) {
      const items = this.#arena.items(id)
      const isValid = (index === 0 && items.length === 0) || isWellFormed({ low: this.#arena.low(id), items })
      assert(isValid, 'a block is well-formed', { index, id, length: items.length })
      const next = ids[index + 1]
      const end = next === undefined ? items.length : seek(items, this.#arena.low(next)).at
      assert(end === items.length, 'a block ends before the next one', { index, id, end, length: items.length })
    }
    return ids
  }

  #moveTo(position: number): void {
    this.#position = position
    this.#seeker.reset()
  }

  #itemsAt(position: number): Buffer {
    return this.#arena.items(this.#directory.idAt(position))
  }

  // The following methods act on the block at `#position`.

  #splitBlock(items: Buffer, offset: number | undefined): void {
    const halves = split(items, offset)
    if (halves === null || halves.separator.length >= LIMITS.rowKeyBytesMax) return
    this.#arena.splice(this.#directory.idAt(this.#position), halves.firstBytes, items.length, 0)
    const id = this.#insertBlock(halves.separator, halves.second)
    this.#observer?.changed(id)
  }

  #insertBlock(low: Uint8Array, items: Buffer): number {
    const id = this.#arena.add(low, items)
    this.#directory.insertAfter(this.#position, id)
    this.#moveTo(FIRST)
    return id
  }

  #dropBlock(): void {
    const id = this.#directory.idAt(this.#position)
    if (this.#position === FIRST) {
      this.#arena.splice(id, 0, this.#arena.items(id).length, 0)
      this.#observer?.changed(id)
    } else {
      this.#observer?.removing(id)
      this.#directory.remove(this.#position)
      this.#arena.remove(id)
    }
    this.#moveTo(FIRST)
  }
}
