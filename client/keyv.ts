import '../proto/transport/load-grpc.ts'

import { createHash } from 'node:crypto'
import { keyProblem } from '../lang/keys.ts'
import { TTL_MS_MAX } from '../lang/runtime/ttl.ts'
import { brand } from '../proto/util/brand.ts'
import { checkOptions } from './arguments.ts'
import type { Database } from './database.ts'
import { inBatches, withinLimits } from './program/batches.ts'
import type { Value } from './value.ts'

/** Options for `KeyvDecree`. */
export interface KeyvDecreeOptions {
  /** The prefix for all keys that the adapter stores. Defaults to `keyv/`. */
  readonly prefix?: string
}

/** An entry that Keyv stores. `ttl` is in milliseconds. */
export interface KeyvItem {
  readonly key: string
  readonly value: unknown
  readonly ttl?: number | undefined
}

/** The database methods that the adapter uses. */
type Store = Pick<Database, 'run' | 'getMany' | 'scan'>

/** The maximum number of entries per transaction. Larger batches would delay other requests. */
const ENTRIES_PER_BATCH = 500

const RUN_OPTIONS = { reads: false, noteWarnings: false }

const SET = 'for key, item in $items { put key item[0] ttl item[1]; }'
/**
 * Writes a single entry. The batch program above (`SET`) receives its values inside nested lists, which can push a
 * deeply nested value over the nesting limit. This program takes the value directly.
 */
const SET_ONE = 'put $key $value ttl $ttl;'
/**
 * Tests whether a key exists. An expired key may linger until the cluster deletes it. Keyv's `get` hides such a key, so
 * this program does too.
 */
const HAS = 'return exists $key && (expires $key == null || expires $key >= now());'
const DELETE = `
  found = [];
  for key in $keys {
    found = append(found, exists key);
    delete key;
  }
  return found;`
const CLEAR = 'entries = scan $start limit $limit; for key, value in entries { delete key; } return len(entries);'

/**
 * Matches a hashed key. Decree rejects some keys, such as very long ones. The adapter replaces such a key with its
 * hash, and writes `[original key as JSON, value]` as the value. A key that happens to match this pattern is hashed
 * too, so that it cannot collide with the hash of another key.
 */
const HASHED = /#keyv-decree-sha256:[0-9a-f]{64}$/

/**
 * A Keyv storage adapter for a Decree cluster: `new Keyv({ store: new KeyvDecree(db) })`. Works with Keyv 5 and 6, and
 * therefore with cache-manager. The database stays open when Keyv disconnects. If a database call fails, the method
 * that made the call rejects with a `DecreeError`.
 *
 * Each Keyv instance with a namespace needs a separate adapter, because Keyv sets the adapter's `namespace`.
 *
 * Do not add a `hasMany` method. If the adapter had one, Keyv 6 would set `namespace` instead of adding the namespace
 * to each key, and would no longer find existing entries.
 */
export class KeyvDecree {
  /** The namespace of the adapter's keys. Keyv 5 sets this property. */
  namespace: string | undefined
  /** The adapter poses as Redis, because Keyv 5 supports iteration only for store types that it recognizes. */
  readonly opts: Record<string, unknown> = { dialect: 'redis', url: '' }
  readonly #db: Store
  readonly #prefix: string
  #isKeyv6 = false

  constructor(db: Store, options: KeyvDecreeOptions = {}) {
    checkOptions(options, { prefix: true })
    this.#db = db
    this.#prefix = options.prefix ?? 'keyv/'
  }

  /**
   * Tells Keyv 6 that `set` takes a TTL rather than an expiry time. Keyv 5 never reads this property, so any access
   * also reveals that Keyv 6 is in use.
   */
  get capabilities(): { readonly expires: false } {
    this.#isKeyv6 = true
    return { expires: false }
  }

  async get(key: string): Promise<unknown> {
    const [value] = await this.getMany([key])
    return value
  }

  /** Returns the values in the order of `keys`, with undefined for each missing key. */
  getMany(keys: readonly string[]): Promise<unknown[]> {
    return mapBatches(keys.map(this.#toStoredKey), async (part) => {
      const found = await this.#db.getMany(part)
      return part.map((key) => (HASHED.test(key) ? unwrap(found.get(key))?.[1] : found.get(key)))
    })
  }

  async set(key: string, value: unknown, ttl?: number): Promise<boolean> {
    await this.setMany([{ key, value, ttl }])
    return true
  }

  async setMany(items: readonly KeyvItem[]): Promise<boolean[]> {
    const rows = items.map(({ key, value, ttl }) => {
      const stored = this.#toStoredKey(key)
      // A negative TTL means that the entry has already expired, so delete the key by writing null.
      if (ttl !== undefined && ttl < 0) return [stored, [null, null]] as const
      // If the TTL exceeds Decree's maximum, store the entry permanently. Keyv records the expiry time inside the
      // value, so Keyv still hides the entry after that time.
      const ttlMs = ttl && ttl <= TTL_MS_MAX ? Math.ceil(ttl) : null
      return [stored, [HASHED.test(stored) ? [JSON.stringify(key), value] : value, ttlMs]] as const
    })
    await mapBatches(rows, async (part) => {
      const [key, [value, ttl] = []] = part[0] ?? []
      if (part.length === 1) await this.#db.run(SET_ONE, { key, value, ttl } as never, RUN_OPTIONS)
      else await this.#db.run(SET, { items: part as never }, RUN_OPTIONS)
      return []
    })
    return items.map(() => true)
  }

  async has(key: string): Promise<boolean> {
    return (await this.#db.run<boolean>(HAS, { key: this.#toStoredKey(key) }, RUN_OPTIONS)).value
  }

  /** Deletes a key. Resolves with true if the key existed. */
  async delete(key: string): Promise<boolean> {
    return (await this.#delete([key])).includes(true)
  }

  /**
   * Deletes the keys. Under Keyv 5, resolves with true if any key existed. Under Keyv 6, resolves with one boolean per
   * key, as that version expects.
   */
  deleteMany(keys: readonly string[]): Promise<boolean>
  async deleteMany(keys: readonly string[]): Promise<boolean | boolean[]> {
    const existed = await this.#delete(keys)
    return this.#isKeyv6 ? existed : existed.includes(true)
  }

  /** Deletes all entries in the adapter's namespace. If `namespace` is undefined, clears every namespace. */
  async clear(): Promise<void> {
    const start = this.#namespacePrefix
    for (let most = ENTRIES_PER_BATCH; ; ) {
      const [deleted, asked] = await withinLimits(most, (limit) => this.#db.run(CLEAR, { start, limit }, RUN_OPTIONS))
      if (Number(deleted.value) < asked) return
      most = asked
    }
  }

  /** Iterates over the entries in this adapter's namespace, in key order. */
  async *iterator(): AsyncGenerator<[key: string, value: unknown], void, undefined> {
    const start = this.#namespacePrefix
    for await (const { key, value } of this.#db.scan(start)) {
      yield (HASHED.test(key) && unwrap(value)) || [key.slice(start.length), value]
    }
  }

  #delete(keys: readonly string[]): Promise<boolean[]> {
    const deletePart = async (part: readonly string[]) =>
      (await this.#db.run<boolean[]>(DELETE, { keys: part }, RUN_OPTIONS)).value
    return mapBatches(keys.map(this.#toStoredKey), deletePart)
  }

  /**
   * The prefix of all keys in the adapter's namespace. The name is escaped so that a namespace such as `a` does not
   * include the keys of the namespace `a/b`.
   */
  get #namespacePrefix(): string {
    return this.#prefix + (this.namespace === undefined ? '' : `${encodeURIComponent(this.namespace)}/`)
  }

  /** Converts a Keyv key to the Decree key under which the entry is stored. */
  readonly #toStoredKey = (key: string): string => {
    const plain = this.#namespacePrefix + key
    if (plain.isWellFormed() && keyProblem(plain) === undefined && !HASHED.test(plain)) return plain
    return `${this.#namespacePrefix}#keyv-decree-sha256:${createHash('sha256').update(JSON.stringify(key)).digest('hex')}`
  }
}
brand(KeyvDecree, 'KeyvDecree')

/** Extracts the original key and value from an entry that is stored under a hashed key. */
function unwrap(stored: Value | undefined): [key: string, value: unknown] | undefined {
  return Array.isArray(stored) ? [JSON.parse(stored[0]), stored[1]] : undefined
}

/** Calls `act` on each batch of the list, and concatenates the results. */
async function mapBatches<T, R>(list: readonly T[], act: (part: readonly T[]) => Promise<R[]>): Promise<R[]> {
  return (await inBatches(list, act, { size: ENTRIES_PER_BATCH })).flat()
}
