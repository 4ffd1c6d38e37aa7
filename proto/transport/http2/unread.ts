import { EMPTY_BUFFER } from './frames.ts'

/**
 * A byte queue that is filled in chunks and consumed from the front. It never overwrites consumed bytes, so a reader
 * can keep a view of them.
 */
export class Unread {
  /** The unread bytes lie between `start` and `end`. */
  bytes = EMPTY_BUFFER
  start = 0
  end = 0
  /** Whether the queue allocated `bytes` itself. If not, the buffer belongs to a caller and must not be written to. */
  #ownsBuffer = false

  get length(): number {
    return this.end - this.start
  }

  /** Appends a range of `source` to the queue. If the queue is empty, the bytes are referenced instead of copied. */
  add(source: Buffer, start: number, end: number): void {
    if (this.length === 0) {
      this.bytes = source
      this.start = start
      this.end = end
      this.#ownsBuffer = false
      return
    }
    if (!this.#ownsBuffer || this.end + end - start > this.bytes.length) {
      // Allocate at least twice the queue's length. This keeps the total copying time proportional to the number of
      // bytes added, however small the chunks are.
      const larger = Buffer.allocUnsafe(this.length + Math.max(this.length, end - start))
      this.end = this.bytes.copy(larger, 0, this.start, this.end)
      this.start = 0
      this.bytes = larger
      this.#ownsBuffer = true
    }
    this.end += source.copy(this.bytes, this.end, start, end)
  }

  /** Discards `count` bytes from the front. */
  skip(count: number): void {
    this.start += count
    if (this.length === 0) this.bytes = EMPTY_BUFFER
  }
}
