import { invalid } from '../arguments.ts'
import type { ReadOptions } from '../history/options.ts'
import type { Deleted, Written } from '../program/entries.ts'
import { withJson } from '../program/result.ts'
import type { CountOptions, ScanEntry, ScanOptions } from '../program/scan.ts'
import type { ChangeOptions, PutOptions } from '../program/ttl.ts'
import type { CallOptions } from '../session/call.ts'
import type { Input, Value } from '../value.ts'
import type { WatchBatch, WatchOptions } from '../watch/options.ts'
import { asStored, Codec, checkOnInvalid, type InvalidOption } from './codec.ts'
import type { Schema } from './schema.ts'
import type { UntrackedUse } from './untracked.ts'

/** The methods of `Database` on which a collection is built. */
interface Untyped {
  get(key: string, options?: ReadOptions): Promise<Value>
  put(key: string, value: Input, options?: PutOptions): Promise<Written>
  delete(key: string, options?: CallOptions): Promise<Deleted>
  change(key: string, next: (old: Value) => Promise<Input>, options?: ChangeOptions): Promise<Value>
  scan(prefix: string, options?: ScanOptions): AsyncIterable<ScanEntry>
  count(prefix: string, options?: CountOptions): Promise<number>
  revision(options?: CallOptions): Promise<bigint>
  watch(prefix: string, options?: WatchOptions): AsyncIterable<WatchBatch>
}

/**
 * The entries under a prefix, with values validated by a schema and typed as `T`. Created by `Database.collection`. All
 * keys, including those in options and results, are relative to the prefix.
 *
 * The methods behave like those of `Database`, with two additional errors. A write throws `invalid_argument` if the
 * value does not match the schema, or if it would be unreadable once stored. A read throws `type_error` if the stored
 * value does not match the schema. The `cause` of these errors contains the issues that the schema reported.
 *
 * The methods are never part of a transaction. Inside `transact`, use `tx.collection(collection)`.
 */
export class Collection<T> {
  readonly prefix: string
  readonly schema: Schema<T>
  readonly #db: Untyped
  readonly #codec: Codec<T>
  readonly #untracked: UntrackedUse

  /** @internal */
  constructor(db: Untyped, untracked: UntrackedUse, prefix: string, schema: Schema<T>) {
    this.#codec = new Codec(prefix, schema)
    this.#db = db
    this.#untracked = untracked
    this.prefix = prefix
    this.schema = schema
    untracked.startWatching()
  }

  /** Returns a value, or null if the key does not exist. */
  async get(key: string, options?: ReadOptions): Promise<T | null> {
    return this.#codec.decode(key, await this.#checkedDb().get(this.#codec.fullKey(key), options))
  }

  /** Sets a value. This replaces the whole stored value, including any fields that the schema does not define. */
  async put(key: string, value: T, options?: PutOptions): Promise<Written> {
    return this.#checkedDb().put(this.#codec.fullKey(key), await this.#codec.encode(key, value), options)
  }

  /** Deletes a key, and returns whether it existed. */
  async delete(key: string, options?: CallOptions): Promise<Deleted> {
    return this.#checkedDb().delete(this.#codec.fullKey(key), options)
  }

  /**
   * Updates a value with a function. The function receives null if the key does not exist, and can return null to
   * delete the key. Stored fields that the schema does not define are preserved.
   */
  async change(
    key: string,
    next: (old: T | null) => T | null | Promise<T | null>,
    options?: ChangeOptions,
  ): Promise<T | null> {
    if (typeof next !== 'function') throw invalid('the argument must be a function')
    const change = async (old: Value) => {
      // Pass a copy of the old value, because `next` may modify its argument.
      const value = await next(await this.#codec.decode(key, asStored(old)))
      return value === null ? null : this.#codec.encode(key, value, old)
    }
    return this.#codec.decode(key, await this.#checkedDb().change(this.#codec.fullKey(key), change, options))
  }

  /** Iterates over the entries, in key order. */
  async *scan(options: ScanOptions & InvalidOption = {}): AsyncGenerator<ScanEntry<T>, void, undefined> {
    // Resolve `'now'` to a fixed revision. If invalid entries are skipped, it can take several scans to reach the
    // limit, and every scan must see the same state.
    const at = options.at === 'now' ? await this.#currentRevision(options) : options.at
    yield* this.#codec.scan((prefix, range) => this.#checkedDb().scan(prefix, range), { ...options, at })
  }

  /** Returns a current revision at which the collection contains no overdue keys. */
  async #currentRevision({ from, to, timeoutMs, signal }: ScanOptions): Promise<bigint> {
    // A scan at `'now'` makes the leader delete the overdue keys in its whole range.
    for await (const _ of this.#checkedDb().scan(this.prefix, { at: 'now', limit: 1, from, to, timeoutMs, signal }))
      break
    return this.#db.revision({ timeoutMs, signal })
  }

  /** Returns the number of keys. Values are not read, so the count includes entries that do not match the schema. */
  async count(options: CountOptions = {}): Promise<number> {
    return this.#checkedDb().count(this.prefix, {
      ...options,
      after: options.after && this.#codec.fullKey(options.after),
    })
  }

  /** Watches for changes, starting at the time of the call. */
  watch(options: WatchOptions & InvalidOption = {}): AsyncIterable<WatchBatch<T>> {
    checkOnInvalid(options)
    const { onInvalid, ...watching } = options
    const batches = this.#db.watch(this.prefix, watching)
    return { [Symbol.asyncIterator]: () => this.#typed(batches, { onInvalid }) }
  }

  async *#typed(
    batches: AsyncIterable<WatchBatch>,
    options: InvalidOption,
  ): AsyncGenerator<WatchBatch<T>, void, undefined> {
    for await (const batch of batches) {
      const changes = await Promise.all(batch.changes.map((change) => this.#codec.decodeChange(change, options)))
      yield withJson({ ...batch, changes: changes.filter((change) => change !== undefined) })
    }
  }

  /**
   * Returns the database. Warns if called from a `transact` callback, because direct database calls bypass the
   * transaction.
   */
  #checkedDb(): Untyped {
    this.#untracked.check(this.prefix)
    return this.#db
  }
}
