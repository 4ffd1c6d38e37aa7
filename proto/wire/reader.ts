import { BinaryReader } from '@bufbuild/protobuf/wire'

/**
 * Reads a protobuf message field by field. Unlike the generated decoders, it does not allocate an object for each
 * nested message, so a small malicious message cannot cause excessive work. Methods throw an Error for malformed data.
 *
 * To read a message that ends at offset `end`, loop while `reader.pos < end`, reading one tag and its field per
 * iteration. Then call `expectEnd`. Outside hot paths, the `message` method is more convenient.
 */
export class WireReader extends BinaryReader {
  /** The input bytes. */
  readonly source: Uint8Array
  /** A Buffer view of `source`, created lazily. */
  #buffer: Buffer | undefined
  #unknownFields = 0

  constructor(source: Uint8Array) {
    super(source)
    this.source = source
  }

  /** Moves to an unrelated message in the same bytes. */
  restartAt(offset: number): void {
    this.pos = offset
    this.#unknownFields = 0
  }

  /**
   * Reads the length prefix of a nested message, and returns the offset at which that message ends. `end` is the end
   * offset of the enclosing message.
   */
  partEnd(end: number): number {
    const length = this.uint32()
    const partEnd = this.pos + length
    if (partEnd > end) throw new Error('a field is longer than the message that contains it')
    return partEnd
  }

  /**
   * Skips a nested message and returns the offset of its length prefix, so that the message can be read later. `end` is
   * the end offset of the enclosing message.
   */
  skipMessage(end: number): number {
    const at = this.pos
    this.pos = this.partEnd(end)
    return at
  }

  /**
   * Skips an unknown field in a message that ends at `end`. A newer version of Decree may send a few unknown fields.
   * More than 10,000 is implausible, so we throw rather than spend more time on the input.
   */
  skipUnknownField(tag: number, end: number): void {
    this.#unknownFields += 1
    if (this.#unknownFields > UNKNOWN_FIELDS_MAX) throw new Error(`more than ${UNKNOWN_FIELDS_MAX} unknown fields`)
    if (tag >>> 3 === 0) throw new Error('a field without a number')
    switch (tag & 7) {
      case VARINT:
        this.uint32()
        break
      case FIXED_64:
        this.pos += 8
        break
      case LENGTH_DELIMITED:
        this.pos = this.partEnd(end)
        break
      case FIXED_32:
        this.pos += 4
        break
      default:
        throw new Error(`a field of the wire type ${tag & 7}, which is no longer used`)
    }
  }

  /**
   * Reads a whole message by calling `read` with each field's tag. `read` must either consume the field and return
   * true, or return false to have the field skipped.
   */
  message(end: number, read: (tag: number) => boolean): void {
    while (this.pos < end) {
      const tag = this.uint32()
      if (!read(tag)) this.skipUnknownField(tag, end)
    }
    this.expectEnd(end)
  }

  /** Checks that a message ends at its declared length. */
  expectEnd(end: number): void {
    if (this.pos !== end) throw new Error('a message is longer than its declared length')
  }

  /** Reads a uint64 that must be a safe integer. */
  count(): number {
    const { source } = this
    // Decode the varint by hand. This loop is faster than the `uint64` method, which allocates a bigint.
    for (let at = this.pos, sum = 0, weight = 1; weight <= WEIGHT_MAX; weight *= 0x80) {
      const byte = source[at++]
      if (byte === undefined) break
      sum += (byte & 0x7f) * weight
      if (byte >= 0x80) continue
      this.pos = at
      return sum
    }
    const value = Number(this.uint64())
    if (!Number.isSafeInteger(value)) throw new Error(`the number ${value} is too large`)
    return value
  }

  /** Reads a string. This override is twice as fast as the inherited method, except on short strings. */
  override string(strict?: boolean): string {
    const { source, pos } = this
    if (strict === true || (source[pos] ?? 0) <= SHORT_BYTES_MAX) return super.string(strict)
    const end = this.partEnd(source.length)
    this.#buffer ??= Buffer.from(source.buffer, source.byteOffset, source.length)
    const text = this.#buffer.toString(undefined, this.pos, end)
    this.pos = end
    return text
  }
}

const VARINT = 0
const FIXED_64 = 1
const LENGTH_DELIMITED = 2
const FIXED_32 = 5

const UNKNOWN_FIELDS_MAX = 10_000
/**
 * 128^6, the place value of a varint's seventh byte. The fast decoder stops there, because a longer varint might not
 * fit in a safe integer.
 */
const WEIGHT_MAX = 2 ** 42
const SHORT_BYTES_MAX = 12
