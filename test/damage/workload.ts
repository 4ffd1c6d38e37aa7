import type { Database } from '../../client/index.ts'
import type { Random } from '../support/random.ts'

/** How many keys have each prefix. Rows under `cold/` are never rewritten, so writes cannot hide their damage. */
const KEY_COUNTS = { 'cold/': 300, 'count/': 40, 'hot/': 100, 'owned/': 12, 'owner/': 12 }
const PREFIXES = Object.keys(KEY_COUNTS) as (keyof typeof KEY_COUNTS)[]
const keysOf = (prefix: keyof typeof KEY_COUNTS) =>
  Array.from({ length: KEY_COUNTS[prefix] }, (_, number) => `${prefix}${String(number).padStart(3, '0')}`)

/** Null means that the key is absent. */
export type Value = string | number | null
type Rows = readonly (readonly [string, Value])[]

/** A response that contradicts the model. */
export class WrongAnswer extends Error {}

/** A sequential client that checks every response against an exact model of the store. */
export class Workload {
  /** All keys that the model covers, whether they are present or absent. */
  readonly keys: readonly string[] = PREFIXES.flatMap(keysOf)
  readonly #db: Database
  readonly #random: Random
  readonly #options: { readonly timeoutMs: number; readonly signal: AbortSignal }
  readonly #model = new Map<string, Value>()
  /** The rows of a write that is pending or has failed. No writes follow, so a key has at most two possible values. */
  #doubtful = new Map<string, Value>()
  #briefExpiresMs = 0

  constructor(db: Database, random: Random, options: { readonly timeoutMs: number; readonly signal: AbortSignal }) {
    this.#db = db
    this.#random = random
    this.#options = options
  }

  /** Writes the initial rows, and leaves absent keys between them. */
  async fill(): Promise<void> {
    const keys = [...keysOf('cold/'), ...keysOf('hot/')].filter(() => this.#random.chance(0.8))
    const rows: Rows = [
      ...keys.map((key) => [key, this.#drawValue(0.03)] as const),
      ...keysOf('count/').map((key) => [key, 1_000] as const),
    ]
    await this.#write('for row in $rows { put (row[0]) row[1]; }', { rows }, rows)
    await this.run(20)
  }

  /** Makes `count` random calls. */
  async run(count: number): Promise<void> {
    const random = this.#random
    for (let call = 0; call < count; call += 1) {
      const key = random.pick(keysOf('hot/'))
      const counter = random.pick(keysOf('count/'))
      const owner = random.pick(keysOf('owner/'))
      const owned = owner.replace('owner', 'owned')
      const value = this.#drawValue(0.1)
      const put = () => this.#write('put $key $value;', { key, value }, [[key, value]])
      const ownership = (held: Value): Rows => [owner, owned].map((one) => [one, held])
      await random.pick([
        put,
        put,
        () => this.#write('delete $key;', { key }, [[key, null]]),
        () =>
          this.#write('put $counter (get $counter ?? 0) + 10;', { counter }, [
            [counter, Number(this.#model.get(counter)) + 10],
          ]),
        () =>
          this.#write(
            'put $owner $value ttl 24h; put $owned $value ttl $owner;',
            { owner, owned, value },
            ownership(value),
          ),
        () => this.#write('delete $owner;', { owner }, ownership(null)),
        () => this.#get(PREFIXES.map((prefix) => random.pick(keysOf(prefix)))),
        () => this.#scan(random.pick(keysOf(random.pick(PREFIXES))).slice(0, -1)),
        () => this.#renewBriefKey(),
      ])()
    }
  }

  /** Reads every present and absent key, both by lookup and by scan. */
  async verify(): Promise<void> {
    for (const prefix of PREFIXES) {
      await this.#get(keysOf(prefix))
      await this.#scan(prefix)
    }
  }

  /** Whether the store may contain this value. */
  allows(key: string, value: Value): boolean {
    return value === (this.#model.get(key) ?? null) || value === this.#doubtful.get(key)
  }

  /** A large value gets a block of several pages. */
  #drawValue(largeShare: number): string {
    const length = this.#random.chance(largeShare) ? this.#random.between(3_000, 10_000) : this.#random.between(10, 120)
    return ''.padEnd(length, `${this.#random.below(2 ** 32)} `)
  }

  async #write(text: string, parameters: Record<string, Value | Rows>, rows: Rows): Promise<void> {
    this.#doubtful = new Map(rows)
    await this.#call(text, parameters)
    for (const [key, value] of rows) this.#model.set(key, value)
    this.#doubtful.clear()
  }

  async #get(keys: readonly string[]): Promise<void> {
    const text = 'found = []; for name in $keys { found = found + [get (name)]; } return found;'
    const values = await this.#call<Value[]>(text, { keys })
    for (const [index, key] of keys.entries()) this.#check('get', key, values[index] ?? null)
  }

  async #scan(prefix: string): Promise<void> {
    const isReverse = this.#random.chance(0.3)
    const rows = await this.#call<Rows>(`return scan $prefix${isReverse ? ' reverse' : ''};`, { prefix })
    const found = new Map(rows)
    const keys = [...new Set([...this.#model.keys(), ...found.keys()])].filter((key) => key.startsWith(prefix)).sort()
    for (const key of keys) this.#check('scan', key, found.get(key) ?? null)
    const order = (isReverse ? keys.reverse() : keys).filter((key) => found.has(key))
    if (rows.some(([key], index) => key !== order[index]))
      throw new WrongAnswer(`scan of ${prefix} returned repeated, unrelated or unsorted keys`)
  }

  /** Rewrites a short-lived key, and checks that the key was not deleted early. Expiry is allowed to be late. */
  async #renewBriefKey(): Promise<void> {
    const text = 'found = exists "brief"; put "brief" 1 ttl 300ms; return [found, now(), expires "brief"];'
    const [exists, nowMs, expiresMs] = await this.#call<[boolean, number, number]>(text, {})
    if (!exists && nowMs < this.#briefExpiresMs)
      throw new WrongAnswer(`exists returned false at ${nowMs} for a key that expires at ${this.#briefExpiresMs}`)
    this.#briefExpiresMs = expiresMs
  }

  #check(read: string, key: string, found: Value): void {
    if (this.allows(key, found)) return
    const expected = this.#model.get(key) ?? null
    const show = (value: Value) => JSON.stringify(value).slice(0, 30)
    throw new WrongAnswer(`${read} returned ${show(found)} instead of ${show(expected)} for ${key}`)
  }

  async #call<T>(text: string, parameters: object): Promise<T> {
    return (await this.#db.run(text, parameters, { ...this.#options, reads: false })).value as T
  }
}
