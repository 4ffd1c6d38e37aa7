import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import type { Database, Input } from '../../client/index.ts'
import { type Cluster, startCluster } from '../../client/local.ts'
import { waitFor } from '../support/wait.ts'
import { readPage } from './blocks.ts'

// Readers copy the recipes unchanged, so these tests run them on much data, and after an outage.

const RECIPES = new Map(readPage('docs/recipes.md').blocks.map(({ note, text }) => [note, text]))
const HOUR_MS = 3_600_000
/** How long expiry is paused after an outage. */
const PAUSE_MS = 10_000

let cluster: Cluster
let db: Database

beforeEach(async () => {
  cluster = await startCluster({ nodes: 1 })
  db = await cluster.connect()
})
afterEach(() => cluster.close())

async function run<T>(recipe: string, given: Readonly<Record<string, Input>>): Promise<T> {
  const { status, value } = await db.run(RECIPES.get(recipe) ?? recipe, given, { timeoutMs: 50_000 })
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

describe('the reliable queue', () => {
  interface Job {
    readonly id: string
    readonly item: { readonly n: number }
    readonly attempt: number
  }
  const queue = 'jobs'
  const take = (ms = HOUR_MS) => run<Job | null>('take', { queue, ms, attempts: 3 })
  const failedJob = () => run<Job | null>('failed-job', { queue })

  it.each([
    [1_000, 10],
    [100, 100_000],
    [3, 2_000_000],
  ])('hands out %d reserved jobs of %d bytes again after an outage', async (count, bytes) => {
    const push = (n: number) => run('push', { queue, item: { n, page: 'x'.repeat(bytes) } })
    await repeat(count, push)
    await repeat(count, () => take())
    await push(count)
    await outage(0)
    await cluster.advance(HOUR_MS + 1)
    const attempts: number[] = []
    await repeat(50, async () => {
      for (let job = await take(); job !== null; job = await take()) {
        attempts[job.item.n] = job.attempt
        expect(await run('extend', { id: job.id, ms: HOUR_MS })).toBe(true)
        expect(await run('finish', { id: job.id })).toBe(true)
      }
    })
    expect(attempts).toEqual([...Array(count).fill(2), 1])
    expect(await db.count('jobs/')).toBe(1)
  })

  it('finds the one expired reservation among those of 1,000 workers', async () => {
    await repeat(1_001, (n) => run('push', { queue, item: { n } }))
    await repeat(1_000, () => take())
    const lost = await take(-1)
    expect(await take()).toMatchObject({ item: lost?.item, attempt: 2 })
  })

  it('sets aside a job that kills every worker, and continues with the next job', async () => {
    for (const n of [0, 1]) await run('push', { queue, item: { n } })
    for (const attempt of [1, 2, 3]) {
      expect(await take()).toMatchObject({ item: { n: 0 }, attempt })
      expect(await failedJob()).toBe(null)
      await cluster.advance(HOUR_MS + 1)
    }
    expect(await take()).toMatchObject({ item: { n: 1 } })
    expect(await take()).toBe(null)
    const failed = await failedJob()
    expect(failed?.item).toEqual({ n: 0 })
    expect(await run('finish', { id: failed?.id ?? '' })).toBe(true)
    expect(await failedJob()).toBe(null)
  })

  it('rejects an item that is nested too deeply to be taken', async () => {
    const nested = (depth: number): Input => (depth === 0 ? 1 : [nested(depth - 1)])
    await expect(run('push', { queue, item: nested(31) })).rejects.toMatchObject({ code: 'limit_exceeded' })
    await run('push', { queue, item: nested(30) })
    expect((await take())?.item).toEqual(nested(30))
  })
})

describe('the rate limiters', () => {
  const slide = (limit: number, ms: number) =>
    run<{ allowed: boolean; wait: number }>('sliding-window', { key: 'slide/ann', limit, ms })

  it('allow exactly 40,000 calls in a sliding window, and leave no keys behind', async () => {
    const answers = await repeat(40_010, () => slide(40_000, HOUR_MS))
    expect(answers.filter(({ allowed }) => allowed)).toHaveLength(40_000)
    await cluster.advance(HOUR_MS)
    expect(await db.count('slide/')).toBe(0)
    expect(await slide(40_000, HOUR_MS)).toEqual({ allowed: true, wait: 0 })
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
    const fixed = () => run('fixed-window', { key: 'rate/ann', limit: 1, ms: 200 })
    await Promise.all([slide(1, 200), fixed()])
    await outage(200)
    expect([(await slide(1, 200)).allowed, await fixed()]).toEqual([true, true])
  })
})

describe('the lock', () => {
  it('survives an outage if it is renewed, and then passes 2,000 dead waiters', async () => {
    const join = (ms: number) => run<{ place: string }>('lock', { name: 'report', owner: '', ms })
    const holder = await join(HOUR_MS)
    await repeat(2_000, () => join(HOUR_MS))
    const last = await join(2 * HOUR_MS)
    await run('renew', { place: holder.place, ms: 1_000 })
    await outage(1_200)
    const lead = { place: holder.place, leader: 'leader/report', value: 'ann', ms: HOUR_MS }
    expect(await run('lead', lead)).toEqual([])
    await cluster.advance(HOUR_MS + PAUSE_MS)
    expect(await run('renew', { place: last.place, ms: HOUR_MS })).toEqual([])
    expect(await db.get('leader/report')).toBe(null)
  })
})

describe('at the limit that the manual names,', () => {
  it('the leaderboard finds the best player', async () => {
    await repeat(4_000, (n) => run('add-points', { board: 'b', player: `p${n}`, points: (n * 7_919) % 4_000 }))
    expect(await run('best-players', { board: 'b', count: 1 })).toEqual([[expect.any(String), 3_999]])
  })

  it('entries are loaded, and read as a page', async () => {
    const entries = Array.from({ length: 4_000 }, (_, n) => [`item/${10_000 + n}`, n])
    expect(await run('load', { entries })).toBe(4_000)
    const page = await run('page', { prefix: 'item/', after: null, size: 3_999 })
    expect(page).toEqual({ entries: entries.slice(0, -1), next: 'item/13998' })
  })

  it('a folder is moved to the deepest level', async () => {
    let parent = 'root'
    for (let level = 0; level < 50; level += 1) parent = await run('add-folder', { parent, name: 'a' })
    const id = await run<string>('add-folder', { parent: 'root', name: 'b' })
    await run('move-folder', { id, parent, name: 'b' })
    expect(await db.get(`in/${parent}/b`)).toBe(id)
  })
})

describe('with 5,000 records, and after an outage,', () => {
  it('a repeated order returns its first answer', async () => {
    await db.put('stock/apples', 5_000)
    const order = (n: number) => run('order', { request: `r${n}`, item: 'apples', count: 1 })
    const answers = await repeat(5_000, order)
    await outage(0)
    expect(await repeat(5_000, order)).toEqual(answers)
  })

  it('overlapping bookings are rejected', async () => {
    const hour = (n: number) => new Date(Date.UTC(2030, 0, 1, n)).toISOString()
    const booking = (n: number) => ({ room: 'blue', from: hour(n), to: hour(n + 1), name: 'Ann' })
    await repeat(5_000, (n) => run('book', booking(n)))
    await outage(0)
    expect((await db.run(RECIPES.get('book') ?? '', booking(2_500))).status).toBe('aborted')
    expect(await run('bookings-of-day', { room: 'blue', day: '2030-05-01' })).toHaveLength(24)
  })
})
