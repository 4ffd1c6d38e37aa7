import { invalid } from '../arguments.ts'
import type { Deleted, Written } from '../program/entries.ts'
import { withJson } from '../program/result.ts'
import type { ScanEntry, ScanOptions } from '../program/scan.ts'
import type { ChangeOptions, PutOptions } from '../program/ttl.ts'
import type { CallOptions } from '../session/call.ts'
import type { Input, Value } from '../value.ts'
import type { WatchBatch, WatchOptions } from '../watch/options.ts'
import { decodeBy, encodeBy, isSchema, type Schema } from './schema.ts'

/** The methods of `Database` on which a collection is built. */
interface Untyped {
  get(key: string, options?: CallOptions): Promise<Value>
  put(key: string, value: Input, options?: PutOptions): Promise<Written>
  delete(key: string, options?: CallOptions): Promise<Deleted>
  change(key: string, next: (old: Value) => Promise<Input>, options?: ChangeOptions): Promise<Value>
  scan(prefix: string, options?: ScanOptions): AsyncIterable<ScanEntry>
  watch(prefix: string, options?: WatchOptions): AsyncIterable<WatchBatch>
}

/**
 * The entries with a prefix, whose values are checked by a schema and typed as `T`. Made by `Database.collection`. All keys
 * here, also those in options and results, are without the prefix.
 *
 * The methods do what those of `Database` do. They also throw `invalid_argument` for a value that does not fit the schema,
 * and `type_error` if a stored value does not. The `cause` of these errors has the issues that the schema has reported.
 */
export class Collection<T> {
  readonly prefix: string
  readonly #db: Untyped
  readonly #schema: Schema<T>

  /** @internal */
  constructor(db: Untyped, prefix: string, schema: Schema<T>) {
    if (typeof prefix !== 'string') throw invalid('the prefix must be a string')
    if (!isSchema(schema)) throw invalid('the schema must be one of a library that supports Standard Schema')
    this.#db = db
    this.prefix = prefix
    this.#schema = schema
  }

  /** Returns a value, or null if the key does not exist. */
  async get(key: string, options?: CallOptions): Promise<T | null> {
    return this.#decode(key, await this.#db.get(this.#full(key), options))
  }

  /** Sets a value. */
  async put(key: string, value: T, options?: PutOptions): Promise<Written> {
    const full = this.#full(key)
    return this.#db.put(full, await encodeBy(this.#schema, full, value), options)
  }

  /** Deletes a key, and returns whether it existed. */
  async delete(key: string, options?: CallOptions): Promise<Deleted> {
    return this.#db.delete(this.#full(key), options)
  }

  /** Changes a value with a function. Null stands for a key that does not exist, also as the result of the function. */
  async change(
    key: string,
    next: (old: T | null) => T | null | Promise<T | null>,
    options?: ChangeOptions,
  ): Promise<T | null> {
    if (typeof next !== 'function') throw invalid('a function is needed')
    const full = this.#full(key)
    const change = async (old: Value) => {
      const value = await next(await this.#decode(key, old))
      return value === null ? null : encodeBy(this.#schema, full, value)
    }
    return this.#decode(key, await this.#db.change(full, change, options))
  }

  /** Iterates over the entries, in key order. */
  async *scan(options: ScanOptions = {}): AsyncGenerator<ScanEntry<T>, void, undefined> {
    const { after } = options
    const range = after ? { ...options, after: this.#full(after) } : options
    for await (const { key, value, revision } of this.#db.scan(this.prefix, range)) {
      const name = key.slice(this.prefix.length)
      yield withJson({ key: name, value: await decodeBy(this.#schema, key, value), revision })
    }
  }

  /** Follows the changes, from the call on. */
  watch(options?: WatchOptions): AsyncIterable<WatchBatch<T>> {
    const batches = this.#db.watch(this.prefix, options)
    return { [Symbol.asyncIterator]: () => this.#typed(batches) }
  }

  async *#typed(batches: AsyncIterable<WatchBatch>): AsyncGenerator<WatchBatch<T>, void, undefined> {
    for await (const batch of batches) {
      const changes = batch.changes.map(async (change) => {
        const key = change.key.slice(this.prefix.length)
        return withJson({ ...change, key, value: await this.#decode(key, change.value) })
      })
      yield withJson({ ...batch, changes: await Promise.all(changes) })
    }
  }

  #full(key: unknown): string {
    if (typeof key !== 'string') throw invalid('a key must be a string')
    return this.prefix + key
  }

  async #decode(key: string, value: Value): Promise<T | null> {
    return value === null ? null : decodeBy(this.#schema, this.#full(key), value)
  }
}
