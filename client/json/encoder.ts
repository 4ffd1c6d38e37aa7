import { parseFloatDigits, parseIntDigits } from '../../lang/builtins/number-text.ts'
import {
  decodeBase64,
  FALSE_START,
  type JsonScanner,
  LIST_END,
  LIST_START,
  NULL_START,
  OBJECT_END,
  OBJECT_START,
  QUOTE,
  TRUE_START,
} from '../../lang/json/scanner.ts'
import { limits } from '../../lang/limits.ts'
import { isDigit } from '../../lang/parse/literal-text.ts'
import { ValueListTag, ValueMapTag, ValuePairTag, ValueTag } from '../../proto/gen/decree/v1/value.tags.ts'
import type { WireValue } from '../../proto/wire/wire-value.ts'
import { PairSorter } from '../wire/key-order.ts'
import { type ValueWriter, writeValue } from '../wire/writer.ts'

/**
 * Consumes the JSON value at the scanner's position and converts it straight to the wire format, without building
 * JavaScript objects. Throws the scanner's error for invalid syntax.
 *
 * If the value cannot be stored, returns undefined and consumes nothing. The possible causes are a duplicate key,
 * invalid base64, a lone surrogate, a number out of range, and excessive nesting. To get an error message for such a
 * value, use `readJson` and `encodeValue`.
 */
export function encodeJson(scanner: JsonScanner): WireValue | undefined {
  const start = scanner.at
  try {
    return writeValue((writer) => new JsonEncoder(scanner, writer).value(0))
  } catch (error) {
    if (!(error instanceof Unstorable)) throw error
    scanner.at = start
    return undefined
  }
}

class Unstorable extends Error {}

class JsonEncoder {
  readonly #scanner: JsonScanner
  readonly #writer: ValueWriter
  readonly #pairs: PairSorter

  constructor(scanner: JsonScanner, writer: ValueWriter) {
    this.#scanner = scanner
    this.#writer = writer
    this.#pairs = new PairSorter(writer)
  }

  /** Encodes the next JSON value. `depth` is the number of enclosing lists and objects. */
  value(depth: number): void {
    if (depth > limits.valueNestingMax) throw new Unstorable()
    const unit = this.#scanner.next()
    if (unit === QUOTE) this.#string(ValueTag.string)
    else if (unit === OBJECT_START) this.#object(depth)
    else if (unit === LIST_START) this.#list(depth)
    else if (unit === TRUE_START || unit === FALSE_START) {
      this.#scanner.word(unit === TRUE_START ? 'true' : 'false')
      this.#writer.bool(unit === TRUE_START)
    } else if (unit === NULL_START) {
      this.#scanner.word('null')
      this.#writer.null()
    } else this.#number()
  }

  #list(depth: number): void {
    const scanner = this.#scanner
    const writer = this.#writer
    const list = writer.open(ValueTag.list)
    scanner.at += 1
    for (let hasMore = !scanner.skip(LIST_END); hasMore; hasMore = scanner.hasMore(LIST_END)) {
      const item = writer.open(ValueListTag.items)
      this.value(depth + 1)
      writer.close(item)
    }
    writer.close(list)
  }

  #object(depth: number): void {
    const scanner = this.#scanner
    const writer = this.#writer
    scanner.at += 1
    let hasMore = !scanner.skip(OBJECT_END)
    if (hasMore && scanner.isAtBytesKey() && this.#bytes()) return
    const map = writer.open(ValueTag.map)
    const first = this.#pairs.count
    for (; hasMore; hasMore = scanner.hasMore(OBJECT_END)) {
      this.#pairs.add()
      const pair = writer.open(ValueMapTag.pairs)
      scanner.beforeKey()
      this.#string(ValuePairTag.key)
      // If the key is empty, remove the field just written, because Protocol Buffers omits empty strings.
      if (writer.length === pair + EMPTY_FIELD_BYTES) writer.length = pair
      scanner.colon()
      const value = writer.open(ValuePairTag.value)
      this.value(depth + 1)
      writer.close(value)
      writer.close(pair)
    }
    if (!this.#pairs.sortFrom(first)) throw new Unstorable()
    writer.close(map)
  }

  /**
   * Encodes `{"$bytes":"<base64>"}` as bytes. The scanner must be just past the opening brace. If the object turns out
   * to be an ordinary map, returns false without consuming any input.
   */
  #bytes(): boolean {
    const scanner = this.#scanner
    const start = scanner.at
    scanner.string()
    scanner.colon()
    const base64 = scanner.next() === QUOTE ? scanner.stringFrom(scanner.at, scanner.string()) : undefined
    if (base64 === undefined || !scanner.skip(OBJECT_END)) {
      scanner.at = start
      return false
    }
    const bytes = decodeBase64(base64)
    if (bytes === undefined) throw new Unstorable()
    this.#writer.field(ValueTag.bytes, bytes)
    return true
  }

  #string(tag: number): void {
    if (this.#asciiString(tag)) return
    const scanner = this.#scanner
    const start = scanner.at
    const isWellFormed = scanner.string()
      ? this.#writer.string(tag, scanner.stringFrom(start, true))
      : this.#writer.string(tag, scanner.text, start + 1, scanner.at - 1)
    if (!isWellFormed) throw new Unstorable()
  }

  /**
   * The fast path for short ASCII strings without escapes, which are scanned and copied in one pass. For any other
   * string, returns false without consuming any input.
   */
  #asciiString(tag: number): boolean {
    const { units, at: quote } = this.#scanner
    const writer = this.#writer
    const before = writer.length
    const field = writer.open(tag)
    const bytes = writer.reserve(ASCII_UNITS_MAX)
    const limit = Math.min(units.length, quote + ASCII_UNITS_MAX)
    for (let from = quote + 1, to = field; from < limit; from++, to++) {
      const unit = units[from] ?? 0
      if (unit === QUOTE) {
        this.#scanner.at = from + 1
        writer.length = to
        writer.close(field)
        return true
      }
      if (unit < SPACE || unit >= 0x80 || unit === BACKSLASH) break
      bytes[to] = unit
    }
    writer.length = before
    return false
  }

  #number(): void {
    if (this.#smallInt()) return
    const scanner = this.#scanner
    const start = scanner.at
    const isFloat = scanner.number()
    const digits = scanner.text.slice(start, scanner.at)
    const number = isFloat ? parseFloatDigits(digits) : parseIntDigits(digits)
    if (number === 'overflow') throw new Unstorable()
    if (typeof number === 'bigint') this.#writer.bigint(number)
    else this.#writer.float(number)
  }

  /**
   * The fast path for small integers, which are scanned and converted in one pass. For any other number, returns false
   * without consuming any input.
   */
  #smallInt(): boolean {
    const { units, at: start } = this.#scanner
    const digits = units[start] === MINUS ? start + 1 : start
    let int = 0
    let at = digits
    for (; isDigit(units[at] ?? 0); at++) int = 10 * int + ((units[at] ?? 0) - ZERO)
    const next = units[at]
    if (next === POINT || next === LOWER_E || next === UPPER_E) return false
    if (at === digits || at - digits > SAFE_DIGITS || (units[digits] === ZERO && at - digits > 1)) return false
    this.#writer.int(digits === start ? int : 0 - int)
    this.#scanner.at = at
    return true
  }
}

/** An int with this many digits is always a safe integer. */
const SAFE_DIGITS = 15
/** The maximum string length for the ASCII fast path. Longer strings use Node.js's UTF-8 encoder. */
const ASCII_UNITS_MAX = 1024
/** The size of an empty field: one byte for the tag and one for the length. */
const EMPTY_FIELD_BYTES = 2

const SPACE = 0x20
const MINUS = 0x2d
const POINT = 0x2e
const ZERO = 0x30
const UPPER_E = 0x45
const BACKSLASH = 0x5c
const LOWER_E = 0x65
