import { waitFor } from '../../support/wait.ts'
import { type Document, textOf } from '../callers/documents.ts'
import { type Answer, type Driver, FailedCall, groups, type Operation, type WatchListener } from '../callers/driver.ts'
import type { Keys } from '../callers/keys.ts'

export interface EtcdAnswer {
  /** Revision of the store at the time of the response. */
  readonly revision: number
  /** For a transaction: whether the comparisons succeeded. */
  readonly succeeded: boolean
  readonly entries: readonly { readonly key: string; readonly value: string; readonly modRevision: number }[]
}

export interface EtcdPutAnswer {
  readonly revision: number
  readonly previous: string | undefined
}

/** A write to one key. It succeeds only if the key is still at `modRevision`. */
export interface EtcdWrite {
  readonly key: string
  readonly value: string
  /** The expected revision of the key's last write, or 0 if the key must be absent. */
  readonly modRevision: number
}

/** A client for etcd. */
export interface EtcdChannel {
  /** Performs a linearizable read of one key, or of the keys from `key` to `end` (exclusive). */
  range(key: string, end?: string): Promise<EtcdAnswer>
  /** Writes one key unconditionally, which costs etcd less than a transaction. `prevKv` asks for the old value. */
  put(key: string, value: string, prevKv: boolean): Promise<EtcdPutAnswer>
  /** Writes all keys if none of them has changed since the given revisions. */
  transact(writes: readonly EtcdWrite[]): Promise<EtcdAnswer>
  /** See `Driver.watch`. */
  readonly watch?: (prefix: string, count: number, received: WatchListener) => Promise<void>
}

/**
 * Limits the total size of the values in each batch of initial data, because our minimal gRPC client cannot send large
 * requests.
 */
const FILL_BYTES_MAX = 16 * 1024

/** The last known state of a key. It can be cached because each key has only one writer. */
interface CachedKey {
  readonly modRevision: number
  readonly number: number
}

/**
 * Executes the benchmark's operations on etcd, with the cheapest requests that do the same job. Each key is written by
 * only one caller, so that caller already knows the key's value and revision. A transfer therefore takes one round trip:
 * a write that succeeds only if the revisions are unchanged. This is the best case for etcd. If callers shared keys, they
 * would have to read first and retry after conflicts.
 *
 * Requests that load the initial data or read back the final values are not measured, and are retried if they fail.
 */
export class EtcdCallers implements Driver {
  readonly ownKeys = true
  readonly #channel: EtcdChannel
  readonly #keys: Keys
  readonly #known = new Map<number, CachedKey>()
  #priming: Promise<void> | null = null

  constructor(channel: EtcdChannel, keys: Keys) {
    this.#channel = channel
    this.#keys = keys
  }

  async fill(from: number, to: number): Promise<void> {
    for (const keys of groups(from, to, Math.max(1, Math.floor(FILL_BYTES_MAX / this.#keys.valueBytes)))) {
      // A request that seemed to fail may still be applied much later, and could then overwrite the benchmark's writes.
      // So write only if the keys do not exist yet.
      const writes = keys.map((key) => {
        return { key: this.#keys.nameOf(key), value: textOf(this.#keys.firstValue(key)), modRevision: 0 }
      })
      await waitFor('etcd to be filled', () => this.#channel.transact(writes))
    }
  }

  async perform(operation: Operation): Promise<Answer> {
    this.#priming ??= this.#prime()
    await this.#priming
    try {
      return await this.#perform(operation)
    } catch (error) {
      if (error instanceof BenchmarkError) throw error
      for (const key of keysOf(operation)) this.#known.delete(key)
      if (error instanceof FailedCall) throw error
      throw new FailedCall('failed', true, error instanceof Error ? error.message : String(error))
    }
  }

  async readBack(from: number, to: number): Promise<readonly number[]> {
    const keys = Array.from({ length: to - from }, (_, n) => from + n)
    return Promise.all(keys.map(async (key) => (await waitFor('etcd to be read', () => this.#read(key))).number))
  }

  async watch(count: number, received: WatchListener): Promise<void> {
    if (this.#channel.watch === undefined) throw new BenchmarkError('Watches are not measured with this client.')
    await this.#channel.watch(this.#keys.ordinaryPrefix, count, received)
  }

  async #perform(operation: Operation): Promise<Answer> {
    switch (operation.type) {
      case 'read': {
        const { number, revision } = await this.#read(operation.key)
        return { revision, read: number }
      }
      case 'put':
      case 'rmw': {
        const { type, key, value } = operation
        const { revision, previous } = await this.#channel.put(this.#keys.nameOf(key), textOf(value), type === 'rmw')
        if (type === 'put') return { revision }
        if (previous === undefined) throw new BenchmarkError(`${this.#keys.nameOf(key)} is missing from etcd.`)
        return { revision, read: this.#keys.numberOf(key, previous) }
      }
      case 'get-and-put': {
        const was = await this.#read(operation.key)
        const revision = await this.#replace([[operation.key, was, String(was.number + 1)]])
        return { revision, read: was.number }
      }
      case 'update': {
        const { key } = operation
        const { value, modRevision } = await this.#get(key)
        const document = JSON.parse(value) as Document
        const was = { modRevision, number: this.#keys.numberOf(key, document) }
        const revision = await this.#replace([[key, was, { ...document, n: document.n + 1 }]])
        return { revision, read: was.number }
      }
      case 'transfer': {
        const { from, to, amount } = operation
        const [giver, taker] = await Promise.all([this.#knownOf(from), this.#knownOf(to)])
        if (giver.number < amount) {
          const { number, revision } = await this.#read(from)
          return { revision, read: number }
        }
        const revision = await this.#replace([
          [from, giver, String(giver.number - amount)],
          [to, taker, String(taker.number + amount)],
        ])
        return { revision, read: giver.number, second: taker.number }
      }
      default:
        throw new BenchmarkError(`The etcd driver does not support ${operation.type}.`)
    }
  }

  async #replace(
    writes: readonly (readonly [key: number, was: CachedKey, value: string | Document])[],
  ): Promise<number> {
    const answer = await this.#channel.transact(
      writes.map(([key, { modRevision }, value]) => ({
        key: this.#keys.nameOf(key),
        value: textOf(value),
        modRevision,
      })),
    )
    // A conflict is possible even with one writer per key: an earlier write that seemed to fail may have been applied
    // after all.
    if (!answer.succeeded) throw new FailedCall('conflict', false, 'The key has changed.')
    const { revision } = answer
    for (const [key, , value] of writes) {
      this.#known.set(key, { modRevision: revision, number: this.#keys.numberOf(key, value) })
    }
    return revision
  }

  async #knownOf(key: number): Promise<CachedKey> {
    const known = this.#known.get(key)
    if (known !== undefined) return known
    const { modRevision, number } = await this.#read(key)
    this.#known.set(key, { modRevision, number })
    return { modRevision, number }
  }

  async #read(key: number): Promise<CachedKey & { readonly revision: number }> {
    const { revision, modRevision, value } = await this.#get(key)
    return { revision, modRevision, number: this.#keys.numberOf(key, value) }
  }

  async #get(
    key: number,
  ): Promise<{ readonly revision: number; readonly modRevision: number; readonly value: string }> {
    const { revision, entries } = await this.#channel.range(this.#keys.nameOf(key))
    const [entry] = entries
    if (entry === undefined) throw new BenchmarkError(`${this.#keys.nameOf(key)} is missing from etcd.`)
    return { revision, modRevision: entry.modRevision, value: entry.value }
  }

  /** Caches the revisions of all keys up front. Otherwise the first transfer of each key would need an extra read. */
  async #prime(): Promise<void> {
    // Read all keys that start with `key ` or `account `. Each range ends at `!`, which is the ASCII character after
    // the space.
    const kinds = ['key', 'account'].map((kind) => this.#keys.prefix + kind)
    const read = (kind: string) => waitFor('etcd to be read', () => this.#channel.range(`${kind} `, `${kind}!`))
    const all = await Promise.all(kinds.map(read))
    for (const { key, value, modRevision } of all.flatMap(({ entries }) => entries)) {
      const number = this.#keys.keyOf(key)
      this.#known.set(number, { modRevision, number: this.#keys.numberOf(number, value) })
    }
  }
}

/** An error that fails the benchmark itself, instead of being counted as a failed call. */
class BenchmarkError extends Error {}

function keysOf(operation: Operation): readonly number[] {
  return operation.type === 'transfer' ? [operation.from, operation.to] : [operation.key]
}
