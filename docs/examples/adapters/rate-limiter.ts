import { createRequire } from 'node:module'
import { type Database, DecreeError, type Input, type Value } from 'decree'
import { type IRateLimiterStoreOptions, RateLimiterRes, type RateLimiterStoreAbstract } from 'rate-limiter-flexible'

// The package exports only the type of this class.
const path = 'rate-limiter-flexible/lib/RateLimiterStoreAbstract.js'
const Limiter: typeof RateLimiterStoreAbstract = createRequire(import.meta.url)(path)

const TEN_YEARS_MS = 3_650 * 86_400_000
/** Long enough for the cluster to replace a failed leader. */
const TIMEOUT_MS = 1_000

const STATE = `
  ends = expires $key;
  left = -1;
  if ends != null { left = max(ends - now(), 0); }
  return [get $key, left];`
const CONSUME = `
  points = get $key;
  if $reset { points = null; }
  if points == null { put $key $points ttl $ms; } else { put $key points + $points ttl keep; }
  ${STATE}`

export class DecreeLimiter extends Limiter {
  readonly #db: Database
  /** The error that began the current outage. */
  #outage: DecreeError | undefined

  constructor(db: Database, options: Omit<IRateLimiterStoreOptions, 'storeClient'>) {
    super({ ...options, storeClient: db })
    this.#db = db
  }

  async #run<T extends Value>(text: string, parameters: Record<string, Input>) {
    if (this.#outage !== undefined) throw this.#outage
    try {
      return (await this.#db.run<T>(text, parameters, { timeoutMs: TIMEOUT_MS })).value
    } catch (error) {
      if (error instanceof DecreeError && error.code === 'timeout' && this.#outage === undefined) {
        this.#outage = error
        // One call in the background waits for the cluster to return.
        const end = () => {
          this.#outage = undefined
        }
        this.#db.revision({ timeoutMs: Infinity }).then(end, end)
      }
      throw error
    }
  }

  async _upsert(key: string, points: number, ms: number, reset: boolean) {
    // Decree accepts whole milliseconds, up to 10 years. A duration of 0 never expires.
    const ttl = ms > 0 ? Math.min(Math.ceil(ms), TEN_YEARS_MS) : null
    return this.#run(CONSUME, { key, points, ms: ttl, reset })
  }

  async _get(key: string) {
    const value = await this.#run<[points: number | null, left: number]>(STATE, { key })
    return value[0] === null ? null : value
  }

  async _delete(key: string) {
    return this.#run('found = exists $key; delete $key; return found;', { key })
  }

  _getRateLimiterRes(_key: string, changed: number, [consumed, left]: [number, number]) {
    return new RateLimiterRes(Math.max(this.points - consumed, 0), left, consumed, consumed === changed)
  }
}
