import { ValueListTag, ValuePairTag, ValueTag } from '../../proto/gen/decree/v1/value.tags.ts'
import type { WireValue } from '../../proto/wire/wire-value.ts'
import { DecreeError, missingKind } from '../errors.ts'

/** A value's type. Each type is stored in a different protobuf field, so the field's tag identifies the type. */
export type Kind = ValueTag

/**
 * Reads an encoded value in place, without allocating. The bytes from `start` to `end` are the current selection. The
 * methods `kind`, `item` and `pair` move the selection, and the other methods decode it.
 *
 * As protobuf requires, the reader skips unknown fields and uses the last occurrence of a duplicate field. Methods
 * throw `protocol_error` for malformed data.
 */
export class ValueReader {
  readonly bytes: Buffer
  start = 0
  end: number
  /** The byte range of the map key found by the last call to `pair()`. */
  keyStart = 0
  keyEnd = 0

  /**
   * Creates a reader with the whole value selected. An undefined `wire` is treated as an empty message, so a later call
   * to `kind()` throws.
   */
  constructor(wire: WireValue | undefined = EMPTY) {
    this.bytes = wire instanceof Buffer ? wire : Buffer.from(wire.buffer, wire.byteOffset, wire.length)
    this.end = wire.length
  }

  /**
   * Returns the type of the current value, and moves the reader to its payload. `depth` is the value's nesting depth.
   */
  kind(depth = 0): Kind {
    if (depth > DEPTH_MAX) throw malformed()
    const { start, end } = this
    const tag = start < end ? this.#field(start, end) : 0
    // Fast path: the message nearly always has just one field, which holds the contents.
    if (this.end === end && isKind(tag)) return tag
    const kind = this.#last(start, end, isKind)
    if (!isKind(kind)) throw missingKind()
    return kind
  }

  /**
   * Parses the current map entry. Stores the key's byte offsets in `keyStart` and `keyEnd`, and moves the reader to the
   * value.
   */
  pair(): void {
    const { start, end } = this
    // Fast path: an entry nearly always consists of just the key field followed by the value field.
    if (start < end && this.#field(start, end) === ValuePairTag.key && this.end < end) {
      this.keyStart = this.start
      this.keyEnd = this.end
      if (this.#field(this.end, end) === ValuePairTag.value && this.end === end) return
    }
    this.#last(start, end, isKey)
    this.keyStart = this.start
    this.keyEnd = this.end
    this.#last(start, end, isValue)
  }

  /**
   * Selects the first list item between the offsets `from` and `limit`. Returns the item's end offset, or 0 if no item
   * is found. Also works for map entries, which have the same protobuf tag as list items.
   */
  item(from: number, limit: number): number {
    for (let at = from; at < limit; at = this.end) if (this.#field(at, limit) === ValueListTag.items) return this.end
    return 0
  }

  /** Has the effect of `item` followed by `pair`, and returns the result of `item`. */
  nextPair(from: number, limit: number): number {
    const { bytes } = this
    // Fast path: an entry of less than 128 bytes has three headers of two bytes: its own, its key's and its value's.
    const length = bytes[from + 1] ?? 0
    const end = from + 2 + length
    const keyEnd = from + 4 + (bytes[from + 3] ?? 0)
    const isShort = length < 0x80 && bytes[from] === ValueListTag.items && bytes[from + 2] === ValuePairTag.key
    if (isShort && bytes[keyEnd] === ValuePairTag.value && bytes[keyEnd + 1] === end - keyEnd - 2) {
      this.keyStart = from + 4
      this.keyEnd = keyEnd
      this.#select(keyEnd + 2, end, limit)
      return end
    }
    const next = this.item(from, limit)
    if (next > 0) this.pair()
    return next
  }

  bool(): boolean {
    return this.#varint(this.start) !== 0
  }

  /** Decodes the selected int. Returns a `number` if it is a safe integer, and a `bigint` otherwise. */
  int(): number | bigint {
    if (this.end - this.start > SAFE_VARINT_BYTES) return this.#longInt()
    const zigzag = this.#varint(this.start)
    if (zigzag < 2 ** 31) return (zigzag >> 1) ^ -(zigzag & 1)
    // The sign is the lowest bit. Testing it in the first byte avoids a slow floating-point remainder.
    return ((this.bytes[this.start] ?? 0) & 1) === 0 ? zigzag / 2 : -(zigzag + 1) / 2
  }

  float(): number {
    return this.bytes.readDoubleLE(this.start)
  }

  /** Returns the selected bytes without copying them. */
  view(): Buffer {
    return this.bytes.subarray(this.start, this.end)
  }

  /**
   * Selects the last field whose tag satisfies `isWanted`, and returns that tag. If no field matches, selects an empty
   * range and returns 0.
   */
  #last(from: number, limit: number, isWanted: (tag: number) => boolean): number {
    let found: number | undefined
    for (let at = from; at < limit; at = this.end) if (isWanted(this.#field(at, limit))) found = at
    if (found !== undefined) return this.#field(found, limit)
    this.#select(0, 0, limit)
    return 0
  }

  /** Selects the contents of the field at `at`, in a message that ends at `limit`. Returns the field's tag. */
  #field(at: number, limit: number): number {
    const tag = this.bytes[at] ?? 0
    const length = this.bytes[at + 1] ?? 0
    // Most fields have a one-byte tag and a one-byte length. All other fields take the slow path.
    if ((tag & 0x87) !== LENGTH_DELIMITED || length >= 0x80) return this.#anyField(at, limit)
    this.#select(at + 2, at + 2 + length, limit)
    return tag
  }

  #anyField(at: number, limit: number): number {
    const first = this.bytes[at] ?? 0
    const tag = first < 0x80 ? first : this.#varint(at)
    const start = first < 0x80 ? at + 1 : this.#varintEnd(at)
    switch (tag & 7) {
      case VARINT:
        this.#select(start, this.#varintEnd(start), limit)
        break
      case FIXED_64:
        this.#select(start, start + 8, limit)
        break
      case LENGTH_DELIMITED: {
        const contents = this.#varintEnd(start)
        this.#select(contents, contents + this.#varint(start), limit)
        break
      }
      case FIXED_32:
        this.#select(start, start + 4, limit)
        break
      default:
        throw malformed()
    }
    return tag
  }

  #select(start: number, end: number, limit: number): void {
    if (end > limit) throw malformed()
    this.start = start
    this.end = end
  }

  /** Decodes a varint. The result is exact for varints of up to `SAFE_VARINT_BYTES` bytes. */
  #varint(from: number): number {
    let byte = this.bytes[from] ?? 0
    let sum = byte & 0x7f
    for (let at = from + 1, weight = 0x80; byte >= 0x80; at++, weight *= 0x80) {
      if (at - from === VARINT_BYTES_MAX) throw malformed()
      byte = this.bytes[at] ?? 0
      sum += (byte & 0x7f) * weight
    }
    return sum
  }

  #varintEnd(from: number): number {
    let at = from
    while ((this.bytes[at] ?? 0) >= 0x80) at++
    if (at - from >= VARINT_BYTES_MAX) throw malformed()
    return at + 1
  }

  #longInt(): number | bigint {
    let zigzag = 0n
    for (let at = this.end - 1; at >= this.start; at--) zigzag = (zigzag << 7n) | BigInt((this.bytes[at] ?? 0) & 0x7f)
    const int = (BigInt.asUintN(64, zigzag) >> 1n) ^ -(zigzag & 1n)
    return Number.isSafeInteger(Number(int)) ? Number(int) : int
  }
}

const isKey = (tag: number) => tag === ValuePairTag.key
const isValue = (tag: number) => tag === ValuePairTag.value

function isKind(tag: number): tag is Kind {
  return (
    tag === ValueTag.string ||
    tag === ValueTag.int ||
    tag === ValueTag.map ||
    tag === ValueTag.bool ||
    tag === ValueTag.float ||
    tag === ValueTag.list ||
    tag === ValueTag.null ||
    tag === ValueTag.bytes
  )
}

function malformed(): DecreeError {
  return new DecreeError('protocol_error', 'the server sent a malformed value', { outcome: 'unknown' })
}

const EMPTY = Buffer.alloc(0)

// Wire types.
const VARINT = 0
const FIXED_64 = 1
const LENGTH_DELIMITED = 2
const FIXED_32 = 5

const VARINT_BYTES_MAX = 10
/** The longest varint that always fits in a safe integer. Seven bytes encode 49 bits. */
const SAFE_VARINT_BYTES = 7
/** The nesting limit, which prevents a stack overflow. Servers send much shallower values. */
const DEPTH_MAX = 100
