import { formatFloat } from '../../lang/builtins/number-text.ts'
import { visible } from '../../lang/tools/visible.ts'
import { BOOL, BYTES, FLOAT, INT, LIST, MAP, NULL, STRING } from '../../proto/value-tags.ts'
import type { WireValue } from '../../proto/wire-value.ts'
import { Output } from '../wire/output.ts'
import { ValueReader } from '../wire/reader.ts'

/** Converts encoded values to JSON text. The text is assembled as UTF-8, so that strings are copied and not decoded. */
export class JsonWriter extends Output {
  #isSpaced = false
  /** Whether the text has characters beyond printable ASCII, some of which may be invisible. */
  #mayHide = false

  /** `isSpaced`: a space follows each comma and colon. Throws `protocol_error` if the value is invalid. */
  format(wire: WireValue | undefined, isSpaced: boolean): string {
    this.#isSpaced = isSpaced
    this.#mayHide = false
    try {
      this.#value(new ValueReader(wire), 0)
      const text = this.bytes.toString(this.#mayHide ? 'utf8' : 'latin1', 0, this.length)
      return this.#mayHide ? visible(text) : text
    } finally {
      this.clear()
    }
  }

  #value(reader: ValueReader, depth: number): number {
    const kind = reader.kind(depth)
    switch (kind) {
      case NULL:
        this.#ascii('null')
        break
      case BOOL:
        this.#ascii(reader.bool() ? 'true' : 'false')
        break
      case INT:
        this.#ascii(String(reader.int()))
        break
      case FLOAT:
        this.#ascii(formatFloat(reader.float()))
        break
      case STRING:
        this.#string(reader.bytes, reader.start, reader.end)
        break
      case BYTES:
        this.#base64(reader.bytes.toString('base64', reader.start, reader.end))
        break
      case LIST:
        this.#list(reader, depth)
        break
      case MAP:
        this.#map(reader, depth)
        break
      default:
        kind satisfies never
    }
    return kind
  }

  #list(reader: ValueReader, depth: number): void {
    this.byte(LIST_START)
    reader.forEachItem((index) => {
      if (index > 0) this.#separator(COMMA)
      this.#value(reader, depth + 1)
    })
    this.byte(LIST_END)
  }

  #map(reader: ValueReader, depth: number): void {
    this.byte(OBJECT_START)
    const start = this.length
    let looksLikeBytes = false
    reader.forEachItem((index) => {
      if (index > 0) this.#separator(COMMA)
      reader.pair()
      this.#string(reader.bytes, reader.keyStart, reader.keyEnd)
      this.#separator(COLON)
      looksLikeBytes = this.#value(reader, depth + 1) === STRING && index === 0
    })
    if (looksLikeBytes && BYTES_KEY.every((byte, index) => byte === this.bytes[start + index]))
      this.#escapeDollar(start + 1)
    this.byte(OBJECT_END)
  }

  /** Replaces the `$` at `at` with its escape, which tells a map with the only key `$bytes` from bytes. */
  #escapeDollar(at: number): void {
    const extra = ESCAPED_DOLLAR.length - 1
    this.reserve(extra)
      .copyWithin(at + extra, at, this.length)
      .write(ESCAPED_DOLLAR, at)
    this.length += extra
  }

  #string(source: Buffer, start: number, end: number): void {
    let bytes = this.reserve(end - start + 2)
    let at = this.length
    bytes[at++] = QUOTE
    for (let from = start; from < end; from++) {
      const byte = source[from] ?? 0
      if (byte >= DELETE) this.#mayHide = true
      if (byte >= SPACE && byte !== QUOTE && byte !== BACKSLASH) bytes[at++] = byte
      else {
        this.length = at
        this.#ascii(ESCAPES[byte] ?? '')
        bytes = this.reserve(end - from)
        at = this.length
      }
    }
    bytes[at++] = QUOTE
    this.length = at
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
const COLON = 0x3a
const LIST_START = 0x5b
const BACKSLASH = 0x5c
const LIST_END = 0x5d
const OBJECT_START = 0x7b
const OBJECT_END = 0x7d
const DELETE = 0x7f

const BYTES_KEY = [...Buffer.from('"$bytes"')]
const ESCAPED_DOLLAR = '\\u0024'
/** How `JSON.stringify` writes the characters up to the backslash. */
const ESCAPES = Array.from({ length: BACKSLASH + 1 }, (_, code) =>
  JSON.stringify(String.fromCharCode(code)).slice(1, -1),
)
