import { randomUUID, scrypt, timingSafeEqual } from 'node:crypto'
import { promisify } from 'node:util'
import type { CallResult, Database } from 'decree'
import { shop } from './shop.decree.ts'

const JOB_MS = 30_000

/** Maps each item to its quantity. */
export type Cart = Readonly<Record<string, number | bigint>>

/** An order whose confirmation must be sent to the customer. */
export interface Job {
  readonly email: string
  readonly number: number | bigint
  readonly cart: Cart
}

/** The shop's data access layer. Each program in shop.decree is one transaction. */
export class Shop {
  readonly #db: Database
  readonly #programs: ReturnType<typeof shop>

  constructor(db: Database) {
    this.#db = db
    this.#programs = shop(db)
  }

  /** Returns false if an account with this email address already exists. */
  async register(email: string, password: string): Promise<boolean> {
    const salt = randomUUID()
    const account = { id: randomUUID(), salt, hash: await hashOf(password, salt) }
    const { status } = await this.#programs.register({ email, account })
    return status === 'committed'
  }

  /** Returns a new session, or the reason why the login was rejected. */
  async login(email: string, password: string): Promise<{ session: string } | { refused: 'wrong' | 'too often' }> {
    const attempt = await this.#programs.attemptLogin({ email })
    if (attempt.status === 'aborted') return { refused: 'too often' }
    const account = completed(attempt).value
    if (account === null || !isEqual(await hashOf(password, account.salt), account.hash)) return { refused: 'wrong' }
    const session = randomUUID()
    await this.#programs.saveSession({ session, email })
    return { session }
  }

  /** Returns the session's customer and renews the session for an hour. Returns null if the session has expired. */
  async customerOf(session: string): Promise<string | null> {
    return completed(await this.#programs.customerOf({ session })).value
  }

  async putInCart(email: string, item: string, count: number): Promise<Cart> {
    return completed(await this.#programs.putInCart({ email, item, count })).value
  }

  /** Atomically deducts the cart's items from the stock. Returns the order number, or reports what is missing. */
  async order(email: string): Promise<{ number: number } | { missing: string }> {
    const result = await this.#programs.order({ email })
    return result.status === 'aborted' ? { missing: String(result.value) } : { number: Number(completed(result).value) }
  }

  /** Yields the current stock, and then every change to it. */
  async *stock(signal: AbortSignal): AsyncGenerator<Record<string, unknown>> {
    for await (const { changes } of this.#db.watch('stock/', { after: 0, signal })) {
      yield Object.fromEntries(changes.map(({ key, value }) => [key.slice('stock/'.length), value]))
    }
  }

  /**
   * Processes jobs until `signal` is aborted. Any number of workers can run concurrently. If a worker fails, another
   * takes over its job after `JOB_MS`, so a job may be processed twice.
   */
  async work(confirm: (job: Job) => Promise<void>, signal: AbortSignal): Promise<void> {
    const options = { signal, timeoutMs: Number.POSITIVE_INFINITY }
    while (!signal.aborted) {
      const taken = completed(await this.#programs.takeJob({ leaseMs: JOB_MS }, options))
      if (taken.value === null) {
        await this.#newJob(taken.revision, signal)
        continue
      }
      await confirm(taken.value)
      await this.#programs.finishJob({ number: taken.value.number }, options)
    }
  }

  /** Resolves when there is a new job, or when another worker may have failed. */
  async #newJob(after: bigint, signal: AbortSignal): Promise<void> {
    const enough = AbortSignal.any([signal, AbortSignal.timeout(JOB_MS)])
    try {
      for await (const { changes } of this.#db.watch('job/', { after, signal: enough })) {
        if (changes.some(({ value }) => value !== null)) return
      }
    } catch (error) {
      if (!enough.aborted) throw error
    }
  }
}

/** Throws if the program has aborted, or if its value was too large to be kept for a retry. */
function completed<T>(result: CallResult<T>) {
  if (result.complete) return result
  throw new Error(`the program ${result.status} without returning a value`)
}

async function hashOf(password: string, salt: string): Promise<string> {
  const hash = (await promisify(scrypt)(password, salt, 32)) as Buffer
  return hash.toString('hex')
}

function isEqual(one: string, other: string): boolean {
  return timingSafeEqual(Buffer.from(one), Buffer.from(other))
}
