/** A growable, reusable output buffer. */
export class Output {
  bytes = Buffer.allocUnsafeSlow(INITIAL_BYTES)
  #words = new DataView(this.bytes.buffer)
  /** The number of bytes written. */
  length = 0

  /** Makes room for `count` more bytes, and returns the buffer, which may be a new one. */
  reserve(count: number): Buffer {
    if (this.length + count > this.bytes.length) this.#replace(2 * this.length + count)
    return this.bytes
  }

  byte(byte: number): void {
    this.reserve(1)[this.length++] = byte
  }

  append(source: Uint8Array): void {
    this.reserve(source.length).set(source, this.length)
    this.length += source.length
  }

  /** Copies the bytes in the range [`start`, `end`) to offset `to`. That offset must be outside the range. */
  move(start: number, end: number, to: number): void {
    if (end - start > LOOP_BYTES_MAX) {
      this.bytes.copyWithin(to, start, end)
      return
    }
    const { bytes } = this
    const words = this.#words
    let at = start
    for (; at + 4 <= end; at += 4) words.setInt32(at - start + to, words.getInt32(at, true), true)
    for (; at < end; at++) bytes[at - start + to] = bytes[at] ?? 0
  }

  /**
   * Returns a copy of the contents. Like `Buffer.from`, this method allocates small buffers from Node's shared pool.
   */
  copy(): Buffer {
    const { bytes, length } = this
    const copy = Buffer.allocUnsafe(length)
    if (length > LOOP_BYTES_MAX) bytes.copy(copy, 0, 0, length)
    else for (let at = 0; at < length; at++) copy[at] = bytes[at] ?? 0
    return copy
  }

  /** Discards the contents. An unusually large buffer is freed. */
  clear(): void {
    this.length = 0
    if (this.bytes.length > RETAINED_BYTES_MAX) this.#replace(INITIAL_BYTES)
  }

  #replace(size: number): void {
    const bytes = Buffer.allocUnsafeSlow(size)
    this.bytes.copy(bytes, 0, 0, this.length)
    this.bytes = bytes
    this.#words = new DataView(bytes.buffer)
  }
}

const INITIAL_BYTES = 16 * 1024
const RETAINED_BYTES_MAX = 1024 * 1024
/** Up to this many bytes, copying with a JavaScript loop is faster than calling native code. */
const LOOP_BYTES_MAX = 64
