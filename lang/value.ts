/**
 * The run-time representation of a value in Decree's language:
 *
 * - An int is a `bigint` in the signed 64-bit range.
 * - A float is a finite `number` other than negative zero.
 * - A byte string is a `Uint8Array`.
 * - A map is a `Map` whose keys are sorted by code point.
 * - `null` stands for a missing value.
 *
 * A list or map may also be `Lazy`.
 */
export type Value = Opened | Lazy

/** A value whose outermost level is decoded. The elements of a list or map may still be encoded. */
export type Opened = null | boolean | bigint | number | string | Uint8Array | Container

export type Container = readonly Value[] | ReadonlyMap<string, Value>

/** The name of a value's type in the language. */
export type TypeName = 'null' | 'bool' | 'int' | 'float' | 'string' | 'bytes' | 'list' | 'map'

/** A non-empty list or map that is still encoded, completely (`Encoded`) or in part (`ChangedRecord`). */
export abstract class Lazy {
  abstract readonly type: 'list' | 'map'

  /** Decodes the outermost level. Every call returns the same object, which must not be modified. */
  abstract open(): Container

  /** Returns the fields of a record without decoding them. Undefined for any other value, and after `open`. */
  abstract fields(): Fields | undefined
}

/** A map counts as a record up to these bounds, within which a linear search is faster than building a `Map`. */
export const RECORD_FIELDS_MAX = 64
export const RECORD_NAME_LENGTH_MAX = 32

/**
 * Everything about a record except its values. Similar records share one shape, whose contents never change. A result
 * that depends only on the shape can therefore be cached by the shape's identity. The identity of its arrays means nothing.
 */
export interface Shape {
  /** In key order. */
  readonly names: readonly string[]
  readonly types: readonly TypeName[]
  /**
   * Present if a program has set fields of an encoded record: each field's position in that record. For a field that
   * was set, `~origin` is the index of its new value.
   */
  readonly origins?: readonly number[]
}

/** The fields of a record, by position. */
export interface Fields {
  readonly shape: Shape
  valueAt(position: number): Value
}

/** The fields of an `Encoded` record. Each value is decoded at most once. */
export interface EncodedFields extends Fields {
  readonly whole: Encoded
  /** The offset at which a field's bytes begin. The position after the last field stands for the end. */
  offsetOf(position: number): number
  /** The bytes of the fields from the position `from` up to, but excluding, `to`. */
  bytesOf(from: number, to: number): Uint8Array
}

/**
 * A valid, non-empty list or map in its encoded form. Programs can copy, store and return it without decoding it. It is
 * decoded one level at a time, so reading or changing a field decodes only the path to that field.
 *
 * The class is abstract because the language is independent of the encoding. The server provides the implementation.
 */
export abstract class Encoded extends Lazy {
  /** The declared type that this value is known to have, if any. See `conform`. */
  abstract checkedType: object | undefined
  abstract readonly bytes: Uint8Array
  /** The length of `bytes`. */
  abstract readonly byteLength: number

  abstract override fields(): EncodedFields | undefined

  /** Returns the length of a list whose elements all have this type, and otherwise undefined. Decodes nothing. */
  abstract lengthIfAll(type: string): number | undefined

  /**
   * Returns a copy that calls `onOpen` whenever it decodes a list, a map or a field, at any depth. The amounts for one
   * container add up to at most its decoded size, excluding nested containers (see `decodedBytes`).
   */
  abstract metered(onOpen: (bytes: number) => void): Encoded

  /**
   * Whether both values refer to the same bytes in memory. If so, they are equal, and their contents need not be
   * compared.
   */
  abstract isSameAs(other: Encoded): boolean

  /** Returns the size that `valueBytes` would report for the fully decoded value. Runs in linear time. */
  abstract decodedBytes(): number

  /** Whether the value stays within `valueNestingMax` when it is placed inside `depth` lists and maps. */
  abstract fitsAt(depth: number): boolean
}

/** Decodes the outermost level of an encoded list or map. Returns any other value unchanged. */
export function opened(value: Value): Opened {
  return value instanceof Lazy ? value.open() : value
}

/** Returns the value of a map's key, or null if the map lacks the key. Returns undefined if `map` is not a map. */
export function fieldOf(map: Value, name: string): Value | undefined {
  const fields = map instanceof Lazy ? map.fields() : undefined
  if (fields !== undefined) {
    const position = fields.shape.names.indexOf(name)
    return position < 0 ? null : fields.valueAt(position)
  }
  const entries = opened(map)
  return entries instanceof Map ? (entries.get(name) ?? null) : undefined
}

/** Decodes all fields. */
export function mapOfFields(fields: Fields): ReadonlyMap<string, Value> {
  const map = new Map<string, Value>()
  for (const name of fields.shape.names) map.set(name, fields.valueAt(map.size))
  return map
}
