import { compareKeys } from '../../lang/value-operations.ts'
import { unshared } from '../../proto/wire/encode.ts'
import { checkOptions, invalid } from '../arguments.ts'
import { addCallerStack, withCallerStack } from '../caller-stack.ts'
import { Codec } from '../collection/codec.ts'
import type { Collection } from '../collection/collection.ts'
import { TransactionCollection } from '../collection/in-transaction.ts'
import type { Schema } from '../collection/schema.ts'
import { DecreeError } from '../errors.ts'
import { scanPages } from '../history/entries.ts'
import type { Explicit, GeneratedKey, OtherKey, TypedPrefix, Writable } from '../key.ts'
import { RANGE_OPTIONS } from '../option-names.ts'
import { type Request, readKey } from '../program/requests.ts'
import {
  checkRange,
  decodeEntry,
  type FoundEntry,
  type KeysRange,
  type ScanEntry,
  type ScanKey,
  type ScanRange,
  withoutValue,
} from '../program/scan.ts'
import { checkTtlOption, type TtlOption } from '../program/ttl.ts'
import { decodeValue, encodeInPlaceOf, encodeValue, type Input, type Storable, type Value } from '../value.ts'
import { isNull, NULL_VALUE } from '../wire/parts.ts'
import { commit } from './commit.ts'
import { readOwners } from './owners.ts'
import { ReadSet } from './read-set.ts'
import { type Write, WriteSet } from './write-set.ts'

/** The transaction's buffered writes at the time a read began. The read's result must reflect these writes. */
interface EarlierWrites {
  /** The transaction's latest write to each key that the read covers. */
  readonly own: ReadonlyMap<string, Write>
  readonly deleteCount: number
}

/** One attempt at a transaction, with its reads and buffered writes. */
export class Attempt implements Transaction {
  readonly #request: Request
  readonly reads: ReadSet
  readonly #gets = new Map<string, Promise<FoundEntry>>()
  /**
   * Caches the entries that this attempt has read. A missing key is cached with a null value. `put` also uses the cache
   * to preserve types: a number that overwrites a float is stored as a float.
   */
  readonly #readCache = new Map<string, FoundEntry>()
  /**
   * Caches each key's owner (undefined for a key without one). If this transaction deletes an owner, later reads must
   * treat that owner's keys as deleted too.
   */
  readonly #owners = new Map<string, string | undefined>()
  readonly #writes = new WriteSet()
  /** The `putComputed` calls that are still in progress. */
  readonly #pendingPuts = new Set<Promise<void>>()
  #lastPut: Promise<unknown> | undefined
  /** True if this attempt's reads have become stale, so the transaction must be retried. */
  hasConflict = false
  #isOver = false

  constructor(request: Request) {
    this.#request = request
    this.reads = new ReadSet(request)
  }

  get(key: string, options?: unknown): Promise<Value> {
    const value: Promise<Value> = withCallerStack(this.#get(key, options)).catch((error: unknown) => {
      // Avoid an unhandled rejection in case the caller never awaits `value`. We attach the handler only now, because
      // attaching it up front would drop the caller from the async stack trace.
      value.catch(() => undefined)
      throw error
    })
    return value
  }

  put(key: string, value: Input, options?: TtlOption): void {
    this.#check(key)
    checkOptions(options, { ttlMs: true })
    checkTtlOption(options)
    const replaced = this.#writes.latest.get(key) ?? this.#readCache.get(key)
    this.#writes.add(key, encodeInPlaceOf(replaced?.value, value, '$value'), options?.ttlMs)
  }

  /**
   * Sets the key to the result of the `compute` callback. The callback receives the key's current value if this
   * transaction has already read the key, and null otherwise.
   */
  putComputed(key: string, compute: (replaced: Value) => Promise<Input>, options?: TtlOption): Promise<void> {
    const replaced = this.#readCache.has(key) ? this.#get(key) : Promise.resolve(null)
    const previous = this.#lastPut
    // Keep the order of the calls, even if a later value is ready first.
    const computed = replaced.then(compute).finally(() => previous)
    const pending = computed
      .then((value) => this.put(key, value, options))
      .finally(() => this.#pendingPuts.delete(pending))
    this.#pendingPuts.add(pending)
    this.#lastPut = Promise.allSettled([computed])
    return pending
  }

  collection<T>(source: Collection<T> | string, schema?: Schema<T>): TransactionCollection<T> {
    const codec =
      typeof source === 'string' ? new Codec(source, schema as Schema<T>) : new Codec(source?.prefix, source?.schema)
    return new TransactionCollection(this, codec)
  }

  delete(key: string): void {
    this.put(key, null)
  }

  scan(prefix: string, range?: ScanRange): AsyncGenerator<ScanEntry, void, undefined>
  scan(prefix: string, range: KeysRange): AsyncGenerator<ScanKey, void, undefined>
  async *scan(prefix: string, range: ScanRange | KeysRange = {}): AsyncGenerator<ScanEntry | ScanKey, void, undefined> {
    this.#check(prefix)
    checkOptions(range, RANGE_OPTIONS)
    checkRange(prefix, range)
    const { limit = Number.POSITIVE_INFINITY, reverse, keysOnly } = range
    const compare = (one: string, other: string) => (reverse ? compareKeys(other, one) : compareKeys(one, other))
    const own = [...this.#writes.latest.values()]
      .filter(({ key }) => key.startsWith(prefix) && isWithin(key, prefix, range))
      .sort((a, b) => compare(a.key, b.key))
    let left = limit
    if (left === 0) return
    const earlier = { own: new Map(own.map((write) => [write.key, write])), deleteCount: this.#writes.deleteCount }
    const found = this.#scanStored(prefix, { ...range, limit: limit + own.length }, earlier)
    try {
      for await (const entry of mergeWithWrites(found, own, compare)) {
        yield keysOnly ? withoutValue(entry) : entry
        left -= 1
        if (left === 0) return
      }
    } catch (error) {
      throw await addCallerStack(error)
    }
  }

  /** Makes all further reads and writes fail. */
  end(): void {
    this.#isOver = true
    // Any pending puts will now fail. Ignore their errors, because `commit` already reports that the application forgot
    // an `await`.
    for (const pending of this.#pendingPuts) pending.catch(() => undefined)
  }

  /** Validates the reads and applies the writes. If any read is stale, writes nothing and returns false. */
  async commit(): Promise<boolean> {
    if (this.hasConflict) return false
    if (this.#pendingPuts.size > 0) {
      throw invalid('the function returned before a put of a collection had finished; await the put')
    }
    // All reads come from one snapshot, so a read-only transaction is serializable without further validation.
    if (this.#writes.latest.size === 0) return true
    return this.reads.isUnchanged(await commit(this.#request, this.reads.check, this.#writes))
  }

  async #get(key: string, options?: unknown): Promise<Value> {
    this.#check(key)
    // `keys.map(tx.get, tx)` passes an index.
    if (typeof options === 'object') checkOptions(options ?? undefined, {})
    const written = this.#writes.latest.get(key)
    const earlier = { own: new Map(written && [[key, written]]), deleteCount: this.#writes.deleteCount }
    if (written !== undefined && !mayHaveLostOwner(key, earlier)) return decodeValue(written.value)
    const stored = await this.#readCached(key).catch((error: unknown) => {
      // Ignore a permission error if this transaction wrote the key, so that a client with a write-only token can still
      // read its own writes.
      if (written === undefined || DecreeError.from(error).code !== 'not_allowed') throw error
      return { key, value: NULL_VALUE, revision: 0n }
    })
    const deleted = await this.#deletedWithOwners([stored], earlier)
    return deleted.has(key) ? null : decodeValue((written ?? stored).value)
  }

  /** Reads a key from the store, unless an earlier `get` or scan has done so. */
  async #readCached(key: string): Promise<FoundEntry> {
    const held = this.#readCache.get(key)
    if (held !== undefined) return held
    const reading = this.#gets.get(key) ?? this.#read(key)
    this.#gets.set(key, reading)
    return reading
  }

  async #read(key: string): Promise<FoundEntry> {
    const stored = await this.reads.addKey(key, () => readKey(this.#request, encodeValue(key, '$key')))
    if (stored === null) throw this.#conflict()
    const { value = NULL_VALUE, revision } = stored
    // The value may share its buffer with the whole response frame. Cache a copy, so that the frame does not stay in
    // memory until the transaction ends.
    const entry = { key, value: unshared(value), revision }
    this.#readCache.set(key, entry)
    return entry
  }

  /**
   * Yields the stored entries in the range. Throws `conflict` if the transaction's earlier reads have become stale.
   *
   * The caller must enforce `range.limit`, because entries that the caller filters out do not count towards the limit.
   */
  async *#scanStored(
    prefix: string,
    range: (ScanRange | KeysRange) & { readonly limit: number },
    earlier: EarlierWrites,
  ): AsyncGenerator<Found, void, undefined> {
    const { from = null, to = null, reverse = false, keysOnly } = range
    for (let rest = range; ; rest = { ...rest, limit: 2 * rest.limit }) {
      for await (const page of scanPages(this.#request, prefix, rest)) {
        const { after, last, entries } = page
        if (!(await this.reads.addRange({ prefix, from, to, reverse, after, last }, page))) throw this.#conflict()
        const deleted = await this.#deletedWithOwners(entries, earlier)
        for (const entry of entries) {
          if (!keysOnly) this.#readCache.set(entry.key, entry)
          yield { entry, isDeleted: deleted.has(entry.key) }
        }
        if (last === null) return
        rest = { ...rest, after: last }
      }
    }
  }

  /** Returns the keys in `entries` that are gone because this transaction deleted their owner. */
  async #deletedWithOwners(entries: readonly FoundEntry[], earlier: EarlierWrites): Promise<ReadonlySet<string>> {
    const candidates = entries.filter(({ key, revision }) => revision > 0n && mayHaveLostOwner(key, earlier))
    const unknown = candidates.filter(({ key }) => !this.#owners.has(key))
    const names = unknown.map(({ key }) => key)
    const owners = names.length === 0 ? [] : await readOwners(this.#request, names)
    for (const [index, { key, revision }] of unknown.entries()) {
      const found = owners[index]
      if (found !== undefined && found.revision !== revision) {
        this.reads.changedAt = key
        throw this.#conflict()
      }
      this.#owners.set(key, found?.owner)
    }
    const isDeleted = (key: string): boolean => {
      const owner = this.#owners.get(key)
      const index = owner === undefined ? undefined : this.#writes.deleteIndex(owner)
      // Deleting the owner also deletes the key, unless the transaction wrote the key again afterwards. The owner's
      // deletion counts only if it happened before this read began.
      return index !== undefined && index >= (earlier.own.get(key)?.deletesBefore ?? 0) && index < earlier.deleteCount
    }
    return new Set(candidates.map(({ key }) => key).filter(isDeleted))
  }

  #conflict(): DecreeError {
    // Set `hasConflict`, so that the attempt fails even if the application's callback catches this error.
    this.hasConflict = true
    return new DecreeError('conflict', 'another client changed data that this transaction read; it will be retried')
  }

  #check(key: unknown): void {
    if (this.#isOver) throw invalid('the transaction has ended and can no longer be used')
    if (typeof key !== 'string') throw new DecreeError('invalid_key', 'a key must be a string')
  }
}

/**
 * Whether this transaction may have deleted the key indirectly, by deleting its owner. Returns false if the transaction
 * set a TTL on the key, because doing so detaches the key from its owner.
 */
function mayHaveLostOwner(key: string, { own, deleteCount }: EarlierWrites): boolean {
  const write = own.get(key)
  return write?.ttlMs === undefined && (write?.deletesBefore ?? 0) < deleteCount
}

/**
 * Whether `key`, which must start with `prefix`, is within the scan range. If `to` is the empty string, the range is
 * empty, as it is on the server.
 */
function isWithin(key: string, prefix: string, { from, to, after, reverse }: ScanRange | KeysRange): boolean {
  const rest = key.slice(prefix.length)
  if (from && compareKeys(rest, from) < 0) return false
  if (to !== undefined && compareKeys(rest, to) >= 0) return false
  return !after || (reverse ? compareKeys(key, after) < 0 : compareKeys(key, after) > 0)
}

/**
 * An entry that a scan read from the cluster. `isDeleted` is true if this transaction has deleted the entry's owner,
 * which also deletes the entry. The scan then skips the key, even if there is a buffered write for it.
 */
interface Found {
  readonly entry: FoundEntry
  readonly isDeleted: boolean
}

/** Merges the transaction's buffered writes with the stored entries, in the key order defined by `compare`. */
async function* mergeWithWrites(
  found: AsyncIterable<Found>,
  own: readonly Write[],
  compare: (one: string, other: string) => number,
): AsyncGenerator<ScanEntry, void, undefined> {
  let next = 0
  for await (const { entry, isDeleted } of found) {
    for (let write = own[next]; write !== undefined && compare(write.key, entry.key) < 0; write = own[++next]) {
      yield* entryOf(write)
    }
    const write = own[next]?.key === entry.key ? own[next++] : undefined
    if (isDeleted) continue
    if (write === undefined) yield decodeEntry(entry)
    else yield* entryOf(write)
  }
  for (const write of own.slice(next)) yield* entryOf(write)
}

/** Returns the scan entry for a buffered write as a one-element list, or an empty list if the write is a delete. */
function entryOf({ key, value }: Write): readonly ScanEntry[] {
  return isNull(value) ? [] : [decodeEntry({ key, value, revision: 0n })]
}

/**
 * A view of the store for one attempt of `Database.transact`, including the attempt's own writes. Once the transaction
 * callback has finished, all methods fail with `invalid_argument`.
 */
export interface Transaction {
  /**
   * Returns the value of a key, or null if the key does not exist. Repeated reads of a key are served from a cache.
   * `get<User>(key)` casts the value to `User` without a runtime check. Rejects with `DecreeError` if the read fails.
   */
  get<T = Value>(key: GeneratedKey<T>): Promise<T | null>
  get(key: string): Promise<Value>
  get<T extends Value>(key: string): Promise<T | null>
  /**
   * Sets the value of a key when the transaction commits. A null value deletes the key. If this transaction read a
   * float from the key, a numeric `value` is stored as a float. The key keeps its expiry time unless `ttlMs` is given.
   * Throws `invalid_argument` for an invalid value or option. Keys are validated at commit.
   */
  put<K extends GeneratedKey<unknown>>(key: K, value: Writable<K['~value']>, options?: TtlOption): void
  put<T>(key: OtherKey, value: Storable<T>, options?: TtlOption): void
  put<T = never>(key: string, value: Storable<Explicit<T>>, options?: TtlOption): void
  put(key: OtherKey, value: Input, options?: TtlOption): void
  /**
   * Deletes the key, and the keys that it owns, when the transaction commits. Later reads in this transaction see none
   * of them. Deleting a missing key is not an error.
   */
  delete(key: string): void
  /**
   * Iterates over the entries whose keys start with `prefix`, in key order. The results include writes that this
   * transaction made before the iteration began; those entries have revision 0. The range fetched so far is checked for
   * conflicts: the transaction commits only if no entry in that range was concurrently added, changed or deleted.
   */
  scan<T = Value>(prefix: TypedPrefix<T>, range?: ScanRange): AsyncIterable<ScanEntry<T>>
  scan(prefix: string, range?: ScanRange): AsyncIterable<ScanEntry>
  scan(prefix: string, range: KeysRange): AsyncIterable<ScanKey>
  scan<T extends Value>(prefix: string, range?: ScanRange): AsyncIterable<ScanEntry<T>>
  /**
   * Returns a collection whose reads and writes are part of this transaction. Throws `invalid_argument` if the prefix
   * or the schema is invalid.
   */
  collection<T>(collection: Collection<T>): TransactionCollection<T>
  collection<T>(prefix: string, schema: Schema<T>): TransactionCollection<T>
}
