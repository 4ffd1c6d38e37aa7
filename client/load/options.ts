import type { DecreeError } from '../errors.ts'
import type { GeneratedKey, OtherKey, Writable } from '../key.ts'
import type { CallOptions } from '../session/call.ts'
import type { Input, Storable } from '../value.ts'

/**
 * A `[key, value]` pair to load. You can append extra elements, such as a line number, to identify the entry in
 * `onRejected`. They are not stored.
 */
export type LoadEntry<T = Input, Key = string> = readonly [key: Key, value: T, ...rest: unknown[]]

/** The input of `Database.load`: a list, a Map, a generator or a stream of entries. */
export type LoadEntries<T = Input, Key = string> = Iterable<LoadEntry<T, Key>> | AsyncIterable<LoadEntry<T, Key>>

/** Entries of the type `Entry`, provided that each value has the type of its key. */
export type TypedEntries<Entry> =
  | (Iterable<Entry> & Iterable<Checked<Entry>>)
  | (AsyncIterable<Entry> & AsyncIterable<Checked<Entry>>)

/** Any entry. The `''` makes TypeScript infer `'open'` instead of `string` for the strings in its value. */
export type LiteralEntry = LoadEntry<Literal>
type Literal = '' | { readonly [name: string]: Literal } | readonly Literal[] | NonNullable<unknown> | null

type Checked<Entry> =
  Entry extends LoadEntry<infer T, infer Key>
    ? Key extends GeneratedKey<unknown>
      ? LoadEntry<Writable<Key['~value']>, Key>
      : LoadEntry<Storable<T>, OtherKey>
    : never

/** The progress of a load. */
export interface LoadProgress {
  /** The number of entries stored so far, including those counted in `resumed`. */
  readonly stored: number
  /** If this call resumes an interrupted load, the number of entries that were already stored. */
  readonly resumed: number
  /** The number of entries that were skipped because they could not be stored. */
  readonly rejected: number
}

/** Options of `Database.load`. `timeoutMs` applies to each transaction. */
export interface LoadOptions extends CallOptions {
  /** Called after each transaction. */
  readonly onProgress?: ((progress: LoadProgress) => void) | undefined
  /**
   * Called for each entry that cannot be stored, for example because its value is too large or violates a unique index.
   * The load skips that entry and continues. Without this callback, the load fails at the first such entry.
   */
  readonly onRejected?: ((error: DecreeError, entry: LoadEntry) => void) | undefined
  /**
   * A key under which the database records progress until the load completes. To resume an interrupted load, repeat it
   * with the same key and the same entries in the same order. No entry is written twice.
   */
  readonly progressKey?: string | undefined
  /** Makes each entry expire this many milliseconds after it is written. By default, entries do not expire. */
  readonly ttlMs?: number | undefined
}

/** Options for loading entries with individual expiry times. Used by `client import`. */
export interface ExpiryOptions {
  /**
   * Returns an entry's expiry time in ms since 1970, or null if the entry never expires. By default, no entry expires.
   */
  readonly expiresMs?: (entry: LoadEntry) => number | null
  /** Called after a transaction has skipped `count` entries because they had already expired. */
  readonly onExpired?: (count: number) => void
}
