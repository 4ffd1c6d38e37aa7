import { isDeepStrictEqual } from 'node:util'
import { abbreviate } from '../../lang/diagnostics/abbreviate.ts'
import { invalid } from '../arguments.ts'
import { DecreeError } from '../errors.ts'
import { withJson } from '../program/result.ts'
import type { ScanEntry, ScanRange } from '../program/scan.ts'
import { decodeValue, encodeValue, type Input, type Value } from '../value.ts'
import type { WatchChange } from '../watch/options.ts'
import { decodeWithSchema, encodeWithSchema, isSchema, type Schema } from './schema.ts'
import { withUnknownFields } from './unknown-fields.ts'

/** Controls how a collection's `scan` and `watch` handle stored values that do not match the schema. */
export interface InvalidOption {
  /**
   * Called for each invalid value, with its key and a `type_error`. The iteration then skips that value. Without this
   * callback, the iteration throws the error.
   */
  readonly onInvalid?: ((key: string, error: DecreeError) => void) | undefined
}

/** Converts keys and values between a collection and the store. All `key` parameters exclude the prefix. */
export class Codec<T> {
  readonly #prefix: string
  readonly #schema: Schema<T>

  constructor(prefix: string, schema: Schema<T>) {
    if (typeof prefix !== 'string') throw invalid('the prefix must be a string')
    if (!isSchema(schema)) throw invalid('the schema must come from a library that supports Standard Schema')
    this.#prefix = prefix
    this.#schema = schema
  }

  /** Returns the key as it is stored, including the prefix. */
  fullKey(key: unknown): string {
    if (typeof key !== 'string') throw invalid('a key must be a string')
    return this.#prefix + key
  }

  /** Decodes a stored value. Throws `type_error` if it does not match the schema. */
  async decode(key: string, stored: Value): Promise<T | null> {
    return stored === null ? null : decodeWithSchema(this.#schema, this.fullKey(key), stored)
  }

  /**
   * Encodes a value for storage. Fields unknown to the schema are carried over from `replaced`, the value being
   * overwritten. Throws `invalid_argument` if the new value does not match the schema or would be unreadable once
   * stored.
   */
  async encode(key: string, value: T, replaced: Value = null): Promise<Input> {
    const full = this.fullKey(key)
    const encoded = await encodeWithSchema(this.#schema, full, value)
    if (encoded === null) return null
    const read = await this.#readBack(full, encoded)
    if (!isDeepStrictEqual(read, value) && (await this.#changesOnEveryRoundTrip(full, value, read))) {
      throw unreadable(full, 'the schema changes it each time it is validated; use a codec, or add an encode method')
    }
    return replaced === null ? encoded : this.#keepUnknownFields(full, replaced, encoded, read)
  }

  /** Decodes the entries that `scan` finds under the prefix. Skipped entries do not count toward `limit`. */
  async *scan<Range extends ScanRange & InvalidOption>(
    scan: (prefix: string, range: Range) => AsyncIterable<ScanEntry>,
    range: Range,
  ): AsyncGenerator<ScanEntry<T>, void, undefined> {
    checkOnInvalid(range)
    let { limit } = range
    let after = range.after ? this.fullKey(range.after) : range.after
    do {
      let skipped = 0
      for await (const entry of scan(this.#prefix, { ...range, after, limit, onInvalid: undefined })) {
        after = entry.key
        const decoded = await this.decodeEntry(entry, range)
        if (decoded === undefined) skipped += 1
        else yield decoded as ScanEntry<T>
      }
      limit &&= skipped
    } while (limit)
  }

  /**
   * Decodes a change from a watch. If the new value is valid but the previous value is not, `onInvalid` is called and
   * the change is returned without `previous`.
   */
  async decodeChange({ previous, ...change }: WatchChange, option: InvalidOption): Promise<WatchChange<T> | undefined> {
    const decoded = await this.decodeEntry(change, option)
    if (decoded === undefined || previous === undefined) return decoded
    const replaced = await this.decodeEntry({ key: change.key, value: previous }, option)
    return replaced === undefined ? decoded : withJson({ ...decoded, previous: replaced.value })
  }

  /**
   * Decodes an entry from a scan or a change from a watch. If the value is invalid, calls `onInvalid` and returns
   * undefined. Without that callback, throws the error instead.
   */
  async decodeEntry<Entry extends { readonly key: string; readonly value: Value }>(
    entry: Entry,
    { onInvalid }: InvalidOption,
  ) {
    const key = entry.key.slice(this.#prefix.length)
    try {
      const rest: Omit<Entry, 'value'> = entry
      return withJson({ ...rest, key, value: await this.decode(key, entry.value) })
    } catch (error) {
      if (onInvalid === undefined) throw error
      onInvalid(key, DecreeError.from(error))
      return undefined
    }
  }

  /**
   * Returns what `get` would return after storing `encoded`. The store changes some types: a small bigint becomes a
   * number, and a Buffer becomes a Uint8Array.
   */
  async #readBack(full: string, encoded: Input): Promise<T> {
    const stored = asStored(encoded)
    return decodeWithSchema(this.#schema, full, stored, (issues, cause) =>
      unreadable(full, `${issues}; use a codec for types that the store does not preserve`, cause),
    )
  }

  /**
   * Detects a schema that makes a value drift, e.g. by doubling a number each time it is written and read back. `value`
   * is the original, and `read` is the result of the first round trip.
   */
  async #changesOnEveryRoundTrip(full: string, value: T, read: T): Promise<boolean> {
    const encodedAgain = await encodeWithSchema(this.#schema, full, read)
    // A one-time change, such as trimming a string, is not drift.
    if (isDeepStrictEqual(await this.#readBack(full, encodedAgain), read)) return false
    // Allow a nondeterministic schema, such as one that inserts the current time.
    if (!isDeepStrictEqual(await this.#readBack(full, await encodeWithSchema(this.#schema, full, value)), read))
      return false
    // A schema may change the value on every write by design, e.g. to count writes. That is fine as long as a read
    // returns exactly what was stored.
    return !isDeepStrictEqual(await this.#readBack(full, encodedAgain), asStored(encodedAgain))
  }

  async #keepUnknownFields(full: string, replaced: Value, encoded: Input, read: T): Promise<Input> {
    try {
      const known = await encodeWithSchema(
        this.#schema,
        full,
        await decodeWithSchema(this.#schema, full, asStored(replaced)),
      )
      if (isDeepStrictEqual(known, replaced)) return encoded
      const merged = withUnknownFields(replaced, known, encoded)
      // Check that the unknown fields do not change what we read back. For example, the schema may migrate a legacy
      // `title` field to `name` on read. If we kept the old `title`, it would override the new `name`.
      const readMerged = await this.#readBack(full, merged)
      if (isDeepStrictEqual(readMerged, read)) return merged
      // Decoded values may contain functions, which compare by identity. So try comparing the encoded forms too.
      return isDeepStrictEqual(await encodeWithSchema(this.#schema, full, readMerged), encoded) ? merged : encoded
    } catch (error) {
      // The schema rejected either the old value or our merge of old and new. Give up on keeping the old fields.
      if (error instanceof DecreeError) return encoded
      throw error
    }
  }
}

/** Throws `invalid_argument` unless `onInvalid` is a function or absent. */
export function checkOnInvalid({ onInvalid }: InvalidOption): void {
  if (onInvalid !== undefined && typeof onInvalid !== 'function') throw invalid('onInvalid must be a function')
}

/** A copy of the value, as the store would return it. */
export function asStored(value: Input): Value {
  return decodeValue(encodeValue(value, '$value'))
}

function unreadable(key: string, reason: string, cause?: unknown): DecreeError {
  const message = `the value for ${JSON.stringify(abbreviate(key))} could not be read back: ${reason}`
  return new DecreeError('invalid_argument', message, { cause })
}
