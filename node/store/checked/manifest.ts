import { partitionPoint } from '../../shared/sorted-keys.ts'
import { forEachTable, type Row, TABLES, type Table } from '../tables.ts'
import { compareFirst, firstKey, forEachChecksum, type Item, itemsOf, seek, split, withItem } from './block.ts'
import { type FileChange, type FileRow, sealedRow, verifyChecksum } from './checksum.ts'

/** A block is split when it exceeds this size. Lookups search a block linearly, and every change copies it. */
const BLOCK_BYTES_MAX = 640
const BLOCK_ID_BYTES = 6
const NOTHING = Buffer.alloc(0)

/** The key of `Manifest.summary` in the table `state`, which shares no page with the blocks or the entries. */
export const SUMMARY_KEY = Buffer.from('manifest')

interface Block {
  readonly table: Table
  readonly id: number
  items: Buffer
}

/** The keys and checksums of one table, as blocks in key order. */
export type Listing = readonly Block[]

function indexOf(listing: Listing, key: Uint8Array): number {
  return Math.max(0, partitionPoint(listing, ({ items }) => compareFirst(items, key) <= 0) - 1)
}

/** The checksum of the key's row, or undefined if there is no such row. */
export function checksumIn(listing: Listing, key: Uint8Array): number | undefined {
  return seek(listing[indexOf(listing, key)]?.items ?? NOTHING, key).checksum
}

/** Yields the items from `from` (inclusive) to `to` (exclusive). An empty bound is ignored. */
export function* itemsIn(listing: Listing, from: Uint8Array, to: Uint8Array, isReverse = false): Generator<Item> {
  const first = indexOf(listing, from)
  const last = to.length === 0 ? listing.length - 1 : indexOf(listing, to)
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
  readonly #blocks = { ...forEachTable((): Block[] => []) }
  readonly counts = { ...forEachTable(() => 0) }
  /** The tables whose array of blocks must be copied before it changes, because a snapshot uses it. */
  #shared = new Set<Table>()
  /** The blocks that have changed since `takeChanges`, by id. Null marks a deleted block. */
  readonly #changed = new Map<number, Block | null>()
  #sum = 0
  #nextId = 0

  /** Loads a manifest from the rows of the table `manifest`. Skips damaged rows, so check `summary` afterwards. */
  constructor(stored: Iterable<Row> = []) {
    for (const { key, value } of stored) {
      const bytes = verifyChecksum('manifest', key, value)
      const table = TABLES[bytes?.[0] ?? -1]
      if (bytes === null || table === undefined) continue
      const block = { table, id: Buffer.from(key).readUIntBE(0, BLOCK_ID_BYTES), items: unpooled(bytes.subarray(1)) }
      this.#blocks[table].push(block)
      this.#nextId = Math.max(this.#nextId, block.id + 1)
      forEachChecksum(block.items, (checksum) => this.#count(table, checksum, 1))
    }
    for (const table of TABLES) this.#blocks[table].sort((a, b) => compareFirst(a.items, firstKey(b.items)))
  }

  /** The number of rows in each table, and the sum of all checksums. It reveals a missing or outdated block. */
  get summary(): string {
    return [...TABLES.map((table) => this.counts[table]), this.#sum].join(' ')
  }

  /** The current listing of a table. It is valid until the next call to `set`. */
  of(table: Table): Listing {
    return this.#blocks[table]
  }

  snapshot(): Readonly<Record<Table, Listing>> {
    this.#shared = new Set(TABLES)
    return { ...this.#blocks }
  }

  /** Records a row's checksum, or its deletion if `checksum` is undefined. */
  set(table: Table, key: Uint8Array, checksum: number | undefined): void {
    if (this.#shared.delete(table)) this.#blocks[table] = [...this.#blocks[table]]
    const blocks = this.#blocks[table]
    const index = indexOf(blocks, key)
    const { id, items: before } = blocks[index] ?? { id: this.#nextId++, items: NOTHING }
    const place = seek(before, key)
    if (place.checksum === checksum) return
    if (place.checksum !== undefined) this.#count(table, place.checksum, -1)
    if (checksum !== undefined) this.#count(table, checksum, 1)
    const after = withItem(before, place, key, checksum)
    if (after.length === 0) {
      blocks.splice(index, 1)
      this.#changed.set(id, null)
      return
    }
    const [first = after, second] = after.length > BLOCK_BYTES_MAX ? split(after) : []
    blocks[index] = this.#track({ table, id, items: second === undefined ? first : unpooled(first) })
    if (second !== undefined) blocks.splice(index + 1, 0, this.#track({ table, id: this.#nextId++, items: second }))
  }

  #track(block: Block): Block {
    this.#changed.set(block.id, block)
    return block
  }

  #count(table: Table, checksum: number, sign: 1 | -1): void {
    this.counts[table] += sign
    this.#sum = (this.#sum + sign * checksum) >>> 0
  }

  /** Returns the changes that bring the stored manifest up to date since the previous call. */
  takeChanges(): readonly FileChange[] {
    const changes: FileChange[] = [this.summaryRow]
    for (const [id, block] of this.#changed) {
      if (block !== null) block.items = unpooled(block.items)
      changes.push(block === null ? { table: 'manifest', key: blockKey(id), value: null } : rowOfBlock(block))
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
    for (const table of TABLES) for (const block of this.#blocks[table]) yield rowOfBlock(block)
  }
}

export function rowOfBlock({ table, id, items }: Block): FileRow {
  return sealedRow('manifest', blockKey(id), Buffer.concat([Buffer.of(TABLES.indexOf(table)), items]))
}

function blockKey(id: number): Buffer {
  const key = Buffer.allocUnsafe(BLOCK_ID_BYTES)
  key.writeUIntBE(id, 0, BLOCK_ID_BYTES)
  return key
}

/** Copies bytes out of a shared allocation, which a long-lived block would otherwise keep in memory. */
function unpooled(bytes: Uint8Array): Buffer {
  const copy = Buffer.allocUnsafeSlow(bytes.length)
  copy.set(bytes)
  return copy
}
