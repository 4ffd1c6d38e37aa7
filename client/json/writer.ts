import { formatFloat } from '../../lang/builtins/number-text.ts'
import { escapeInvisible } from '../../lang/tools/visible.ts'
import { ValueTag } from '../../proto/gen/decree/v1/value.tags.ts'
import type { WireValue } from '../../proto/wire/wire-value.ts'
import { Output } from '../wire/output.ts'
import { ValueReader } from '../wire/reader.ts'

/** Converts encoded values to JSON text. The output is built as UTF-8, so strings can be copied without decoding. */
export class JsonWriter extends Output {
  #isSpaced = false
  /**
   * Whether the output contains anything beyond printable ASCII. If so, `format` must check it for invisible characters
   * and escape them.
   */
  #mayHaveInvisibles = false

  /**
   * Formats a value. With `isSpaced`, a space follows each comma and colon. Throws `protocol_error` if the value is
   * invalid.
   */
  format(wire: WireValue | undefined, isSpaced: boolean, escapesInvisibles = true): string {
    this.#isSpaced = isSpaced
    this.#mayHaveInvisibles = false
    try {
      this.#value(new ValueReader(wire), 0)
      const text = this.bytes.toString(this.#mayHaveInvisibles ? 'utf8' : 'latin1', 0, this.length)
      return this.#mayHaveInvisibles && escapesInvisibles ? escapeInvisible(text) : text
    } finally {
      this.clear()
    }
  }

  #value(reader: ValueReader, depth: number): number {
    const kind = reader.kind(depth)
    switch (kind) {
      case ValueTag.null:
        this.#ascii('null')
        break
      case ValueTag.bool:
        this.#ascii(reader.bool() ? 'true' : 'false')
        break
      case ValueTag.int:
        this.#int(reader.int())
        break
      case ValueTag.float:
        this.#ascii(formatFloat(reader.float()))
        break
      case ValueTag.string:
        this.#string(reader.bytes, reader.start, reader.end)
        break
      case ValueTag.bytes:
        this.#base64(reader.bytes.toString('base64', reader.start, reader.end))
        break
      case ValueTag.list:
        this.#list(reader, depth)
        break
      case ValueTag.map:
        this.#map(reader, depth)
        break
      default:
        kind satisfies never
    }
    return kind
  }

  #list(reader: ValueReader, depth: number): void {
    this.byte(LIST_START)
    const { start, end } = reader
    for (let at = reader.item(start, end), index = 0; at > 0; at = reader.item(at, end), index++) {
      if (index > 0) this.#separator(COMMA)
      this.#value(reader, depth + 1)
    }
    this.byte(LIST_END)
  }

  #map(reader: ValueReader, depth: number): void {
    this.byte(OBJECT_START)
    const firstKey = this.length
    let isOneString = false
    const { start, end } = reader
    for (let at = reader.item(start, end), index = 0; at > 0; at = reader.item(at, end), index++) {
      if (index > 0) this.#separator(COMMA)
      reader.pair()
      this.#string(reader.bytes, reader.keyStart, reader.keyEnd)
      this.#separator(COLON)
      isOneString = this.#value(reader, depth + 1) === ValueTag.string && index === 0
    }
    if (isOneString) this.#escapeBytesKey(firstKey)
    this.byte(OBJECT_END)
  }

  /**
   * Escapes the `$` in a `$bytes` map key as `\u0024`. Otherwise the map would be read back as bytes, which are written
   * as `{"$bytes": "..."}`. `key` is the offset of the map's key in the output.
   */
  #escapeBytesKey(key: number): void {
    if (!BYTES_KEY.every((byte, index) => byte === this.bytes[key + index])) return
    const dollar = key + 1
    const extra = ESCAPED_DOLLAR.length - 1
    this.reserve(extra)
      .copyWithin(dollar + extra, dollar, this.length)
      .write(ESCAPED_DOLLAR, dollar)
    this.length += extra
  }

  #string(source: Buffer, start: number, end: number): void {
    this.byte(QUOTE)
    for (let at = this.#copyPlain(source, start, end); at < end; at = this.#copyPlain(source, at + 1, end)) {
      this.#ascii(ESCAPES[source[at] ?? 0] ?? '')
    }
    this.byte(QUOTE)
  }

  /** Copies bytes until one needs escaping. Returns the position at which copying stopped. */
  #copyPlain(source: Buffer, start: number, end: number): number {
    const bytes = this.reserve(end - start)
    const shift = this.length - start
    let at = start
    for (; at < end; at++) {
      const byte = source[at] ?? 0
      if (byte < SPACE || byte === QUOTE || byte === BACKSLASH) break
      if (byte >= DELETE) this.#mayHaveInvisibles = true
      bytes[at + shift] = byte
    }
    this.length = at + shift
    return at
  }

  #int(int: number | bigint): void {
    if (typeof int === 'bigint' || int < 0 || int >= 1e9) return this.#ascii(String(int))
    let digits = 1
    for (let power = 10; power <= int; power *= 10) digits++
    const bytes = this.reserve(digits)
    for (let at = this.length + digits - 1, rest = int | 0; at >= this.length; at--, rest = (rest / 10) | 0) {
      bytes[at] = ZERO + (rest % 10)
    }
    this.length += digits
  }

  #base64(base64: string): void {
    this.#ascii('{"$bytes"')
    this.#separator(COLON)
    this.byte(QUOTE)
    this.reserve(base64.length).write(base64, this.length, 'latin1')
    this.length += base64.length
    this.#ascii('"}')
  }

  #separator(sign: number): void {
    this.byte(sign)
    if (this.#isSpaced) this.byte(SPACE)
  }

  #ascii(text: string): void {
    const bytes = this.reserve(text.length)
    let at = this.length
    for (let index = 0; index < text.length; index++) bytes[at++] = text.charCodeAt(index)
    this.length = at
  }
}

const SPACE = 0x20
const QUOTE = 0x22
const COMMA = 0x2c
const ZERO = 0x30
const COLON = 0x3a
const LIST_START = 0x5b
const BACKSLASH = 0x5c
const LIST_END = 0x5d
const OBJECT_START = 0x7b
const OBJECT_END = 0x7d
const DELETE = 0x7f

const BYTES_KEY = [...Buffer.from('"$bytes"')]
const ESCAPED_DOLLAR = '\\u0024'
/**
 * How each character is written inside a JSON string, indexed by character code. The table ends at 0x5C, the backslash,
 * because JSON requires no escapes for higher codes.
 */
const ESCAPES = Array.from({ length: BACKSLASH + 1 }, (_, code) =>
  JSON.stringify(String.fromCharCode(code)).slice(1, -1),
)
