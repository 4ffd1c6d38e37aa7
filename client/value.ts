import { isUint8Array } from 'node:util/types'
import { abbreviate } from '../lang/diagnostics/abbreviate.ts'
import { limits } from '../lang/limits.ts'
import { ValueListTag, ValueMapTag, ValuePairTag, ValueTag } from '../proto/gen/decree/v1/value.tags.ts'
import { brand } from '../proto/util/brand.ts'
import { decodeKey, decodeString } from '../proto/wire/wire-text.ts'
import type { WireValue } from '../proto/wire/wire-value.ts'
import { DecreeError } from './errors.ts'
import { EncodedValue } from './wire/encoded-value.ts'
import { type Floats, findFloats } from './wire/floats.ts'
import { sortedKeys } from './wire/key-order.ts'
import { ValueReader } from './wire/reader.ts'
import { stringValue, type ValueWriter, writeValue } from './wire/writer.ts'

/**
 * A value from the store. An int is a `number` if it is a safe integer, otherwise a `bigint`. A float is a `number`.
 * Bytes are a `Uint8Array`. A map is a plain object of `Value`s in which every key, including `__proto__`, is an own
 * property.
 */
export type Value =
  | null
  | boolean
  | number
  | bigint
  | string
  | Uint8Array
  | readonly Value[]
  // biome-ignore lint/suspicious/noExplicitAny: with any other type, `value as User` is an error where User is an interface.
  | { readonly [key: string]: any }

/**
 * A value that can be passed to the library: any `Value`, with `float(n)` allowed wherever a number is. Functions that
 * take values also accept objects typed with an `interface` (see `Storable`).
 */
export type Input =
  | null
  | boolean
  | number
  | bigint
  | string
  | Uint8Array
  | Float
  | readonly Input[]
  | { readonly [key: string]: Input }

/** A number that is stored as a float even if it has no fractional part. Use `float()` to create one. */
export class Float {
  readonly value: number

  constructor(value: number) {
    this.value = value
  }
}
brand(Float, 'Float')

/**
 * Marks a number as a float: `float(4)` is stored as 4.0, while a plain 4 is stored as an int. Throws
 * `invalid_argument` if the number is not finite.
 */
export function float(value: number): Float {
  if (typeof value !== 'number' || !Number.isFinite(value)) {
    throw new DecreeError('invalid_argument', `float(${String(value)}): a float must be a finite number`)
  }
  return new Float(value)
}

/**
 * Encodes a value for the wire. A safe integer becomes an int, and any other finite number becomes a float. Object
 * properties set to undefined are omitted, as in JSON. `path` identifies the value in error messages.
 *
 * Throws `invalid_argument` for NaN, Infinity, bigints that do not fit in 64 bits, undefined (except as a property
 * value), functions, non-plain objects, and strings with a lone surrogate. Throws `limit_exceeded` if lists and maps
 * are nested more than `limits.valueNestingMax` levels deep.
 */
export function encodeValue(value: unknown, path: string): WireValue {
  if (typeof value === 'string') return stringValue(checkText(value, path))
  if (value instanceof EncodedValue) return value.wire
  return writeValue((writer) => new Encoder(writer, path).value(value, 0, undefined))
}

/**
 * Like `encodeValue`, but for a value that replaces the stored value `before`.
 *
 * JavaScript does not distinguish 4.0 from 4, so reading a float and writing it back could turn it into an int. To
 * prevent that, any number that replaces a float is encoded as a float, even inside lists and maps. A bigint is always
 * an int.
 */
export function encodeInPlaceOf(before: WireValue | undefined, value: unknown, path: string): WireValue {
  return writeValue((writer) => new Encoder(writer, path).value(value, 0, before && findFloats(before)))
}

/** Returns `text` if it is well-formed Unicode. Otherwise throws an `invalid_argument` error that mentions `path`. */
export function checkText(text: string, path: string): string {
  if (!text.isWellFormed()) throw invalid(path, LONE_SURROGATE)
  return text
}

/**
 * Decodes a value from the wire. The result shares no memory with `wire`. Throws `protocol_error` if the value is
 * malformed, or if its type is missing or unknown.
 */
export function decodeValue(wire: WireValue | undefined): Value {
  return decode(new ValueReader(wire), 0)
}

function decode(reader: ValueReader, depth: number): Value {
  switch (reader.kind(depth)) {
    case ValueTag.null:
      return null
    case ValueTag.bool:
      return reader.bool()
    case ValueTag.int:
      return reader.int()
    case ValueTag.float:
      return reader.float()
    case ValueTag.string:
      return decodeString(reader.bytes, reader.start, reader.end)
    case ValueTag.bytes:
      return new Uint8Array(reader.view())
    case ValueTag.list:
      return decodeList(reader, depth)
    case ValueTag.map:
      return decodeMap(reader, depth)
  }
}

function decodeList(reader: ValueReader, depth: number): Value {
  const list: Value[] = []
  const { start, end } = reader
  for (let at = reader.item(start, end); at > 0; at = reader.item(at, end)) list.push(decode(reader, depth + 1))
  return list
}

function decodeMap(reader: ValueReader, depth: number): Value {
  const map: Record<string, Value> = {}
  const { start, end } = reader
  for (let at = start; at < end; ) {
    at = reader.nextPair(at, end)
    if (at === 0) break
    const key = decodeKey(reader.bytes, reader.keyStart, reader.keyEnd)
    const value = decode(reader, depth + 1)
    // Use `defineProperty` for names inherited from `Object.prototype`. Plain assignment would invoke the `__proto__`
    // setter, and would throw for the other names if `Object.prototype` is frozen.
    if (INHERITED.has(key))
      Object.defineProperty(map, key, { value, writable: true, enumerable: true, configurable: true })
    else map[key] = value
  }
  return map
}

const INHERITED: ReadonlySet<string> = new Set(Object.getOwnPropertyNames(Object.prototype))

/** Encodes a single value. In all methods, `depth` is the nesting depth of the element being encoded. */
class Encoder {
  readonly #writer: ValueWriter
  readonly #name: string
  /**
   * The path to the element being encoded, with one index or key per level. It is converted to a string only when an
   * error is reported.
   */
  readonly #steps: (number | string)[] = []

  constructor(writer: ValueWriter, name: string) {
    this.#writer = writer
    this.#name = name
  }

  /** Encodes `value`. `floats` specifies which of its numbers must be encoded as floats even if they are whole. */
  value(value: unknown, depth: number, floats: Floats): void {
    const writer = this.#writer
    if (depth > limits.valueNestingMax) throw tooDeep(this.#path(depth))
    if (typeof value === 'string') {
      if (!writer.string(ValueTag.string, value)) throw invalid(this.#path(depth), LONE_SURROGATE)
    } else if (typeof value === 'number') {
      if (Number.isSafeInteger(value) && floats !== true) writer.int(value)
      else if (Number.isFinite(value)) writer.float(value)
      else throw invalid(this.#path(depth), String(value))
    } else if (typeof value === 'boolean') writer.bool(value)
    else if (value === null) writer.null()
    else if (typeof value === 'object') this.#object(value, depth, floats === true ? undefined : floats)
    else if (typeof value === 'bigint' && BigInt.asIntN(64, value) === value) writer.bigint(value)
    else throw invalid(this.#path(depth), describeUnstorable(value))
  }

  #object(value: object, depth: number, floats: Exclude<Floats, true>): void {
    if (Array.isArray(value)) this.#list(value, depth, floats)
    else if (isPlain(value)) this.#map(value, depth, floats)
    else if (value instanceof Float) this.#writer.float(value.value + 0)
    // Avoid `instanceof Uint8Array`, which is false for arrays created in another realm (node:vm, Jest, Node-RED).
    else if (isUint8Array(value)) this.#writer.field(ValueTag.bytes, value)
    else
      throw invalid(
        this.#path(depth),
        `a ${value.constructor?.name ?? 'class instance'}; only plain objects can be used as maps`,
      )
  }

  #list(list: readonly unknown[], depth: number, floats: Exclude<Floats, true>): void {
    const writer = this.#writer
    const start = writer.open(ValueTag.list)
    for (let index = 0; index < list.length; index++) {
      this.#steps[depth] = index
      const item = writer.open(ValueListTag.items)
      this.value(list[index], depth + 1, floats?.get(index))
      writer.close(item)
    }
    writer.close(start)
  }

  #map(map: object, depth: number, floats: Exclude<Floats, true>): void {
    const writer = this.#writer
    const start = writer.open(ValueTag.map)
    for (const key of sortedKeys(map)) {
      const member = (map as Readonly<Record<string, unknown>>)[key]
      if (member === undefined) continue
      this.#steps[depth] = key
      const pair = writer.open(ValueMapTag.pairs)
      if (key !== '' && !writer.string(ValuePairTag.key, key)) throw invalid(this.#path(depth + 1), LONE_SURROGATE)
      const value = writer.open(ValuePairTag.value)
      this.value(member, depth + 1, floats?.get(key))
      writer.close(value)
      writer.close(pair)
    }
    writer.close(start)
  }

  #path(depth: number): string {
    const steps = this.#steps.slice(0, depth).map((step) => {
      return typeof step === 'string' && /^[A-Za-z_]\w*$/.test(step) ? `.${step}` : `[${JSON.stringify(step)}]`
    })
    return this.#name + steps.join('')
  }
}

const LONE_SURROGATE = 'a string with a lone surrogate'

function describeUnstorable(value: unknown): string {
  if (typeof value === 'bigint') return `${abbreviate(String(value))}, which does not fit in 64 bits`
  return value === undefined ? 'undefined; use null for a missing value' : `a ${typeof value}`
}

function tooDeep(path: string): DecreeError {
  const message = `${abbreviatePath(path)}: nested deeper than ${limits.valueNestingMax} lists and maps`
  return new DecreeError('limit_exceeded', message)
}

/** Whether the object's prototype is null or the `Object.prototype` of any realm. */
export function isPlain(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value)
  if (prototype === null || prototype === Object.prototype) return true
  return Object.getPrototypeOf(prototype) === null && Object.hasOwn(prototype as object, 'isPrototypeOf')
}

function invalid(path: string, what: string): DecreeError {
  return new DecreeError('invalid_argument', `${abbreviatePath(path)} is ${what}`)
}

/** Shortens a long path by replacing its middle with an ellipsis. */
function abbreviatePath(path: string): string {
  const characters = Array.from(path)
  if (characters.length <= PATH_SHOWN_MAX) return path
  return [...characters.slice(0, PATH_SHOWN_MAX / 2), '…', ...characters.slice(-PATH_SHOWN_MAX / 2)].join('')
}

const PATH_SHOWN_MAX = 60

/**
 * Checks at compile time that values of type `T` can be stored. Each unsupported part of `T`, such as a function,
 * becomes `never`. Object properties may be undefined, because encoding omits them.
 *
 * Declaring a parameter as `Input` would be too strict. TypeScript would reject objects typed with an `interface`,
 * because an interface has no implicit index signature.
 */
export type Storable<T> = T extends Input
  ? T
  : T extends undefined | symbol | ((...args: never) => unknown)
    ? never
    : T extends readonly unknown[]
      ? { readonly [Index in keyof T]: Storable<T[Index]> }
      : { readonly [Key in keyof T]: Storable<T[Key]> | Extract<T[Key], undefined> }

/** Like `Storable`, but for the object that holds a program's parameters. No parameter may be set to undefined. */
export type StorableParameters<T> = T extends Input ? T : { readonly [Name in keyof T]: Storable<T[Name]> }
