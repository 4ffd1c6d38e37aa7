/** A growing buffer that is reused for one result after the other. */
export class Output {
  bytes = Buffer.allocUnsafeSlow(INITIAL_BYTES)
  /** The number of bytes written. */
  length = 0

  /** Makes room for `count` more bytes, and returns the buffer, which may be a new one. */
  reserve(count: number): Buffer {
    if (this.length + count > this.bytes.length) this.#grow(count)
    return this.bytes
  }

  byte(byte: number): void {
    this.reserve(1)[this.length++] = byte
  }

  /** Appends a range of `source`, which may be this buffer. */
  append(source: Uint8Array, start: number, end: number): void {
    copyBytes(source, start, end, this.reserve(end - start), this.length)
    this.length += end - start
  }

  /** Discards the contents. An unusually large buffer is freed. */
  clear(): void {
    this.length = 0
    if (this.bytes.length > KEPT_BYTES_MAX) this.bytes = Buffer.allocUnsafeSlow(INITIAL_BYTES)
  }

  #grow(count: number): void {
    const larger = Buffer.allocUnsafeSlow(2 * this.length + count)
    this.bytes.copy(larger, 0, 0, this.length)
    this.bytes = larger
  }
}

/** Copies a range of `source` to `at` in `target`. If both are the same buffer, `at` must not be inside the range. */
export function copyBytes(source: Uint8Array, start: number, end: number, target: Uint8Array, at: number): void {
  if (end - start <= LOOP_BYTES_MAX) for (let from = start, to = at; from < end; ) target[to++] = source[from++] ?? 0
  else if (source === target) target.copyWithin(at, start, end)
  else target.set(source.subarray(start, end), at)
}

const INITIAL_BYTES = 16 * 1024
const KEPT_BYTES_MAX = 1024 * 1024
/** Up to this length, a loop is faster than a call of native code. */
const LOOP_BYTES_MAX = 32
