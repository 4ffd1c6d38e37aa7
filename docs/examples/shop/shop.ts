/// <reference types="node" />

import { randomUUID, scrypt, timingSafeEqual } from 'node:crypto'
import { promisify } from 'node:util'
import { type Database, type LiveOptions, readModule } from 'decree'
import type { Admin } from 'decree/admin'
import { type Cart, type History, type Job, type Storefront, shopClient, shopLive } from './shop.gen.js'
import { type WorkerOptions, work } from './worker.js'

/** Deploys the module to a test's cluster. A release runs `decree-client deploy` instead. */
export async function deploy({ modules }: Pick<Admin, 'modules'>): Promise<void> {
  await modules.deploy(await readModule(new URL('shop', import.meta.url)))
}

/** The shop's data access layer. Each program in shop/ is one transaction, and throws `ShopAbort` if it aborts. */
export class Shop {
  readonly #programs: ReturnType<typeof shopClient>
  readonly #live: ReturnType<typeof shopLive>

  constructor(db: Database) {
    this.#programs = shopClient(db, { stored: true })
    this.#live = shopLive(db, { stored: true })
  }

  async addItem(item: string, left: number): Promise<void> {
    await this.#programs.addItem({ item, left })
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
    return this.#programs.placeOrder({ email })
  }

  history(email: string, cursor: string | null): Promise<History> {
    return this.#programs.history({ email, cursor })
  }

  /** Yields the storefront now, and again whenever it changes. */
  storefront(options: LiveOptions): AsyncIterable<Storefront> {
    return this.#live.storefront({}, options)
  }

  /** Schedules the nightly report. Every process can call this when it starts. */
  async scheduleReport(): Promise<void> {
    await this.#programs.scheduleDaily({ name: 'report', task: { kind: 'report' }, at: '02:30', zone: 'Europe/Berlin' })
  }

  /** Processes jobs until `signal` is aborted. Failed attempts are retried, so a job may be processed twice. */
  work(handle: WorkerOptions<Job>['handle'], signal: AbortSignal): Promise<void> {
    return work({ jobs: this.#programs, live: this.#live, handle, signal })
  }
}

async function hashOf(password: string, salt: string): Promise<string> {
  const hash = (await promisify(scrypt)(password, salt, 32)) as Buffer
  return hash.toString('hex')
}

function isEqual(one: string, other: string): boolean {
  return timingSafeEqual(Buffer.from(one), Buffer.from(other))
}
