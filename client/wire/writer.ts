import { ValueTag } from '../../proto/gen/decree/v1/value.tags.ts'
import type { WireValue } from '../../proto/wire/wire-value.ts'
import { Output } from './output.ts'

/** Runs `write` and returns the encoded value. Small values come from Node's shared buffer pool. */
export function writeValue(write: (writer: ValueWriter) => void): WireValue {
  // Reuse the cached writer, and clear `idle` so that a nested call cannot use the same one. Calls can nest because a
  // getter on an application's object may encode another value.
  const writer = idle ?? new ValueWriter()
  idle = undefined
  try {
    write(writer)
    return writer.copy()
  } finally {
    writer.clear()
    idle = writer
  }
}

let idle: ValueWriter | undefined

/**
 * Encodes a string, which must not contain lone surrogates. The encoded size is known in advance, so this function
 * skips `ValueWriter` and writes directly to the result buffer.
 */
export function stringValue(text: string): WireValue {
  const length = Buffer.byteLength(text)
  const value = Buffer.allocUnsafe(1 + varintBytes(length) + length)
  value[0] = ValueTag.string
  const start = putVarint(value, 1, length)
  if (length > LOOP_UNITS_MAX || length > text.length) value.write(text, start)
  else for (let index = 0; index < length; index++) value[start + index] = text.charCodeAt(index)
  return value
}

/** Writes the fields of `decree.v1.Value`, producing the same bytes as the generated encoder. */
export class ValueWriter extends Output {
  /** Begins a length-delimited field. Returns the position of its contents, which `close` needs. */
  open(tag: number): number {
    this.reserve(2)[this.length] = tag
    this.length += 2
    return this.length
  }

  /**
   * Finishes a field by filling in its length prefix. `open` reserves only one byte for the prefix. If the prefix needs
   * more bytes, the contents are shifted to make room.
   */
  close(start: number): void {
    const length = this.length - start
    if (length < 0x80) this.bytes[start - 1] = length
    else this.#closeLong(start, length)
  }

  null(): void {
    this.#tagged(ValueTag.null, 1)
  }

  bool(value: boolean): void {
    this.#tagged(ValueTag.bool, value ? 1 : 0)
  }

  /** `value` must be a safe integer. */
  int(value: number): void {
    if (Math.abs(value) < 2 ** 52) this.#tagged(ValueTag.int, value < 0 ? -2 * value - 1 : 2 * value)
    else this.bigint(BigInt(value))
  }

  /** `value` must fit in 64 bits. */
  bigint(value: bigint): void {
    this.byte(ValueTag.int)
    let rest = (value << 1n) ^ (value >> 63n)
    for (; rest >= 0x80n; rest >>= 7n) this.byte(Number(rest & 0x7fn) | 0x80)
    this.byte(Number(rest))
  }

  float(value: number): void {
    this.byte(ValueTag.float)
    this.length = this.reserve(8).writeDoubleLE(value, this.length)
  }

  /** Writes a length-delimited field with these contents. */
  field(tag: number, contents: Uint8Array): void {
    this.#tagged(tag, contents.length)
    this.append(contents)
  }

  /**
   * Writes `text.slice(start, end)` as a UTF-8 string field. If the slice contains a lone surrogate, writes nothing and
   * returns false.
   */
  string(tag: number, text: string, start = 0, end = text.length): boolean {
    if (end - start > LOOP_UNITS_MAX) return this.#longString(tag, text.slice(start, end))
    const bytes = this.reserve(2 + 3 * LOOP_UNITS_MAX)
    let at = this.length + 2
    for (let index = start; index < end; index++) {
      const unit = text.charCodeAt(index)
      if (unit < 0x80) bytes[at++] = unit
      else if (unit < 0x800) {
        bytes[at++] = 0xc0 | (unit >> 6)
        bytes[at++] = 0x80 | (unit & 0x3f)
      } else if (unit < 0xd800 || unit > 0xdfff) {
        bytes[at++] = 0xe0 | (unit >> 12)
        bytes[at++] = 0x80 | ((unit >> 6) & 0x3f)
        bytes[at++] = 0x80 | (unit & 0x3f)
      } else return this.#longString(tag, text.slice(start, end))
    }
    bytes[this.length] = tag
    bytes[this.length + 1] = at - this.length - 2
    this.length = at
    return true
  }

  #longString(tag: number, text: string): boolean {
    if (!text.isWellFormed()) return false
    const length = Buffer.byteLength(text)
    this.#tagged(tag, length)
    this.reserve(length).write(text, this.length)
    this.length += length
    return true
  }

  #closeLong(start: number, length: number): void {
    const extra = varintBytes(length) - 1
    this.reserve(extra).copyWithin(start + extra, start, this.length)
    this.length = putVarint(this.bytes, start - 1, length) + length
  }

  /** Writes a tag and a varint. */
  #tagged(tag: number, value: number): void {
    const bytes = this.reserve(TAGGED_BYTES_MAX)
    bytes[this.length] = tag
    this.length = putVarint(bytes, this.length + 1, value)
  }
}

/**
 * Writes `value` as a varint at offset `from`, and returns the end offset. `value` must be a non-negative safe integer.
 */
function putVarint(bytes: Buffer, from: number, value: number): number {
  let at = from
  let rest = value
  for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) bytes[at++] = (rest & 0x7f) | 0x80
  bytes[at] = rest
  return at + 1
}

function varintBytes(length: number): number {
  return Math.ceil((32 - Math.clz32(length | 1)) / 7)
}

/** The maximum size of a one-byte tag followed by a 53-bit varint. */
const TAGGED_BYTES_MAX = 9
/**
 * Strings of up to this many UTF-16 code units are encoded in JavaScript, which is faster for short strings than
 * calling the native encoder. The limit also guarantees that the UTF-8 length fits in a one-byte varint.
 */
const LOOP_UNITS_MAX = 42
