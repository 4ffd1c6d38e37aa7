import type { BuiltinCall } from '../builtins/call.ts'
import { type Meter, weights } from '../builtins/weights.ts'
import { abbreviate } from '../diagnostics/abbreviate.ts'
import { compareKeys } from '../value-operations.ts'
import {
  decodeBase64,
  END,
  FALSE_START,
  type JsonErrorFactory,
  JsonScanner,
  LIST_END,
  LIST_START,
  NULL_START,
  OBJECT_END,
  OBJECT_START,
  QUOTE,
  TRUE_START,
} from './scanner.ts'

/** A parsed JSON value. `Custom` is the caller's representation of numbers and objects. */
export type ParsedJson<Custom> = null | boolean | string | Uint8Array | Custom | readonly ParsedJson<Custom>[]

/** Callbacks and options for parsing JSON. The callbacks may throw. */
export interface JsonReadOptions<Custom> extends JsonErrorFactory {
  /**
   * Builds a number. `at` is its offset in UTF-16 code units, and `field` is the key of the nearest enclosing object
   * member.
   */
  number(digits: string, isFloat: boolean, at: number, field: string): Custom
  /** Builds an object. `isOrdered` is true if the keys are in code point order. */
  map(entries: ReadonlyMap<string, ParsedJson<Custom>>, isOrdered: boolean): Custom
  /**
   * An optional custom parser for the list or object at the scanner's position. It either consumes the input and
   * returns the value, or returns undefined to fall back to normal parsing. `depth` is the current nesting depth.
   */
  container?(scanner: JsonScanner, depth: number): Custom | undefined
  /** Whether strings may contain lone surrogates. */
  readonly allowsHalfPairs: boolean
  /** If set, `call` and `meter` enforce the running program's size and cost limits during parsing. */
  readonly call?: BuiltinCall
  readonly meter?: Meter
}

/**
 * Parses JSON in the format that `writeJson` produces. A number with a decimal point or an exponent is a float. Any
 * other number is an int and keeps its full precision. `{"$bytes":"<base64>"}` is decoded as bytes. If `$bytes` is
 * spelled with an escape sequence, as in `\u0024bytes`, the object is an ordinary map.
 */
export function readJson<Custom>(text: string, reading: JsonReadOptions<Custom>): ParsedJson<Custom> {
  return new JsonReader(text, reading).document()
}

/** A custom parser, because `JSON.parse` rounds large ints, conflates 1 and 1.0, and drops duplicate keys. */
class JsonReader<Custom> {
  readonly #scanner: JsonScanner
  readonly #options: JsonReadOptions<Custom>
  readonly #call: BuiltinCall | undefined
  readonly #meter: Meter | undefined

  constructor(text: string, reading: JsonReadOptions<Custom>) {
    this.#scanner = new JsonScanner(text, reading)
    this.#options = reading
    this.#call = reading.call
    this.#meter = reading.meter
  }

  document(): ParsedJson<Custom> {
    const value = this.#value(0, '')
    if (this.#scanner.next() !== END) throw this.#scanner.unexpected('the end of the text')
    return value
  }

  /** `depth` is the number of enclosing lists and objects. */
  #value(depth: number, field: string): ParsedJson<Custom> {
    this.#meter?.add(weights.jsonRead)
    switch (this.#scanner.next()) {
      case QUOTE:
        return this.#string()
      case LIST_START:
        return this.#options.container?.(this.#scanner, depth) ?? this.#list(depth, field)
      case OBJECT_START:
        return this.#options.container?.(this.#scanner, depth) ?? this.#object(depth)
      case TRUE_START:
        return this.#word('true', true)
      case FALSE_START:
        return this.#word('false', false)
      case NULL_START:
        return this.#word('null', null)
      default:
        return this.#number(field)
    }
  }

  #word<T>(word: string, value: T): T {
    this.#scanner.word(word)
    return value
  }

  #number(field: string): Custom {
    const scanner = this.#scanner
    const start = scanner.at
    const isFloat = scanner.number()
    return this.#options.number(scanner.text.slice(start, scanner.at), isFloat, start, field)
  }

  #list(depth: number, field: string): readonly ParsedJson<Custom>[] {
    this.#open(depth)
    const elements: ParsedJson<Custom>[] = []
    if (this.#scanner.skip(LIST_END)) return elements
    do {
      this.#call?.checkCount(elements.length + 1)
      elements.push(this.#value(depth + 1, field))
    } while (this.#scanner.hasMore(LIST_END))
    this.#call?.checkDepth(depth + 1)
    return elements
  }

  #object(depth: number): Custom | Uint8Array {
    const start = this.#scanner.at
    this.#open(depth)
    this.#meter?.add(weights.jsonMap)
    const map = new Map<string, ParsedJson<Custom>>()
    if (this.#scanner.skip(OBJECT_END)) return this.#options.map(map, true)
    let isOrdered = true
    let last = ''
    const startsWithBytesKey = this.#scanner.isAtBytesKey()
    do {
      this.#call?.checkCount(map.size + 1)
      const key = this.#key(map)
      isOrdered &&= compareKeys(last, key) <= 0
      last = key
      map.set(key, this.#value(depth + 1, key))
    } while (this.#scanner.hasMore(OBJECT_END))
    const base64 = startsWithBytesKey && map.size === 1 ? map.get('$bytes') : undefined
    if (typeof base64 === 'string') return this.#bytes(base64, start)
    this.#call?.checkDepth(depth + 1)
    return this.#options.map(map, isOrdered)
  }

  #key(map: ReadonlyMap<string, unknown>): string {
    this.#scanner.beforeKey()
    this.#meter?.add(weights.jsonKey)
    const start = this.#scanner.at
    const key = this.#string()
    if (map.has(key))
      throw this.#options.fault(`the key ${JSON.stringify(abbreviate(key))} appears twice in an object`, start)
    this.#scanner.colon()
    return key
  }

  #bytes(base64: string, start: number): Uint8Array {
    this.#meter?.add(base64.length * 2)
    const bytes = decodeBase64(base64)
    if (bytes === undefined) throw this.#options.fault('"$bytes" must be followed by base64', start)
    return new Uint8Array(bytes)
  }

  /** Parses a string. The scanner must be at the opening quote. */
  #string(): string {
    const scanner = this.#scanner
    const start = scanner.at
    if (!scanner.string()) return scanner.stringFrom(start, false)
    this.#meter?.add((scanner.at - 1 - start) * weights.escaped)
    const text = scanner.stringFrom(start, true)
    if (this.#options.allowsHalfPairs || text.isWellFormed()) return text
    throw this.#options.fault('an escape in this string is half of a surrogate pair, which is not a character', start)
  }

  #open(depth: number): void {
    this.#call?.checkDepth(depth)
    this.#scanner.at += 1
  }
}
