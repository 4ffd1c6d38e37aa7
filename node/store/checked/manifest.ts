import { LIMITS } from '../../shared/limits.ts'
import { forEachTable, latin1Of, type Pausable, pauseCounter, type Row, TABLES, type Table } from '../tables.ts'
import {
  forEachChecksum,
  type Item,
  itemsOf,
  Seeker,
  seek,
  setChecksum,
  split,
  unpooled,
  withItem,
  withoutItem,
} from './block.ts'
import { type FileChange, type FileRow, sealedRow, verifyChecksum } from './checksum.ts'

/**
 * A block is split when it exceeds this size, at which two blocks fit into a page. Lookups search a block linearly, and
 * every insertion moves part of it. But smaller blocks take more memory, and prolong garbage collections.
 */
const BLOCK_BYTES_MAX = 1_900
const NOTHING = Buffer.alloc(0)

/** The key of `Manifest.summary` in the table `state`, which shares no page with the blocks or the entries. */
export const SUMMARY_KEY = Buffer.from('manifest')

interface Block {
  readonly table: Table
  /** The lowest key that belongs in the block, with one character per byte. It is empty in a table's first block. */
  readonly low: string
  /** The number of snapshots before the block was created. A block may change in place until the next snapshot. */
  readonly generation: number
  items: Buffer
}

/** The keys and checksums of one table, as blocks in key order. */
export type Listing = readonly Block[]

/** Whether the block exists, and its lowest key is at most `key`. */
function beginsBy(listing: Listing, index: number, key: Uint8Array): boolean {
  if (index >= listing.length) return false
  const { low } = listing[index] as Block
  const end = Math.min(low.length, key.length)
  let at = 0
  while (at < end && low.charCodeAt(at) === key[at]) at += 1
  return at < end ? low.charCodeAt(at) < (key[at] as number) : low.length <= key.length
}

/** Finds the key's block. The block at index `guess` is tried first. */
export function blockIndexOf(listing: Listing, key: Uint8Array, guess = listing.length - 1): number {
  if (beginsBy(listing, guess, key) && !beginsBy(listing, guess + 1, key)) return guess
  const text = latin1Of(key)
  // `partitionPoint` has so many callers that V8 does not inline its callback.
  let index = 0
  for (let step = 1 << (31 - Math.clz32(listing.length)); step > 0; step >>= 1)
    if (index + step < listing.length && (listing[index + step] as Block).low <= text) index += step
  return index
}

/** The checksum of the key's row, or undefined if there is no such row. */
export function checksumIn(listing: Listing, key: Uint8Array): number | undefined {
  return seek(listing[blockIndexOf(listing, key)]?.items ?? NOTHING, key).checksum
}

/** Yields the items from `from` (inclusive) to `to` (exclusive). An empty bound is ignored. */
export function* itemsIn(listing: Listing, from: Uint8Array, to: Uint8Array, isReverse = false): Generator<Item> {
  const first = blockIndexOf(listing, from)
  const last = to.length === 0 ? listing.length - 1 : blockIndexOf(listing, to)
  for (let step = 0; step <= last - first; step += 1) {
    const index = isReverse ? last - step : first + step
    const whole = listing[index]?.items ?? NOTHING
    const items = itemsOf(index === last && to.length > 0 ? whole.subarray(0, seek(whole, to).at) : whole, from)
    yield* isReverse ? [...items].reverse() : items
  }
}

/**
 * Lists the key and checksum of every row. A row's own checksum cannot show that the row is missing or out of date, but
 * the manifest can. The manifest is held in memory, and its changes are committed together with the rows.
 */
export class Manifest {
  readonly #blocks = { ...forEachTable((table): Block[] => [{ table, low: '', generation: 0, items: NOTHING }]) }
  readonly counts = { ...forEachTable(() => 0) }
  /** The tables whose array of blocks must be copied before it changes, because a snapshot uses it. */
  #shared = new Set<Table>()
  /** The blocks that have changed since `takeChanges`. A later element replaces an earlier one with the same `low`. */
  readonly #changed = new Set<Block>()
  /** The block of the previous `get` or `set`, and its index. The next key is often in the same block. */
  #lastBlock: Block | undefined
  #lastIndex = 0
  /** Stays valid across `set`, which changes nothing before the place that it has just found, unless it splits the block. */
  readonly #seeker = new Seeker()
  #sum = 0
  #generation = 0

  /** Loads a manifest from the rows of the table `manifest`. Skips damaged rows, so check `summary` afterwards. */
  static *load(stored: Iterable<Row>): Pausable<Manifest> {
    const manifest = new Manifest()
    const isPauseDue = pauseCounter()
    for (const { key, value } of stored) {
      if (isPauseDue(value)) yield
      const bytes = verifyChecksum('manifest', key, value)
      const table = TABLES[key[0] ?? -1]
      if (bytes === null || table === undefined) continue
      const block = { table, low: latin1Of(key.subarray(1)), generation: 0, items: unpooled(bytes) }
      if (block.low === '') manifest.#blocks[table][0] = block
      else manifest.#blocks[table].push(block)
      forEachChecksum(block.items, (checksum) => manifest.#count(table, checksum, 1))
    }
    for (const table of TABLES) manifest.#blocks[table].sort((a, b) => (a.low < b.low ? -1 : 1))
    return manifest
  }

  /** The number of rows in each table, and the sum of all checksums. It reveals a missing or outdated block. */
  get summary(): string {
    return summaryOf(this.counts, this.#sum)
  }

  /** The current listing of a table. It is valid until the next call to `set`. */
  of(table: Table): Listing {
    return this.#blocks[table]
  }

  snapshot(): Readonly<Record<Table, Listing>> {
    this.#shared = new Set(TABLES)
    this.#generation += 1
    return { ...this.#blocks }
  }

  /** The checksum of the key's row, or undefined if there is no such row. */
  get(table: Table, key: Uint8Array): number | undefined {
    return this.#seeker.seek(this.#moveTo(table, key).items, key).checksum
  }

  /** Returns the key's block, and prepares `#seeker` for it. */
  #moveTo(table: Table, key: Uint8Array): Block {
    const blocks = this.#blocks[table]
    this.#lastIndex = blockIndexOf(blocks, key, this.#lastIndex)
    const block = blocks[this.#lastIndex] as Block
    if (block !== this.#lastBlock) this.#seeker.reset()
    this.#lastBlock = block
    return block
  }

  /** Records a row's checksum, or its deletion if `checksum` is undefined. */
  set(table: Table, key: Uint8Array, checksum: number | undefined): void {
    if (this.#shared.delete(table)) this.#blocks[table] = [...this.#blocks[table]]
    const blocks = this.#blocks[table]
    const old = this.#moveTo(table, key)
    const index = this.#lastIndex
    const place = this.#seeker.seek(old.items, key)
    if (place.checksum === checksum) return
    if (place.checksum !== undefined) this.#count(table, place.checksum, -1)
    if (checksum !== undefined) this.#count(table, checksum, 1)
    const generation = this.#generation
    const block = old.generation === generation ? old : { table, low: old.low, generation, items: unpooled(old.items) }
    blocks[index] = block
    this.#changed.add(block)
    if (place.checksum !== undefined && checksum !== undefined) return setChecksum(block.items, place, checksum)
    // Keys that arrive in order, as in a snapshot or a restore, leave full blocks behind.
    const isAppended = index === blocks.length - 1 && place.at === block.items.length
    block.items =
      checksum === undefined ? withoutItem(block.items, place, key) : withItem(block.items, place, key, checksum)
    if (block.items.length === 0 && index > 0) blocks.splice(index, 1)
    const halves = block.items.length > BLOCK_BYTES_MAX ? split(block.items, isAppended ? place.at : undefined) : null
    if (halves === null || halves.separator.length >= LIMITS.rowKeyBytesMax) return
    this.#seeker.reset()
    block.items = halves.first
    const second = { table, low: latin1Of(halves.separator), generation, items: halves.second }
    blocks.splice(index + 1, 0, second)
    this.#changed.add(second)
  }

  #count(table: Table, checksum: number, sign: 1 | -1): void {
    this.counts[table] += sign
    this.#sum = (this.#sum + sign * checksum) >>> 0
  }

  /** Returns the changes that bring the stored manifest up to date since the previous call. */
  takeChanges(): readonly FileChange[] {
    const changes: FileChange[] = [this.summaryRow]
    for (const block of this.#changed) {
      const row = rowOfBlock(block)
      changes.push(block.items.length === 0 ? { ...row, value: null } : row)
    }
    this.#changed.clear()
    return changes
  }

  get summaryRow(): FileRow {
    return sealedRow('state', SUMMARY_KEY, Buffer.from(this.summary))
  }

  /** Yields the rows that store the whole manifest. */
  *rows(): Generator<FileRow> {
    yield this.summaryRow
    for (const table of TABLES)
      for (const block of this.#blocks[table]) if (block.items.length > 0) yield rowOfBlock(block)
  }
}

export function summaryOf(counts: Readonly<Record<Table, number>>, sum: number): string {
  return [...TABLES.map((table) => counts[table]), sum].join(' ')
}

/** The row that stores a block. Empty blocks are not stored. */
export function rowOfBlock({ table, low, items }: Block): FileRow {
  return sealedRow('manifest', Buffer.from(String.fromCharCode(TABLES.indexOf(table)) + low, 'latin1'), items)
}
