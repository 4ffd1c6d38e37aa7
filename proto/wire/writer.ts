import { BinaryWriter } from '@bufbuild/protobuf/wire'

/** Minimum size of a writer's buffer. */
const BUFFER_BYTES = 16 * 1024
/**
 * The largest message that `finishShared` returns without copying. Beyond this size, allocating a copy costs little
 * compared with the encoding itself.
 */
const SHARED_BYTES_MAX = 2 * 1024
/**
 * ASCII strings up to this length are written with a loop, which is faster than a native call. The limit is high enough
 * to include cluster ids, which have 64 characters.
 */
const LOOP_LENGTH_MAX = 64
const VARINT_BYTES_MAX = 10

type Long = string | number | bigint

/**
 * A faster drop-in replacement for `BinaryWriter`: it produces the same bytes and rejects the same values.
 * `BinaryWriter` allocates off-heap memory for each message and a bigint for each 64-bit number. For a small message,
 * these allocations take most of the encoding time.
 *
 * The base class's buffer is private, so every method that writes to it is overridden here.
 */
export class WireWriter extends BinaryWriter {
  #buffer = Buffer.allocUnsafeSlow(BUFFER_BYTES)
  /** The ArrayBuffer underlying `#buffer`, used to return messages as plain Uint8Arrays instead of Buffers. */
  #memory = this.#buffer.buffer
  /** The start of the current message. Earlier bytes were returned to callers as views, and must not be overwritten. */
  #start = 0
  #at = 0
  /** The position of each unfinished nested message's length prefix, relative to `#start`. */
  readonly #forks: number[] = []
  /** A fallback writer that validates and encodes the uncommon values for which this class has no fast path. */
  readonly #fallback = new BinaryWriter()

  /** Returns a copy of the encoded message, and resets the writer for the next message. */
  override finish(): Uint8Array<ArrayBuffer> {
    const message = this.#message().slice()
    this.discard()
    return message
  }

  /**
   * Like `finish`, but returns a small message as a view of the shared buffer instead of a copy. Holding the view keeps
   * the whole buffer in memory.
   */
  finishShared(): Uint8Array {
    if (this.#at - this.#start > SHARED_BYTES_MAX) return this.finish()
    const message = this.#message()
    this.#start = this.#at
    return message
  }

  /** Discards everything written since the last finished message. */
  discard(): void {
    this.#at = this.#start
    this.#forks.length = 0
  }

  override fork(): this {
    this.#reserve(1)
    this.#forks.push(this.#at++ - this.#start)
    return this
  }

  override join(): this {
    const fork = this.#forks.pop()
    if (fork === undefined) throw new Error('a nested message was closed without being opened')
    const length = this.#at - this.#start - fork - 1
    if (length < 0x80) {
      this.#buffer[this.#start + fork] = length
      return this
    }
    this.#reserve(2 * VARINT_BYTES_MAX)
    const at = this.#start + fork
    this.#buffer.copyWithin(at + varintBytes(length), at + 1, this.#at)
    this.#at = this.#writeVarintAt(length, at) + length
    return this
  }

  override raw(bytes: Uint8Array): this {
    this.#reserve(bytes.length)
    this.#buffer.set(bytes, this.#at)
    this.#at += bytes.length
    return this
  }

  override uint32(value: number): this {
    return value >>> 0 === value ? this.#varint(value) : this.#copy(this.#fallback.uint32(value))
  }

  override uint64(value: Long): this {
    return isCount(value) ? this.#varint(value) : this.#copy(this.#fallback.uint64(value))
  }

  override sint64(value: Long): this {
    const number = Number(value)
    if (typeof value !== 'bigint' || Math.abs(number) >= 2 ** 52) return this.#copy(this.#fallback.sint64(value))
    return this.#varint(number < 0 ? -2 * number - 1 : 2 * number)
  }

  override bool(value: boolean): this {
    return this.#varint(value ? 1 : 0)
  }

  override double(value: number): this {
    this.#reserve(8)
    this.#at = this.#buffer.writeDoubleLE(value, this.#at)
    return this
  }

  override string(value: string): this {
    if (value.length <= LOOP_LENGTH_MAX && this.#tryWriteAscii(value)) return this
    const bytes = Buffer.byteLength(value)
    this.#varint(bytes).#reserve(bytes)
    this.#at += this.#buffer.write(value, this.#at, bytes)
    return this
  }

  override int32(value: number): this {
    return this.#copy(this.#fallback.int32(value))
  }

  override int64(value: Long): this {
    return isCount(value) ? this.#varint(value) : this.#copy(this.#fallback.int64(value))
  }

  override float(value: number): this {
    return this.#copy(this.#fallback.float(value))
  }

  override fixed32(value: number): this {
    return this.#copy(this.#fallback.fixed32(value))
  }

  override sfixed32(value: number): this {
    return this.#copy(this.#fallback.sfixed32(value))
  }

  override fixed64(value: Long): this {
    return this.#copy(this.#fallback.fixed64(value))
  }

  override sfixed64(value: Long): this {
    return this.#copy(this.#fallback.sfixed64(value))
  }

  #copy(plain: BinaryWriter): this {
    return this.raw(plain.finish())
  }

  #message(): Uint8Array<ArrayBuffer> {
    return new Uint8Array(this.#memory, this.#start, this.#at - this.#start)
  }

  #tryWriteAscii(value: string): boolean {
    const { length } = value
    this.#reserve(1 + length)
    const buffer = this.#buffer
    let at = this.#at
    buffer[at++] = length
    for (let index = 0; index < length; index++) {
      const code = value.charCodeAt(index)
      if (code >= 0x80) return false
      buffer[at++] = code
    }
    this.#at = at
    return true
  }

  #varint(value: number): this {
    this.#reserve(VARINT_BYTES_MAX)
    if (value < 0x80) this.#buffer[this.#at++] = value
    else this.#at = this.#writeVarintAt(value, this.#at)
    return this
  }

  /** Writes a varint at offset `from`, and returns the offset just past it. */
  #writeVarintAt(value: number, from: number): number {
    const buffer = this.#buffer
    let at = from
    let rest = value
    for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) buffer[at++] = (rest & 0x7f) | 0x80
    buffer[at] = rest
    return at + 1
  }

  #reserve(bytes: number): void {
    if (this.#at + bytes > this.#buffer.length) this.#grow(bytes)
  }

  /** Moves the current message to a new buffer with space for `bytes` more bytes. */
  #grow(bytes: number): void {
    const message = this.#message()
    this.#buffer = Buffer.allocUnsafeSlow(Math.max(BUFFER_BYTES, 2 * (message.length + bytes)))
    this.#memory = this.#buffer.buffer
    this.#buffer.set(message)
    this.#start = 0
    this.#at = message.length
  }
}

function isCount(value: Long): value is number {
  return typeof value === 'number' && value >= 0 && Number.isSafeInteger(value)
}

function varintBytes(value: number): number {
  return Math.ceil((32 - Math.clz32(value)) / 7)
}
