import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import type { LocalNode } from '../../node/runtime/local.ts'
import { waitFor } from '../../test/support/wait.ts'
import type { Database } from '../database.ts'
import { startCluster } from '../local.ts'

const START_MS = Date.parse('2024-01-31T23:50:00Z')
const INVALID = { code: 'invalid_argument' }

afterEach(() => void vi.useRealTimers())

const now = async (db: Database) => (await db.run('return now();')).value

test.each([
  ['the option clock', { clock: new Date(START_MS) }, undefined],
  ['a mocked Date', {}, { now: START_MS, toFake: ['Date' as const] }],
  ['fake timers', {}, { now: START_MS }],
  ['the option clock and fake timers', { clock: START_MS }, { now: 2 * START_MS }],
])('with %s, a key expires at its exact millisecond', async (_, options, faked) => {
  if (faked) vi.useFakeTimers(faked)
  await using cluster = await startCluster({ nodes: 1, ...options })
  const db = await cluster.connect()
  await db.put('hold', 1, { ttlMs: 600_000 })
  expect(await now(db)).toBe(START_MS)
  await cluster.advance(599_999)
  expect([await now(db), await db.has('hold')]).toEqual([START_MS + 599_999, true])
  await cluster.advance(1)
  expect([await now(db), await db.has('hold')]).toEqual([START_MS + 600_000, false])
})

test('a stopped clock keeps its time through an election, a restart and a new member', async () => {
  await using cluster = await startCluster({ rotateMs: 0 })
  const db = await cluster.connect()
  await db.put('k', 1)
  const stoppedMs = cluster.stopClock()
  const leader = await cluster.leader()
  await leader.kill()
  await db.put('k', 2)
  expect(await now(db)).toBe(stoppedMs)
  await cluster.setClock(stoppedMs + 5)
  await leader.restart()
  await cluster.add()
  await (await cluster.leader()).stop()
  await db.put('k', 3)
  expect(await now(db)).toBe(stoppedMs + 5)
})

test('locks, tokens and sessions follow the clock', async () => {
  await using cluster = await startCluster({ nodes: 1, clock: START_MS })
  const db = await cluster.connect()
  const first = await db.lock('report')
  const next = db.lock('report')
  await cluster.tokens.add({ name: 'ops', admin: true })
  const { secret } = await cluster.tokens.add({ name: 'app', read: [''], expires: new Date(START_MS + 20_000) })
  const app = await cluster.connect({ token: secret })
  await cluster.advance(10_000)
  const second = await next
  expect(second.token).toBeGreaterThan(first.token)
  await second.release()
  expect(await app.get('k')).toBe(null)
  await cluster.advance(10_000)
  await expect(app.get('k')).rejects.toMatchObject({ code: 'not_allowed' })
  await db.put('k', 1)
  await cluster.setClock(new Date('9999-12-31T23:59:59.999Z'))
  const { running } = (await cluster.leader()) as LocalNode
  await waitFor('the sessions to expire', async () => (await running?.status(false))?.held?.sessions === 0)
  await db.put('k', 2, { ttlMs: 1_000 })
  expect(await db.get('k')).toBe(2)
})

test('the clock never goes back, and advances from the time of the stored data', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'decree-clock-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const futureMs = Date.parse('2200-01-01')
  {
    await using cluster = await startCluster({ nodes: 1, directory, clock: futureMs })
    await (await cluster.connect()).put('hold', 1, { ttlMs: 600_000 })
    await expect(cluster.setClock(futureMs - 1)).rejects.toThrow('cannot go back from 2200-01-01')
  }
  await expect(startCluster({ nodes: 1, directory, clock: START_MS })).rejects.toThrow('cannot go back')
  await using cluster = await startCluster({ nodes: 1, directory })
  await cluster.advance(600_000)
  expect(await (await cluster.connect()).has('hold')).toBe(false)
})

test.each([0, 1.5, new Date(Number.NaN), Date.parse('+010000-01-01'), '2024-01-31'])(
  'the clock cannot be set to %s',
  async (clock) => {
    await expect(startCluster({ clock: clock as number })).rejects.toMatchObject(INVALID)
  },
)
