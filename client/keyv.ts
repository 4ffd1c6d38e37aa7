import '../proto/transport/load-grpc.ts'

import type { Database } from './database.ts'
import { DecreeError } from './errors.ts'

/** Options of `KeyvDecree`. */
export interface KeyvDecreeOptions {
  /** All keys begin with this. Default `keyv/`. */
  readonly prefix?: string
}

/** An entry that Keyv stores. `ttl` is in milliseconds. */
export interface KeyvItem {
  readonly key: string
  readonly value: unknown
  readonly ttl?: number | undefined
}

/** What the adapter needs of a database. */
type Store = Pick<Database, 'run' | 'getMany' | 'has' | 'scan'>

/** How many entries one transaction touches at most, so that it does not delay others. */
const PART = 500

const NO_READS = { reads: false }

const SET = 'for key, item in $items { put key item[0] ttl item[1]; }'
const DELETE = `
  found = false;
  for key in $keys {
    if exists key { found = true; }
    delete key;
  }
  return found;`
const CLEAR = 'entries = scan $start limit $limit; for key, value in entries { delete key; } return len(entries);'

/**
 * Stores the entries of a Keyv in a cluster: `new Keyv({ store: new KeyvDecree(db) })`. Works with Keyv 5 and 6, and so with
 * cache-manager. The database stays open when the Keyv disconnects.
 *
 * Each Keyv with a namespace needs an adapter of its own, because it sets `namespace`. Methods throw `DecreeError`.
 */
export class KeyvDecree {
  /** Set by Keyv. */
  namespace: string | undefined
  /** Keyv 5 iterates only over the kinds of stores that it knows. */
  readonly opts: Record<string, unknown> = { dialect: 'redis', url: '' }
  readonly #db: Store
  readonly #prefix: string

  constructor(db: Store, { prefix = 'keyv/' }: KeyvDecreeOptions = {}) {
    this.#db = db
    this.#prefix = prefix
  }

  async get(key: string): Promise<unknown> {
    const [value] = await this.getMany([key])
    return value
  }

  /** Absent keys are undefined. */
  getMany(keys: readonly string[]): Promise<unknown[]> {
    return inParts(keys.map(this.#stored), async (part) => {
      const found = await this.#db.getMany(part)
      return part.map((key) => found.get(key))
    })
  }

  async set(key: string, value: unknown, ttl?: number): Promise<boolean> {
    await this.setMany([{ key, value, ttl }])
    return true
  }

  async setMany(items: readonly KeyvItem[]): Promise<boolean[]> {
    const rows = items.map(({ key, value, ttl }) => [this.#stored(key), [value, ttl ? Math.ceil(ttl) : null]])
    await inParts(rows, async (part) => {
      await this.#db.run(SET, { items: part as never }, NO_READS)
      return []
    })
    return items.map(() => true)
  }

  has(key: string): Promise<boolean> {
    return this.#db.has(this.#stored(key))
  }

  /** Resolves with whether the key existed. */
  delete(key: string): Promise<boolean> {
    return this.deleteMany([key])
  }

  /** Resolves with whether any of the keys existed. */
  async deleteMany(keys: readonly string[]): Promise<boolean> {
    const found = await inParts(keys.map(this.#stored), async (part) => [
      (await this.#db.run(DELETE, { keys: part }, NO_READS)).value,
    ])
    return found.includes(true)
  }

  /** Deletes all entries of the namespace, or of all if there is none. */
  async clear(): Promise<void> {
    const start = this.#stored('')
    for (let limit = PART, deleted = limit; deleted === limit; ) {
      try {
        deleted = Number((await this.#db.run(CLEAR, { start, limit }, NO_READS)).value)
      } catch (error) {
        if (!isTooMuch(error) || limit === 1) throw error
        limit = deleted = Math.ceil(limit / 2)
      }
    }
  }

  /** Iterates over the entries of the namespace, in the order of their keys. */
  async *iterator(): AsyncGenerator<[key: string, value: unknown], void, undefined> {
    const start = this.#stored('')
    for await (const { key, value } of this.#db.scan(start)) yield [key.slice(start.length), value]
  }

  /** The key in the store. No namespace is the beginning of another one. */
  readonly #stored = (key: string): string => {
    const space = this.namespace === undefined ? '' : `${encodeURIComponent(this.namespace)}/`
    return this.#prefix + space + key
  }
}

function isTooMuch(error: unknown): boolean {
  return error instanceof DecreeError && error.code === 'limit_exceeded'
}

/** Calls `act` with parts of the list, which are halved while they exceed a limit of transactions. */
async function inParts<T, R>(list: readonly T[], act: (part: T[]) => Promise<R[]>, size: number = PART): Promise<R[]> {
  const results: R[] = []
  for (let from = 0; from < list.length; from += size) {
    const part = list.slice(from, from + size)
    try {
      results.push(...(await act(part)))
    } catch (error) {
      if (!isTooMuch(error) || part.length === 1) throw error
      results.push(...(await inParts(part, act, Math.ceil(part.length / 2))))
    }
  }
  return results
}
