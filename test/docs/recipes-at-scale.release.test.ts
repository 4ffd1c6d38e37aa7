import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import type { Database, Input } from '../../client/index.ts'
import { type Cluster, startCluster } from '../../client/local.ts'
import { LEAD, LOCK, RENEW } from '../../client/lock/programs.ts'
import { rounds } from '../support/rounds.ts'
import { waitFor } from '../support/wait.ts'
import { recipes } from './blocks.ts'

// Readers copy the recipes unchanged, so these tests run them on much data, and after an outage.

/** Even the smaller number is more than one transaction can read. */
const RECORDS = rounds(100_000, 5_000)
const HOUR_MS = 3_600_000
/** How long expiry is paused after an outage. */
const PAUSE_MS = 10_000

let cluster: Cluster
let db: Database

beforeEach(async () => {
  cluster = await startCluster({ nodes: 1 })
  db = await cluster.connect()
  for (const source of recipes()) await cluster.modules.deploy(source)
})
afterEach(() => cluster.close())

/** `program` is the name of a recipe's program, or a text. */
async function run<T>(program: string, given: Readonly<Record<string, Input>> = {}): Promise<T> {
  const options = { timeoutMs: 50_000 }
  const { status, value } = await (program.includes(';')
    ? db.run(program, given, options)
    : db.call(program, given, options))
  expect(status).toBe('committed')
  return value as T
}

/** Makes `count` calls, 500 at a time. */
async function repeat<T>(count: number, call: (n: number) => Promise<T>): Promise<T[]> {
  const all: T[] = []
  while (all.length < count) {
    const length = Math.min(500, count - all.length)
    all.push(...(await Promise.all(Array.from({ length }, (_, n) => call(all.length + n)))))
  }
  return all
}

/** Stops the cluster for `ms`. Expiry is paused when this function returns. */
async function outage(ms: number): Promise<void> {
  const [node] = cluster.nodes
  await node?.kill()
  const untilMs = Date.now() + ms
  await waitFor('the end of the outage', () => Date.now() > untilMs)
  await node?.restart()
}

describe('the queue', () => {
  type Job = { readonly number: number; readonly attempts: number }
  const take = () => run<Job | null>('jobs.takeJob')

  it.each([
    [1_000, 10],
    [100, 100_000],
    [3, 2_000_000],
  ])('hands out %d reserved jobs of %d bytes again after an outage', async (count, bytes) => {
    const add = () => run('jobs.addJob', { task: 'x'.repeat(bytes) })
    await repeat(count, add)
    await repeat(count, take)
    await add()
    await outage(0)
    await cluster.advance(HOUR_MS)
    const seen: number[] = []
    await repeat(50, async () => {
      for (let job = await take(); job !== null; job = await take()) {
        const { number, attempts } = job
        seen[number - 1] = attempts
        expect(await run('jobs.extendJob', { number, attempts })).toBe(true)
        await run('jobs.finishJob', { number })
      }
    })
    expect(seen).toEqual([...Array(count).fill(2), 1])
    expect(await db.count('jobs/')).toBe(1)
  })

  it('sets aside a job that kills every worker, and continues with the next job', async () => {
    await run('jobs.addJob', { task: 'fatal' })
    for (let attempts = 1; attempts <= 25; attempts += 1) {
      expect(await take()).toMatchObject({ task: 'fatal', attempts })
      expect(await run('jobs.failedJobs')).toMatchObject({ items: [] })
      await cluster.advance(4 * HOUR_MS)
    }
    await run('jobs.addJob', { task: 'next' })
    expect(await take()).toMatchObject({ task: 'next' })
    expect(await take()).toBe(null)
    expect(await run('jobs.failedJobs')).toMatchObject({ items: [{ number: 1, lastError: 'the reservation expired' }] })
    await run('jobs.finishJob', { number: 1 })
    expect(await run('jobs.failedJobs')).toMatchObject({ items: [] })
  })
})

describe('the rate limiters', () => {
  const slide = (calls: number, ms: number) =>
    run<{ allowed: boolean; waitMs: number }>('rates.slidingWindow', { user: 'ann', calls, ms })

  it('allow exactly 40,000 calls in a sliding window, and leave no keys behind', async () => {
    const answers = await repeat(40_010, () => slide(40_000, HOUR_MS))
    expect(answers.filter(({ allowed }) => allowed)).toHaveLength(40_000)
    await cluster.advance(HOUR_MS)
    expect(await db.count('rates/')).toBe(0)
    expect(await slide(40_000, HOUR_MS)).toEqual({ allowed: true, waitMs: 0 })
  })

  it('free the slots of a sliding window one at a time', async () => {
    const allowed: boolean[] = []
    for (let step = 0; step < 9; step += 1) {
      allowed.push((await slide(2, HOUR_MS)).allowed)
      await cluster.advance(0.3 * HOUR_MS)
    }
    expect(allowed).toEqual([true, true, false, false, true, true, false, false, true])
  })

  it('start a new window after an outage, although the old keys have not expired yet', async () => {
    const fixed = () => run('rates.fixedWindow', { user: 'ann', calls: 1, ms: 200 })
    await Promise.all([slide(1, 200), fixed()])
    await outage(200)
    expect([(await slide(1, 200)).allowed, await fixed()]).toEqual([true, true])
  })
})

describe('the lock', () => {
  it('survives an outage if it is renewed, and then passes 2,000 dead waiters', async () => {
    const join = (ms: number) => run<{ place: string }>(LOCK, { name: 'report', owner: '', ms })
    const holder = await join(HOUR_MS)
    await repeat(2_000, () => join(HOUR_MS))
    const last = await join(2 * HOUR_MS)
    await run(RENEW, { place: holder.place, ms: 1_000 })
    await outage(1_200)
    const lead = { place: holder.place, leader: 'leader/report', value: 'ann', ms: HOUR_MS }
    expect(await run(LEAD, lead)).toEqual([])
    await cluster.advance(HOUR_MS + PAUSE_MS)
    expect(await run(RENEW, { place: last.place, ms: HOUR_MS })).toEqual([])
    expect(await db.get('leader/report')).toBe(null)
  })
})

describe('at the limit that the manual names,', () => {
  it('products are loaded, and read as a page', async () => {
    const products = Array.from({ length: 2_000 }, (_, id) => ({ id, name: `product ${id}` }))
    await run('catalog.load', { products })
    expect(await run('catalog.list', { size: 1_000 })).toMatchObject({ items: products.slice(0, 1_000) })
  })

  it('a folder is moved to the deepest level', async () => {
    let parent = 'root'
    for (let level = 0; level < 50; level += 1) parent = await run('folders.add', { parent, name: 'a' })
    const id = await run<string>('folders.add', { parent: 'root', name: 'b' })
    await run('folders.move', { id, parent, name: 'b' })
    expect(await db.get(`folders/${id}`)).toMatchObject({ parent })
  })
})

describe('with 5,000 records, and after an outage,', () => {
  it('a repeated order returns its first answer', async () => {
    await db.put('orders/stock/apples', 5_000)
    const order = (n: number) => run('orders.order', { request: `r${n}`, item: 'apples', count: 1 })
    const answers = await repeat(5_000, order)
    await outage(0)
    expect(await repeat(5_000, order)).toEqual(answers)
  })

  it('overlapping bookings are rejected', async () => {
    const hour = (n: number) => new Date(Date.UTC(2030, 0, 1, n)).toISOString()
    const booking = (n: number) => ({ room: 'blue', from: hour(n), to: hour(n + 1), name: 'Ann' })
    await repeat(5_000, (n) => run('rooms.book', booking(n)))
    await outage(0)
    expect((await db.call('rooms.book', booking(2_500))).status).toBe('aborted')
    expect(await run('rooms.startingOn', { room: 'blue', day: '2030-05-01' })).toHaveProperty('items.length', 24)
  })
})

describe(`with ${RECORDS} records,`, () => {
  /** Runs `statement` for each `n` below `RECORDS`. */
  async function fill(statement: string): Promise<void> {
    for (let start = 0; start < RECORDS; start += 500)
      await run(`for i in range(500) { n = $start + i; ${statement}; }`, { start })
  }

  async function countInPages(program: string, given: Readonly<Record<string, Input>>): Promise<number> {
    let count = 0
    for (let cursor: string | null = ''; cursor !== null; ) {
      const page: { items: unknown[]; next: string | null } = await run(program, { ...given, cursor })
      count += page.items.length
      cursor = page.next
    }
    return count
  }

  it('the wallets have a total', async () => {
    await fill('put key("wallets", str(n)) {cents: 2}')
    await run('wallets.transfer', { from: '1', to: '2', cents: 1 })
    expect(await run('wallets.total')).toBe(2 * RECORDS)
  })

  it('the queue finds the one expired reservation', async () => {
    await fill(`put key("jobs", "job", n)
      {number: n, task: "", attempts: 1, exhausted: false, dueAt: now() + (n == 4500 ? 0 : 1h)}`)
    expect(await run('jobs.takeJob')).toMatchObject({ number: 4_500, attempts: 2 })
    expect([await run('jobs.takeJob'), await run('jobs.failedJobs')]).toEqual([null, { items: [], next: null }])
  })

  it('the queue finds the one job that has not failed', async () => {
    await fill('put key("jobs", "job", n) {number: n, task: "", attempts: 1, exhausted: n != 4500, dueAt: n}')
    expect([await run('jobs.takeJob'), await run('jobs.takeJob')]).toMatchObject([{ number: 4_500 }, null])
  })

  it('the leaderboard finds the best player', async () => {
    await fill('put key("scores", "b", str(n)) {player: str(n), points: n}')
    await run('scores.addPoints', { board: 'b', player: '7', points: RECORDS })
    const { best, players } = await run<{ best: unknown[]; players: number }>('scores.top', { board: 'b' })
    expect([best[0], players]).toEqual([{ player: '7', points: RECORDS + 7 }, RECORDS])
  })

  it("a day's bookings are listed", async () => {
    await fill('t = time("2030-05-01") + n; put key("rooms", "blue", t) {begin: t, end: t + 1, name: ""}')
    await run('rooms.book', { room: 'blue', from: '2030-05-02', to: '2030-05-03', name: 'Ann' })
    expect(await countInPages('rooms.startingOn', { room: 'blue', day: '2030-05-01' })).toBe(RECORDS)
  })

  it('a folder is renamed and listed, but not removed', async () => {
    const id = await run<string>('folders.add', { parent: 'root', name: 'a' })
    await fill(`put key("folders", str(n)) {id: str(n), parent: "${id}", name: str(n)}`)
    await run('folders.move', { id, parent: 'root', name: 'b' })
    expect((await db.call('folders.remove', { id })).value).toBe('not_empty')
    expect(await countInPages('folders.children', { parent: id })).toBe(RECORDS)
  })

  it.each(['owned', 'swept'])("the module %s deletes an article's comments", async (name) => {
    const article = `key("${name}", "article", 1)`
    await run(`put ${article} "text";`)
    await fill(`put key("${name}", "comment", 1, n) "hello" ttl ${name === 'owned' ? article : null}`)
    await run(`${name}.remove`, { id: 1 })
    for (let hasMore = name === 'swept'; hasMore; ) hasMore = await run('swept.sweep')
    expect(await db.count(`${name}/`, { timeoutMs: 50_000 })).toBe(0)
  })

  it('the batch gets past whole pages of bad invoices', async () => {
    await fill('put key("invoices", "invoice", str(n)) {state: "open"}')
    await db.put('invoices/invoice/good', { customer: 'ann', cents: 0, state: 'open' })
    const ids: string[] = []
    for (let cursor: string | null = ''; cursor !== null; ) {
      const page: { ids: string[]; next: string | null } = await run('invoices.listOpen', { cursor })
      ids.push(...page.ids)
      cursor = page.next
    }
    expect(ids.indexOf('good')).toBe(RECORDS)
  })

  it('the search lists all names with a prefix', async () => {
    await fill('name = str(n % 10) + str(n); put key("contacts", n) {id: n, name, upperName: name}')
    expect(await countInPages('contacts.search', { prefix: '7' })).toBe(RECORDS / 10)
  })

  it('expired reservations become available again', async () => {
    const hold = { item: 'tea', cart: 'last' }
    await run('holds.addStock', { item: 'tea', units: RECORDS + 1 })
    await fill('put key("holds", "hold", "tea", str(n)) {units: 1} ttl 10m')
    await run('holds.reserve', { ...hold, units: 1 })
    expect(await run('holds.available', { item: 'tea' })).toBe(0)
    await cluster.advance(HOUR_MS)
    expect(await db.count('holds/hold/', { timeoutMs: 50_000 })).toBe(0)
    expect(await run('holds.available', { item: 'tea' })).toBe(RECORDS + 1)
    expect((await db.call('holds.buy', hold)).value).toBe('not_reserved')
  })

  it('the catalog is listed', async () => {
    await fill('put key("catalog", n) {id: n, name: str(n)}')
    expect(await countInPages('catalog.list', { size: 1_000 })).toBe(RECORDS)
  })
})
