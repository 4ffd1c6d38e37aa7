import { assert, violated } from '../../core/assert.ts'
import { compareBytes } from '../bytes.ts'
import { NumberColumn } from '../number-column.ts'

// A slot contains a header with these fields, then the block's lower bound, and then its items.
const ID_AT = 0
const ITEMS_LENGTH_AT = 4
const LOW_LENGTH_AT = 8
const HEADER_BYTES = 10

const CHUNK_BITS = 7
const CHUNK_SLOTS = 2 ** CHUNK_BITS
/** The address of a removed block. Its last slot may still contain its header. */
const REMOVED = -1

/** All slots of one size. The first `count` of them are in use. */
interface Shelf {
  readonly chunks: number[]
  count: number
}

/**
 * Stores the blocks of one or more `ByteMap`s outside the JavaScript heap, where millions of them do not prolong garbage collections.
 *
 * Blocks of similar size share a shelf. When a block leaves, the shelf's last block takes its slot, so memory never
 * fragments. **Any change can therefore move any block**: an id stays valid, but a view of a block's bytes does not.
 */
export class Arena {
  /** The size of all chunks. */
  bytes = 0
  readonly #shelves = new Map<number, Shelf>()
  readonly #chunks: (Buffer | undefined)[] = []
  readonly #unusedChunks: number[] = []
  /** For each id, the number of its chunk, followed by `CHUNK_BITS` bits for the slot. */
  readonly #addresses = new NumberColumn()
  readonly #unusedIds: number[] = []
  #ids = 0

  /** Copies a block into the arena, and returns its id. Moves no other block. */
  add(low: Uint8Array, items: Uint8Array): number {
    const id = this.#unusedIds.pop() ?? this.#ids++
    this.#allocate(id, HEADER_BYTES + low.length + items.length)
    const chunk = this.#chunkOf(id)
    const at = this.#offsetOf(id, chunk)
    chunk.writeUInt32LE(id, at + ID_AT)
    chunk.writeUInt32LE(items.length, at + ITEMS_LENGTH_AT)
    chunk.writeUInt16LE(low.length, at + LOW_LENGTH_AT)
    chunk.set(low, at + HEADER_BYTES)
    chunk.set(items, at + HEADER_BYTES + low.length)
    return id
  }

  /** A view of the lowest key that belongs in the block. */
  low(id: number): Buffer {
    const chunk = this.#chunkOf(id)
    const at = this.#offsetOf(id, chunk)
    return chunk.subarray(at + HEADER_BYTES, itemsAt(chunk, at))
  }

  /** Compares `low(id)` with a key. */
  compareLow(id: number, key: Uint8Array): number {
    const chunk = this.#chunkOf(id)
    const at = this.#offsetOf(id, chunk)
    return compareBytes(chunk, at + HEADER_BYTES, itemsAt(chunk, at), key, 0, key.length)
  }

  /** A view of the block's items. */
  items(id: number): Buffer {
    const chunk = this.#chunkOf(id)
    const at = this.#offsetOf(id, chunk)
    const start = itemsAt(chunk, at)
    return chunk.subarray(start, start + chunk.readUInt32LE(at + ITEMS_LENGTH_AT))
  }

  /** Implements `Splice`. */
  splice(id: number, start: number, end: number, size: number): Buffer {
    const address = this.#checkedAddressOf(id)
    const chunk = this.#chunkOf(id)
    const at = this.#offsetOf(id, chunk)
    const first = itemsAt(chunk, at)
    const oldLength = chunk.readUInt32LE(at + ITEMS_LENGTH_AT)
    if (!(start >= 0 && start <= end && end <= oldLength && size >= 0))
      violated('a splice lies within its block', { id, start, end, size, length: oldLength })
    const length = oldLength - (end - start) + size
    chunk.writeUInt32LE(length, at + ITEMS_LENGTH_AT)
    if (slotBytesFor(first - at + length) === chunk.length >> CHUNK_BITS) {
      chunk.copyWithin(first + start + size, first + end, first + oldLength)
    } else {
      this.#allocate(id, first - at + length)
      const target = this.#chunkOf(id)
      const to = this.#offsetOf(id, target)
      chunk.copy(target, to, at, first + start)
      chunk.copy(target, to + (first - at) + start + size, first + end, first + oldLength)
      this.#vacate(address)
    }
    return this.items(id)
  }

  remove(id: number): void {
    this.#vacate(this.#checkedAddressOf(id))
    this.#addresses.set(id, REMOVED)
    this.#unusedIds.push(id)
  }

  /** Checks every slot, for tests. `ids` must list each block in the arena exactly once. */
  verify(ids: readonly number[]): void {
    const unowned = new Set<number>()
    let bytes = 0
    for (const [slotBytes, shelf] of this.#shelves) {
      const spare = shelf.chunks.length * CHUNK_SLOTS - shelf.count
      assert(spare >= 0 && spare < 2 * CHUNK_SLOTS, 'a shelf has at most one empty chunk', { slotBytes, spare })
      for (let slot = 0; slot < shelf.count; slot += 1) unowned.add(addressOf(shelf, slot))
      bytes += shelf.chunks.length * CHUNK_SLOTS * slotBytes
    }
    for (const id of ids) {
      const address = this.#checkedAddressOf(id)
      assert(unowned.delete(address), 'a block has a slot to itself', { id, address })
      const used = HEADER_BYTES + this.low(id).length + this.items(id).length
      const slotBytes = this.#chunkOf(id).length >> CHUNK_BITS
      assert(slotBytesFor(used) === slotBytes, 'a block is on the shelf for its size', { id, used, slotBytes })
    }
    assert(unowned.size === 0, 'every slot in use has an owner', { unowned: unowned.size })
    const lost = this.#ids - ids.length - this.#unusedIds.length
    assert(lost === 0, 'every id is either in use or reusable', { lost })
    const held = this.#chunks.reduce((sum, chunk) => sum + (chunk?.length ?? 0), 0)
    assert(held === bytes && this.bytes === bytes, 'every chunk is on a shelf', { held, bytes, counted: this.bytes })
  }

  #chunkOf(id: number): Buffer {
    const address = this.#addresses.get(id)
    return this.#chunks[address >> CHUNK_BITS] ?? violated('a block is in the arena', { id, address })
  }

  /** The address of a block that is about to be changed or moved. A wrong address would destroy another block. */
  #checkedAddressOf(id: number): number {
    const address = this.#addresses.get(id)
    const chunk = this.#chunkOf(id)
    const found = chunk.readUInt32LE(offsetIn(chunk, address) + ID_AT)
    if (found !== id) violated("a slot's header contains the id of its block", { id, address, found })
    return address
  }

  #offsetOf(id: number, chunk: Buffer): number {
    return offsetIn(chunk, this.#addresses.get(id))
  }

  #allocate(id: number, bytes: number): void {
    const slotBytes = slotBytesFor(bytes)
    const shelf = this.#shelves.get(slotBytes) ?? { chunks: [], count: 0 }
    if (shelf.count === shelf.chunks.length * CHUNK_SLOTS) {
      const number = this.#unusedChunks.pop() ?? this.#chunks.length
      this.#chunks[number] = Buffer.allocUnsafeSlow(slotBytes * CHUNK_SLOTS)
      this.bytes += slotBytes * CHUNK_SLOTS
      shelf.chunks.push(number)
      this.#shelves.set(slotBytes, shelf)
    }
    this.#addresses.set(id, addressOf(shelf, shelf.count++))
  }

  #vacate(address: number): void {
    const chunk = this.#chunks[address >> CHUNK_BITS] as Buffer
    const slotBytes = chunk.length >> CHUNK_BITS
    const shelf = this.#shelves.get(slotBytes) as Shelf
    const last = addressOf(shelf, --shelf.count)
    if (last !== address) {
      const source = this.#chunks[last >> CHUNK_BITS] as Buffer
      const from = offsetIn(source, last)
      const id = source.readUInt32LE(from + ID_AT)
      if (this.#addresses.get(id) !== last)
        violated("a shelf's last slot contains a current block", { id, address: this.#addresses.get(id), last })
      source.copy(chunk, offsetIn(chunk, address), from, from + slotBytes)
      this.#addresses.set(id, address)
    }
    // One empty chunk remains, so that a shelf does not allocate again for its next block.
    if (shelf.count > (shelf.chunks.length - 2) * CHUNK_SLOTS) return
    const number = shelf.chunks.pop() as number
    this.#chunks[number] = undefined
    this.bytes -= chunk.length
    this.#unusedChunks.push(number)
  }
}

/** Rounds up to a multiple of 64 bytes. The rare blocks of very long keys share fewer shelves. */
function slotBytesFor(bytes: number): number {
  const unit = bytes <= 2_048 ? 64 : 1 << (28 - Math.clz32(bytes))
  return (bytes + unit - 1) & -unit
}

function addressOf({ chunks }: Shelf, slot: number): number {
  return ((chunks[slot >> CHUNK_BITS] as number) << CHUNK_BITS) | (slot & (CHUNK_SLOTS - 1))
}

function offsetIn(chunk: Buffer, address: number): number {
  return (address & (CHUNK_SLOTS - 1)) * (chunk.length >> CHUNK_BITS)
}

function itemsAt(chunk: Buffer, slotAt: number): number {
  const at = slotAt + LOW_LENGTH_AT
  return slotAt + HEADER_BYTES + ((chunk[at] as number) | ((chunk[at + 1] as number) << 8))
}
