/// <reference types="node" />

import { randomUUID, scrypt, timingSafeEqual } from 'node:crypto'
import { promisify } from 'node:util'
import { type Database, parseKey } from 'decree'
import { type Cart, type Job, jobPrefix, shop, shopClient, stockPrefix } from './shop.gen.js'

const JOB_MS = 30_000

/** The shop's data access layer. Each program in shop.decree is one transaction, and throws `ShopAbort` if it aborts. */
export class Shop {
  readonly #db: Database
  readonly #programs: ReturnType<typeof shopClient>

  constructor(db: Database) {
    this.#db = db
    this.#programs = shopClient(db)
  }

  async register(email: string, password: string): Promise<void> {
    const salt = randomUUID()
    await this.#programs.register({ email, account: { salt, hash: await hashOf(password, salt) } })
  }

  /** Returns a new session, or null if the address or the password is wrong. */
  async login(email: string, password: string): Promise<string | null> {
    const account = await this.#programs.attemptLogin({ email })
    if (account === null || !isEqual(await hashOf(password, account.salt), account.hash)) return null
    const session = randomUUID()
    await this.#programs.saveSession({ session, email })
    return session
  }

  /** Returns the session's customer and renews the session for an hour. Returns null if the session has expired. */
  customerOf(session: string): Promise<string | null> {
    return this.#programs.customerOf({ session })
  }

  putInCart(email: string, item: string, count: number): Promise<Cart> {
    return this.#programs.putInCart({ email, item, count })
  }

  /** Atomically deducts the cart's items from the stock, and returns the order number. */
  order(email: string): Promise<number> {
    return this.#programs.order({ email })
  }

  /** Yields the current stock, and then every change to it. */
  async *stock(signal: AbortSignal): AsyncGenerator<Record<string, unknown>> {
    for await (const { changes } of this.#db.watch(stockPrefix(), { after: 0, signal })) {
      yield Object.fromEntries(changes.map(({ key, value }) => [parseKey(key)[1], value]))
    }
  }

  /**
   * Processes jobs until `signal` is aborted. Any number of workers can run concurrently. If a worker fails, another
   * takes over its job after `JOB_MS`, so a job may be processed twice.
   */
  async work(confirm: (job: Job) => Promise<void>, signal: AbortSignal): Promise<void> {
    const options = { signal, timeoutMs: Number.POSITIVE_INFINITY }
    while (!signal.aborted) {
      // Unlike `shopClient`, `shop` also returns the revision, from which we watch for new jobs.
      const taken = await shop(this.#db).takeJob({ leaseMs: JOB_MS }, options)
      if (!taken.complete) continue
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
      for await (const { changes } of this.#db.watch(jobPrefix(), { after, signal: enough })) {
        if (changes.some(({ value }) => value !== null)) return
      }
    } catch (error) {
      if (!enough.aborted) throw error
    }
  }
}

async function hashOf(password: string, salt: string): Promise<string> {
  const hash = (await promisify(scrypt)(password, salt, 32)) as Buffer
  return hash.toString('hex')
}

function isEqual(one: string, other: string): boolean {
  return timingSafeEqual(Buffer.from(one), Buffer.from(other))
}
