import type { ScanEntry, ScanRange } from '../program/scan.ts'
import type { TtlOption } from '../program/ttl.ts'
import type { Input, Value } from '../value.ts'
import type { Codec, InvalidOption } from './codec.ts'

/** The transaction methods that a collection needs. */
interface Untyped {
  get(key: string, options?: unknown): Promise<Value>
  delete(key: string): void
  scan(prefix: string, range: ScanRange): AsyncIterable<ScanEntry>
  putComputed(key: string, compute: (replaced: Value) => Promise<Input>, options?: TtlOption): Promise<void>
}

/**
 * A collection whose reads and writes are part of a transaction. Created by `Transaction.collection`. It handles keys
 * and errors in the same way as `Collection`.
 */
export class TransactionCollection<T> {
  readonly #tx: Untyped
  readonly #codec: Codec<T>

  /** @internal */
  constructor(tx: Untyped, codec: Codec<T>) {
    this.#tx = tx
    this.#codec = codec
  }

  /** Returns a value, or null if the key does not exist. */
  get(key: string): Promise<T | null>
  async get(key: string, options?: unknown): Promise<T | null> {
    // Transactions do not support the `at` option. We forward `options` anyway, so that using `at` causes an error.
    return this.#codec.decode(key, await this.#tx.get(this.#codec.fullKey(key), options))
  }

  /**
   * Sets a value when the transaction commits. If the transaction has read the key, the write preserves any stored
   * fields that the schema does not define. Await this call, because validation is asynchronous.
   */
  put(key: string, value: T, options?: TtlOption): Promise<void> {
    return this.#tx.putComputed(this.#codec.fullKey(key), (old) => this.#codec.encode(key, value, old), options)
  }

  /** Deletes a key when the transaction commits. */
  delete(key: string): void {
    this.#tx.delete(this.#codec.fullKey(key))
  }

  /** Iterates over the entries in key order, including the transaction's own writes. */
  scan(range: ScanRange & InvalidOption = {}): AsyncGenerator<ScanEntry<T>, void, undefined> {
    return this.#codec.scan((prefix, part) => this.#tx.scan(prefix, part), range)
  }
}
