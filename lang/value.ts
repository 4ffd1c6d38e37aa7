/**
 * The run-time representation of a value in Decree's language:
 *
 * - An int is a `bigint` in the signed 64-bit range.
 * - A float is a finite `number` other than negative zero.
 * - A byte string is a `Uint8Array`.
 * - A map is a `Map` whose keys are sorted by code point.
 * - `null` stands for a missing value.
 *
 * A list or map may also be `Encoded`.
 */
export type Value = Opened | Encoded

/** A value whose outermost level is decoded. The elements of a list or map may still be encoded. */
export type Opened = null | boolean | bigint | number | string | Uint8Array | Container

export type Container = readonly Value[] | ReadonlyMap<string, Value>

/**
 * A valid, non-empty list or map in its encoded form. Programs can copy, store and return it without decoding it. It is
 * decoded one level at a time, so reading or changing a field decodes only the path to that field.
 *
 * The class is abstract because the language is independent of the encoding. The server provides the implementation.
 */
export abstract class Encoded {
  abstract readonly type: 'list' | 'map'
  abstract readonly bytes: Uint8Array
  /** The length of `bytes`. */
  abstract readonly byteLength: number

  /** Decodes the outermost level. Every call returns the same object, which must not be modified. */
  abstract open(): Container

  /**
   * Returns a copy that calls `onOpen` whenever it decodes a list or map, at any depth. The callback receives that
   * container's decoded size, excluding nested containers (see `decodedBytes`).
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
  return value instanceof Encoded ? value.open() : value
}
