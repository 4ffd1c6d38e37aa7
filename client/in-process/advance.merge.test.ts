import { afterEach, beforeEach, expect, test } from 'vitest'
import type { LocalNode } from '../../node/runtime/local.ts'
import { waitFor } from '../../test/support/wait.ts'
import type { Database } from '../database.ts'
import { type Cluster, startCluster } from '../local.ts'

const HOUR_MS = 3_600_000
let cluster: Cluster
let db: Database

beforeEach(async () => {
  cluster = await startCluster({ rotateMs: 0 })
  db = await cluster.connect()
})

afterEach(() => cluster.close())

const timeMs = async () => Number((await db.run('return now();')).value)

test('advancing the clock expires keys, including after a leader change', async () => {
  for (const leader of ['the first', 'the next']) {
    await db.put('brief', leader, { ttlMs: HOUR_MS })
    await db.put('long', leader, { ttlMs: 2 * HOUR_MS })
    const beganMs = await timeMs()
    await cluster.advance(HOUR_MS - 60_000)
    expect([await db.get('brief'), await db.get('long')]).toEqual([leader, leader])
    await cluster.advance(60_000)
    expect([await db.get('brief'), await db.get('long')]).toEqual([null, leader])
    expect(await timeMs()).toBeGreaterThanOrEqual(beganMs + HOUR_MS)
    const node = await cluster.leader()
    await node.kill()
    expect(await timeMs()).toBeGreaterThanOrEqual(beganMs + HOUR_MS)
    await node.restart()
  }
})

test('advancing the clock expires keys that were only just written', async () => {
  for (let n = 0; n < 20; n += 1) {
    await db.put('brief', n, { ttlMs: HOUR_MS })
    await cluster.advance(HOUR_MS)
    expect(await db.get('brief')).toBe(null)
  }
})

test('a lock passes to the next caller, as if its holder had been paused', async () => {
  const first = await db.lock('report')
  const next = db.lock('report')
  await cluster.advance(10_000)
  expect((await next).token).toBeGreaterThan(first.token)
  await new Promise((resolve) => {
    if (first.signal.aborted) resolve(undefined)
    else first.signal.addEventListener('abort', resolve)
  })
})

test('a connection keeps working after its session expires', async () => {
  await db.put('k', 1)
  await cluster.advance(24 * HOUR_MS)
  await db.put('k', 2)
  expect(await db.get('k')).toBe(2)
})

test.each([-1, 0.5, Number.NaN, Number.POSITIVE_INFINITY])('advance rejects %s', async (ms) => {
  await expect(cluster.advance(ms)).rejects.toMatchObject({ code: 'invalid_argument' })
})

test('a write after two idle hours commits once, even if the leader fails during it', async () => {
  const add = () => db.run('put "n" get "n" + 1;')
  await add()
  await cluster.advance(2 * HOUR_MS)
  const leader = await cluster.leader()
  const { running } = leader as LocalNode
  await waitFor('the session to expire', async () => (await running?.status(false))?.held?.sessions === 0)
  await Promise.all([add(), leader.kill()])
  expect(await db.get('n')).toBe(2)
})

test('advancing the clock expires keys immediately after a restart of all nodes', async () => {
  await db.put('brief', 1, { ttlMs: HOUR_MS })
  await Promise.all(cluster.nodes.map((node) => node.kill()))
  await Promise.all(cluster.nodes.map((node) => node.restart()))
  await cluster.advance(HOUR_MS)
  expect(await db.get('brief')).toBe(null)
})
