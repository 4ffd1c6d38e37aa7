import { Fifo } from '../../shared/fifo.ts'

/** A verified block. Once `isEvicted` is set, its bytes belong to another block. */
export interface Block {
  readonly bytes: Buffer
  isEvicted: boolean
}

/** The cached blocks of one file, by offset. */
export type Blocks = Map<number, Block>

/** A larger block gets its own memory and is not cached, because it would displace too many others. */
const BLOCK_SHARE_MAX = 1 / 16

/**
 * Keeps the most recently read blocks in a ring of fixed size. Separately allocated blocks would be freed only by full
 * garbage collections, which a steady stream of misses would cause every few seconds.
 */
export class BlockCache {
  readonly #ringBytes: number
  /** Allocated on first use. */
  #ring: Buffer | undefined
  /** Counts all bytes that the ring has handed out or skipped. */
  #position = 0
  readonly #oldestFirst = new Fifo<Block & { position: number; blocks: Blocks; offset: number }>()

  constructor(bytes: number) {
    this.#ringBytes = bytes
  }

  /** Lets `fill` read a block, and adds the block to `blocks` until it is evicted. */
  load(blocks: Blocks, offset: number, length: number, fill: (bytes: Buffer) => void): Block {
    const size = this.#ringBytes
    if (length > size * BLOCK_SHARE_MAX) {
      const bytes = Buffer.allocUnsafe(length)
      fill(bytes)
      return { bytes, isEvicted: false }
    }
    const left = size - (this.#position % size)
    const position = this.#position + (left < length ? left : 0)
    this.#position = position + length
    this.#evictBefore(this.#position - size)
    this.#ring ??= Buffer.allocUnsafeSlow(size)
    const bytes = this.#ring.subarray(position % size, (position % size) + length)
    fill(bytes)
    const block = { bytes, isEvicted: false, position, blocks, offset }
    this.#oldestFirst.push(block)
    blocks.set(offset, block)
    return block
  }

  #evictBefore(position: number): void {
    const blocks = this.#oldestFirst
    for (let block = blocks.first; block !== undefined && block.position < position; block = blocks.first) {
      blocks.removeFirst()
      block.isEvicted = true
      block.blocks.delete(block.offset)
    }
  }
}
