import { expect, test } from 'vitest'
import type { Response } from '../requests.ts'
import { LoneCluster } from '../testing/lone-cluster.ts'

const LEADER = { id: '00000000000000aa', address: '127.0.0.2:50051' }

function committed(revision: number, reads: Record<string, string> = {}, value: string | null = null): Response {
  return { type: 'committed', revision, reads: new Map(Object.entries(reads)), value, complete: true }
}

const redirect = (proposed: boolean, leader: typeof LEADER | null = null) => ({ type: 'redirect', leader, proposed })

test('a candidate queues requests, then executes them if it wins and redirects them if it loses', () => {
  const winner = new LoneCluster()
  winner.executor.candidate()
  const first = winner.run('l1', 1, 'put a A')
  const second = winner.run('l2', 1, 'get a; append a B')
  winner.lead()
  winner.decree()
  expect(first.responses).toEqual([committed(1)])
  expect(second.responses).toEqual([committed(2, { a: 'A' })])

  const loser = new LoneCluster()
  loser.executor.candidate()
  const waiting = loser.run('l1', 1, 'put a A')
  loser.executor.deposed(LEADER)
  expect(waiting.responses).toEqual([redirect(false, LEADER)])
})

test('nothing is answered or proposed until the re-proposed slot is chosen', () => {
  const cluster = new LoneCluster().lead()
  cluster.run('l1', 1, 'put a A')
  cluster.decree()
  cluster.run('l2', 1, 'append a B')
  cluster.propose()
  cluster.reelect(true)
  const merged = cluster.run('l1', 1, 'put a A')
  const inFlight = cluster.run('l2', 1, 'append a B')
  const fresh = cluster.run('l3', 1, 'get a; append a C')
  const read = cluster.run('l4', 1, 'get a')
  const unknown = cluster.run('s99', 1, 'put a Z')
  cluster.confirm()
  expect(cluster.executor.hasBatch).toBe(false)
  expect(cluster.executor.wantsRound).toBe(false)
  for (const { responses } of [merged, inFlight, fresh, read, unknown]) expect(responses).toEqual([])
  cluster.choose()
  expect(merged.responses).toEqual([committed(1)])
  expect(inFlight.responses).toEqual([committed(2)])
  expect(fresh.responses).toEqual([])
  cluster.decree()
  expect(fresh.responses).toEqual([committed(3, { a: 'AB' })])
  expect(read.responses).toEqual([committed(3, { a: 'ABC' })])
  expect(unknown.responses).toMatchObject([{ code: 'session_expired', outcome: 'unknown' }])
})

test('a new leader waits for `established` even if it has nothing to re-propose', () => {
  const cluster = new LoneCluster()
  cluster.executor.leading(1, null, cluster.nowMs)
  const read = cluster.run('l1', 1, 'get a')
  cluster.confirm()
  expect(read.responses).toEqual([])
  const write = cluster.run('l2', 1, 'put a A')
  expect(cluster.executor.hasBatch).toBe(false)
  cluster.executor.established()
  expect(read.responses).toEqual([committed(0)])
  cluster.decree()
  expect(write.responses).toEqual([committed(1)])
})

test('`established` may be called before, after or instead of `chosen` for the re-proposed slot', () => {
  for (const reports of [['established', 'chosen'], ['chosen', 'established'], ['established'], ['chosen']]) {
    const cluster = new LoneCluster().lead()
    cluster.run('l1', 1, 'put a A')
    cluster.propose()
    cluster.reelect(true)
    const sent = cluster.run('l1', 1, 'put a A')
    for (const report of reports) {
      if (report === 'established') cluster.executor.established()
      else cluster.executor.chosen(1)
    }
    expect(sent.responses).toEqual([committed(1)])
  }
})

test('a re-proposed decree that is already merged is not applied twice', () => {
  const cluster = new LoneCluster().lead()
  cluster.run('l1', 1, 'append a A')
  cluster.propose()
  const body = cluster.inFlight
  cluster.choose()
  cluster.mergeAll()
  cluster.executor.deposed(null)
  cluster.executor.leading(1, body, cluster.nowMs)
  cluster.executor.established()
  const sent = cluster.run('l2', 1, 'get a; append a B')
  cluster.decree()
  expect(sent.responses).toEqual([committed(2, { a: 'A' })])
})

test('an empty re-proposed body changes nothing', () => {
  const cluster = new LoneCluster()
  cluster.executor.leading(1, new Uint8Array(), cluster.nowMs)
  cluster.executor.established()
  cluster.slot = 1
  const sent = cluster.run('l1', 1, 'put a A')
  cluster.decree()
  expect(sent.responses).toEqual([committed(1)])
})

test('the first decree has a valid timestamp even if the new leader has no clock readings yet', () => {
  const before = new LoneCluster().lead()
  before.run('l1', 1, 'put a A')
  before.decree()
  before.mergeAll()
  const { timeMs } = before.view
  const started = new LoneCluster({}, before.view)
  started.knowsClocks = false
  started.lead()
  expect(started.executor.takeBatch(true)).not.toBeNull()
  started.executor.proposed(2)
  started.executor.chosen(2)
  started.slot = 2
  started.run('l2', 1, 'put b B')
  started.decree()
  started.mergeAll()
  expect(started.view.timeMs).toBeGreaterThanOrEqual(timeMs)
})

test('a deposed leader redirects each request and reports whether it may have been executed', () => {
  const cluster = new LoneCluster({ batchBytesMax: 2_000 }).lead()
  const proposed = cluster.run('l1', 1, 'put a A')
  cluster.propose()
  const again = cluster.run('l1', 1, 'put a A')
  const built = cluster.run('l2', 1, 'put b B; large 1500')
  const queued = cluster.run('l3', 1, 'put c C; large 1500')
  const read = cluster.run('l4', 1, 'get a')
  cluster.executor.deposed(LEADER)
  expect(proposed.responses).toEqual([redirect(true, LEADER)])
  expect(again.responses).toEqual([redirect(true, LEADER)])
  for (const { responses } of [built, queued, read]) expect(responses).toEqual([redirect(false, LEADER)])
})

test('transactions executed on top of a lost batch are discarded with it', () => {
  const cluster = new LoneCluster().lead()
  cluster.run('l1', 1, 'put a lost')
  cluster.propose()
  cluster.run('l2', 1, 'append a more')
  cluster.reelect(false)
  const sent = cluster.run('l1', 1, 'get a; put a A')
  cluster.decree()
  expect(sent.responses).toEqual([committed(1)])
  expect(cluster.view.get('a')).toMatchObject({ value: 'A', version: 0, revision: 1 })
})

test('inconsistent consensus events throw', () => {
  const cluster = new LoneCluster().lead()
  expect(() => cluster.executor.proposed(1)).toThrow('the proposal is the sealed batch; {"slot":1,')
  expect(() => cluster.executor.chosen(1)).toThrow('the chosen slot is the one in flight; {"slot":1')
  cluster.run('l1', 1, 'put a A')
  cluster.executor.takeBatch()
  expect(() => cluster.executor.chosen(1)).toThrow('the chosen slot is the one in flight; {"slot":1')
  cluster.executor.proposed(1)
  expect(() => cluster.executor.chosen(2)).toThrow('the chosen slot is the one in flight; {"slot":2,"inFlight":1}')
})
