import { partitionPoint } from '../../shared/sorted-keys.ts'
import { BlockBuilder, BlockReader, compareRows, FIRST, rowBytes, type StoredRow, storedRow } from '../format/block.ts'

/** A change rewrites one block, but smaller blocks would be more objects for the garbage collector. */
const BLOCK_BYTES_MAX = 4_096
const RESTART_ROWS = 32
const SLOT_BYTES = 8

interface Block {
  /** The lowest key that belongs in the block, with one character for each byte. */
  readonly low: string
  readonly bytes: Buffer
}

const builder = new BlockBuilder(RESTART_ROWS)
const EMPTY_BLOCK: Block = { low: '', bytes: Buffer.from(builder.finish()) }

/**
 * A sorted map from keys to slots, which keeps no object for a key. Keys are added fastest in ascending order, as a
 * checkpoint does, because a block is rewritten only when the keys leave its range.
 */
export class KeySlots {
  /** The size of the blocks and of the rows that wait for one. */
  bytes = 0
  readonly #blocks = [EMPTY_BLOCK]
  /** Ascending rows that belong in the block at `#position`. */
  #waiting: StoredRow[] = []
  #waitingBytes = 0
  #position = 0
  #latest = ''

  set(key: Buffer, slot: number): void {
    const text = key.toString('latin1')
    const end = this.#blocks[this.#position + 1]?.low
    if (text <= this.#latest || (end !== undefined && text >= end) || this.#waitingBytes > 4 * BLOCK_BYTES_MAX)
      this.#flush()
    if (this.#waiting.length === 0) this.#position = this.#positionOf(text)
    const value = Buffer.allocUnsafe(SLOT_BYTES)
    value.writeDoubleLE(slot)
    this.#waiting.push(storedRow(key, FIRST, value))
    this.#waitingBytes += key.length + SLOT_BYTES
    this.bytes += key.length + SLOT_BYTES
    this.#latest = text
  }

  /** Yields the keys from `from` on, in order. No key may be set in the meantime. */
  *rows(from: Buffer): Generator<readonly [key: string, { readonly slot: number }]> {
    this.#flush()
    const row = new BlockReader()
    for (let at = this.#positionOf(from.toString('latin1')); at < this.#blocks.length; at += 1) {
      const block = this.#blocks[at] as Block
      for (let hasRow = block !== EMPTY_BLOCK && row.open(block.bytes).seek(from); hasRow; hasRow = row.next())
        yield [row.key.toString('utf8', 0, row.keyLength), { slot: row.bytes.readDoubleLE(row.valueStart) }]
    }
  }

  #positionOf(key: string): number {
    return partitionPoint(this.#blocks, ({ low }) => low <= key) - 1
  }

  /** Merges the waiting rows into their block, and splits the result into equal parts. */
  #flush(): void {
    if (this.#waiting.length === 0) return
    const old = this.#blocks[this.#position] as Block
    const bytes = old.bytes.length + this.#waitingBytes
    const partBytes = bytes / Math.ceil(bytes / BLOCK_BYTES_MAX)
    const blocks: Block[] = []
    let { low } = old
    const finish = (): void => {
      const built = builder.finish()
      // A slice of Node's pool would keep the whole pool alive.
      blocks.push({ low, bytes: Buffer.allocUnsafeSlow(built.length).fill(built) })
      this.bytes += built.length
    }
    const add = (row: StoredRow): void => {
      if (builder.length > 0 && bytes > BLOCK_BYTES_MAX && builder.length + rowBytes(row) / 2 > partBytes) {
        finish()
        low = row.key.toString('latin1', 0, row.keyLength)
      }
      builder.add(row)
    }
    const stored = new BlockReader().open(old.bytes)
    let hasStored = stored.next()
    for (const row of this.#waiting) {
      for (; hasStored && compareRows(stored, row) <= 0; hasStored = stored.next())
        if (compareRows(stored, row) < 0) add(stored)
      add(row)
    }
    for (; hasStored; hasStored = stored.next()) add(stored)
    finish()
    this.bytes -= this.#waitingBytes + (old === EMPTY_BLOCK ? 0 : old.bytes.length)
    this.#blocks.splice(this.#position, 1, ...blocks)
    this.#waiting = []
    this.#waitingBytes = 0
  }
}
