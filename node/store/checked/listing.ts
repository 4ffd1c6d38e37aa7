import { assert } from '../../core/assert.ts'
import type { Arena } from '../../shared/byte-map/arena.ts'
import { type Block, totalsOf } from '../../shared/byte-map/block.ts'
import { ByteMap } from '../../shared/byte-map/byte-map.ts'
import { type Pausable, pauseCounter } from '../tables.ts'

const NOTHING = Buffer.alloc(0)

/** A row as the manifest lists it. */
export interface Item {
  readonly key: Uint8Array
  readonly checksum: number
}

/** The keys and checksums of one table, with their totals, and the blocks that must be written to the data file. */
export class Listing {
  count = 0
  /** The sum of the checksums, modulo 2³². */
  sum = 0
  readonly #arena: Arena
  readonly #checksums: ByteMap
  /** The ids of the blocks that have changed since `takeChanges`, and the lower bounds of those that were removed. */
  readonly #changed = new Set<number>()
  readonly #removed: Uint8Array[] = []

  constructor(arena: Arena) {
    this.#arena = arena
    this.#checksums = new ByteMap(arena, {
      changed: (id) => this.#changed.add(id),
      removing: (id) => {
        this.#changed.delete(id)
        this.#removed.push(Buffer.from(arena.low(id)))
      },
    })
  }

  /** The checksum of the key's row, or undefined if there is no such row. */
  get(key: Uint8Array): number | undefined {
    return this.#checksums.get(key)
  }

  /** Records a row's checksum, or its deletion if `checksum` is undefined. */
  set(key: Uint8Array, checksum: number | undefined): void {
    const previous = this.#checksums.set(key, checksum)
    this.count += Number(checksum !== undefined) - Number(previous !== undefined)
    this.sum = (this.sum + (checksum ?? 0) - (previous ?? 0)) >>> 0
  }

  /** See `ByteMap.items`. */
  *items(from?: Uint8Array, to?: Uint8Array, isReverse?: boolean): Generator<Item, undefined> {
    for (const { key, value } of this.#checksums.items(from, to, isReverse)) yield { key, checksum: value }
  }

  /** See `ByteMap.ranking`. */
  ranking(): Pausable<(key: Uint8Array) => number> {
    return this.#checksums.ranking(pauseCounter())
  }

  /** See `ByteMap.blockOf`. */
  blockOf(key: Uint8Array): number {
    return this.#checksums.blockOf(key)
  }

  /** See `ByteMap.isBeyondBlock`. */
  isBeyondBlock(key: Uint8Array): boolean {
    return this.#checksums.isBeyondBlock(key)
  }

  /** See `ByteMap.blocks`. */
  blocks(): Generator<Block> {
    return this.#checksums.blocks()
  }

  /** Adds a stored block. Of several with the same lower bound, the first one is kept. See `ByteMap.load`. */
  load(block: Block): void {
    if (this.#checksums.load(block)) this.#addTotals(block.items, 1)
  }

  /** Drops each block that reaches into the range of the next one, which happens only if one of the two is outdated. */
  dropOverlaps(): Pausable<void> {
    return this.#checksums.dropOverlaps((items) => this.#addTotals(items, -1), pauseCounter())
  }

  /** Yields the blocks that have changed since the previous call, as views. A removed block has no items. */
  *takeChanges(): Generator<Block> {
    for (const low of this.#removed.splice(0)) yield { low, items: NOTHING }
    for (const id of this.#changed) yield { low: this.#arena.low(id), items: this.#arena.items(id) }
    this.#changed.clear()
  }

  /** Like `ByteMap.verify`, but also checks the totals and the changed blocks. */
  verify(): number[] {
    const ids = this.#checksums.verify()
    const totals = ids.map((id) => totalsOf(this.#arena.items(id)))
    const count = totals.reduce((total, block) => total + block.count, 0)
    const sum = totals.reduce((total, block) => (total + block.sum) >>> 0, 0)
    assert(count === this.count, 'the count matches the blocks', { count, recorded: this.count })
    assert(sum === this.sum, 'the sum matches the blocks', { sum, recorded: this.sum })
    const strays = this.#changed.size - ids.filter((id) => this.#changed.has(id)).length
    assert(strays === 0, 'every changed block is in the listing', { strays })
    return ids
  }

  #addTotals(items: Buffer, sign: 1 | -1): void {
    const { count, sum } = totalsOf(items)
    this.count += sign * count
    this.sum = (this.sum + sign * sum) >>> 0
  }
}

/** The lowest key that is greater than `key`. */
export function successorOf(key: Uint8Array): Uint8Array {
  return Buffer.concat([key], key.length + 1)
}
