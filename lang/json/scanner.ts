import { unitsOf } from '../builtins/characters.ts'
import { scanNumber } from '../builtins/number-text.ts'

/** A factory for JSON syntax errors. `at` is the error's offset in UTF-16 code units. */
export interface JsonErrorFactory {
  fault(sentence: string, at: number): Error
}

/** Steps through the tokens of a JSON text, and throws on a syntax error. The caller builds the values. */
export class JsonScanner {
  readonly text: string
  readonly units: Uint16Array
  /** The current position, in UTF-16 code units. */
  at = 0
  readonly #errorFactory: JsonErrorFactory

  constructor(text: string, faults: JsonErrorFactory) {
    this.text = text
    this.units = unitsOf(text)
    this.#errorFactory = faults
  }

  /** Skips white space and returns the next code unit without consuming it, or `END` at the end of the input. */
  next(): number {
    const { units } = this
    for (; this.at < units.length; this.at++) {
      const unit = units[this.at] ?? 0
      if (unit > SPACE || (unit !== SPACE && unit !== LINE_FEED && unit !== RETURN && unit !== TAB)) return unit
    }
    return END
  }

  /** Skips white space, then consumes `sign` if it comes next. Returns whether `sign` was consumed. */
  skip(sign: number): boolean {
    if (this.next() !== sign) return false
    this.at += 1
    return true
  }

  /**
   * Consumes the delimiter after an element. Returns true if it is a comma, or false if it is the closing bracket
   * `end`.
   */
  hasMore(end: typeof LIST_END | typeof OBJECT_END): boolean {
    const sign = this.next()
    if (sign !== COMMA && sign !== end) throw this.unexpected(`"," or "${String.fromCharCode(end)}"`)
    this.at += 1
    return sign === COMMA
  }

  /** Advances to the opening quote of an object key. Throws if anything other than white space comes first. */
  beforeKey(): void {
    if (this.next() !== QUOTE) throw this.unexpected('a key in quotes')
  }

  colon(): void {
    if (!this.skip(COLON)) throw this.unexpected('":"')
  }

  /**
   * Whether the scanner is at `"$bytes"`, the key that marks a byte string. We deliberately compare the raw text,
   * because an escaped spelling such as `"\u0024bytes"` denotes an ordinary map key.
   */
  isAtBytesKey(): boolean {
    return this.units[this.at + 1] === DOLLAR && this.text.startsWith('"$bytes"', this.at)
  }

  /** Skips `true`, `false` or `null`. */
  word(word: string): void {
    for (let index = 0; index < word.length; index++) {
      if (this.units[this.at + index] !== word.charCodeAt(index)) throw this.unexpected('a value')
    }
    this.at += word.length
  }

  /** Skips a number, and returns whether it has a fraction or an exponent. */
  number(): boolean {
    const scanned = scanNumber(this.text, this.at)
    if (scanned === undefined) throw this.unexpected('a value')
    this.at = scanned.end
    return scanned.isFloat
  }

  /** Skips a string, starting at its opening quote. Returns whether the string contains escape sequences. */
  string(): boolean {
    const { units } = this
    let hasEscapes = false
    let at = this.at + 1
    for (;;) {
      const unit = units[at]
      if (unit === QUOTE) break
      if (unit === BACKSLASH) {
        hasEscapes = true
        at += this.#escapeLength(at)
      } else if (unit === undefined || unit < SPACE) {
        this.at = at
        throw this.unexpected(unit === undefined ? 'a closing quote' : 'an escape')
      } else at += 1
    }
    this.at = at + 1
    return hasEscapes
  }

  /** Decodes the string that `string()` has just skipped. `start` is the position of its opening quote. */
  stringFrom(start: number, hasEscapes: boolean): string {
    return hasEscapes ? JSON.parse(this.text.slice(start, this.at)) : this.text.slice(start + 1, this.at - 1)
  }

  unexpected(expected: string): Error {
    const code = this.text.codePointAt(this.at)
    const found = code === undefined ? 'the end of the text' : JSON.stringify(String.fromCodePoint(code))
    return this.#errorFactory.fault(`expected ${expected}, found ${found}`, this.at)
  }

  #escapeLength(at: number): number {
    const unit = this.units[at + 1]
    if (unit !== undefined && SHORT_ESCAPES.has(unit)) return 2
    if (unit === U && this.#areHexDigits(at + 2, at + 6)) return 6
    throw this.#errorFactory.fault('invalid JSON escape', at)
  }

  #areHexDigits(start: number, end: number): boolean {
    for (let at = start; at < end; at++) {
      const unit = this.units[at] ?? 0
      const isDigit = unit >= 0x30 && unit <= 0x39
      // Setting bit 0x20 converts an ASCII letter to lower case.
      const letter = unit | 0x20
      if (!isDigit && !(letter >= 0x61 && letter <= 0x66)) return false
    }
    return true
  }
}

/**
 * Decodes base64 strictly. Returns undefined unless the text is in the canonical form that `writeJson` produces. The
 * check is needed because `Buffer.from` tolerates invalid characters and incorrect padding.
 */
export function decodeBase64(base64: string): Uint8Array | undefined {
  const bytes = Buffer.from(base64, 'base64')
  return bytes.toString('base64') === base64 ? bytes : undefined
}

/** The sentinel that `JsonScanner.next` returns at the end of the input. */
export const END = -1

// The code units that begin and end values.
export const QUOTE = 0x22
export const LIST_START = 0x5b
export const LIST_END = 0x5d
export const OBJECT_START = 0x7b
export const OBJECT_END = 0x7d
export const FALSE_START = 0x66
export const NULL_START = 0x6e
export const TRUE_START = 0x74

const TAB = 0x09
const LINE_FEED = 0x0a
const RETURN = 0x0d
const SPACE = 0x20
const DOLLAR = 0x24
const COMMA = 0x2c
const COLON = 0x3a
const BACKSLASH = 0x5c
const U = 0x75
const SHORT_ESCAPES: ReadonlySet<number> = new Set(Array.from('"\\/bfnrt', (letter) => letter.charCodeAt(0)))
