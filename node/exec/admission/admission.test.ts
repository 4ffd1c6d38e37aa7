import { describe, expect, test } from 'vitest'
import { KEEP_ALIVE } from '../../../proto/wire/upkeep.ts'
import { callerWith } from '../../access/index.ts'
import { LoneCluster, type Sent } from '../testing/lone-cluster.ts'

const typesOf = (sent: readonly Sent[]) =>
  sent.map(({ responses }) => responses.map((response) => (response.type === 'failed' ? response.code : response.type)))

/** Sends `count` concurrent requests, each in a separate session. */
function sendMany(cluster: LoneCluster, name: string, count: number, timeoutMs = 60_000): readonly Sent[] {
  const deadlineMs = cluster.nowMs + timeoutMs
  return Array.from({ length: count }, (_, n) => cluster.run(`l${name}${n}`, 1, 'append k x', { deadlineMs }))
}

/** Advances the clock by `ms`, then commits the next decree. */
function decreeAfter(cluster: LoneCluster, ms: number): void {
  cluster.nowMs += ms
  cluster.executor.expire(cluster.nowMs)
  cluster.decree()
}

/** Commits `count` requests in `ms`, often enough for the leader to trust that pace. */
function measure(cluster: LoneCluster, count: number, ms: number): void {
  for (const name of ['a', 'b', 'c']) {
    sendMany(cluster, name, count)
    decreeAfter(cluster, ms)
  }
}

describe('admission control by deadline', () => {
  test('immediately rejects a request that would miss its deadline, with a retry delay and no effect', () => {
    const cluster = new LoneCluster().lead()
    measure(cluster, 100, 200)
    // Every 100 requests took 200 ms, so the leader now estimates 2 ms per request.
    const second = sendMany(cluster, 'second', 100)
    const rejected = cluster.run('ls', 1, 'append k y', { deadlineMs: cluster.nowMs + 399 })
    const taken = cluster.run('lt', 1, 'append k z', { deadlineMs: cluster.nowMs + 400 })
    expect(rejected.responses).toMatchObject([
      { type: 'failed', code: 'overloaded', outcome: 'none', retryAfterMs: 200 },
    ])
    expect(rejected.responses[0]).toMatchObject({
      message: 'the queued requests will take about 200 ms; try again in 200 ms',
    })
    decreeAfter(cluster, 1)
    expect(typesOf([...second.slice(0, 1), taken])).toEqual([['committed'], ['committed']])
    expect(cluster.view.get('k')?.value).toBe(`${'x'.repeat(400)}z`)
    const again = cluster.run('ls', 1, 'append k y')
    decreeAfter(cluster, 1)
    expect(typesOf([again])).toEqual([['committed']])
  })

  test('admits a request when idle, however slow earlier requests were', () => {
    const cluster = new LoneCluster().lead()
    measure(cluster, 3, 30_000)
    const only = cluster.run('l1', 1, 'append k y', { deadlineMs: cluster.nowMs + 50 })
    const next = cluster.run('l2', 1, 'append k y', { deadlineMs: cluster.nowMs + 50 })
    decreeAfter(cluster, 1)
    expect(typesOf([only, next])).toEqual([['committed'], ['overloaded']])
  })

  test('admits many requests after slow single ones, because they can share a decree', () => {
    const cluster = new LoneCluster().lead()
    measure(cluster, 1, 300)
    const many = sendMany(cluster, 'many', 2_000, 700)
    expect(typesOf(many).flat()).toEqual([])
  })

  test('discards its latency estimate at the start of a term', () => {
    const cluster = new LoneCluster().lead()
    measure(cluster, 100, 30_000)
    cluster.reelect(true)
    expect(typesOf(sendMany(cluster, 'second', 100, 50)).flat()).toEqual([])
  })

  test('measures and rejects reads too', () => {
    const cluster = new LoneCluster().lead()
    const reads = (): readonly Sent[] =>
      Array.from({ length: 50 }, () => cluster.run('', 1, 'get k', { deadlineMs: cluster.nowMs + 500 }))
    for (let n = 0; n < 3; n += 1) {
      const first = reads()
      const round = cluster.startRound()
      cluster.nowMs += 500
      cluster.executor.expire(cluster.nowMs)
      cluster.executor.confirmed(round)
      expect(typesOf(first).flat()).toEqual(Array(50).fill('committed'))
    }
    // The leader now estimates 10 ms per read. It rejects the last 24 of the next 50 reads, because they would wait
    // longer than 250 ms (half of their timeout).
    expect(typesOf(reads()).filter(([type]) => type === 'overloaded')).toHaveLength(24)
  })
})

describe('admission control by queueing delay', () => {
  /** Returns a leader with about two dozen queued requests. It completes roughly two requests every 40 ms. */
  function backloggedLeader(waitMsMax: number): LoneCluster {
    const cluster = new LoneCluster({ waitMsMax, turnMsMax: 2 }).lead()
    sendMany(cluster, 'first', 43)
    for (let n = 0; n < 9; n += 1) {
      cluster.executor.turn(cluster.nowMs)
      decreeAfter(cluster, 40)
    }
    return cluster
  }

  test('rejects a request that would wait too long, however distant its deadline', () => {
    const strict = backloggedLeader(100)
    expect(typesOf(sendMany(strict, 'late', 1))).toEqual([['overloaded']])
    const patient = backloggedLeader(1_000)
    expect(typesOf(sendMany(patient, 'late', 1))).toEqual([[]])
  })

  test("does not reject a request because of another session's backlog", () => {
    const cluster = new LoneCluster({ waitMsMax: 100, turnMsMax: 1 }).lead()
    for (let number = 1; number <= 26; number += 1) cluster.run('l1', number, 'append k x', { deadlineMs: 60_000 })
    for (let n = 0; n < 10; n += 1) {
      cluster.executor.turn(cluster.nowMs)
      decreeAfter(cluster, 40)
    }
    const own = cluster.run('l1', 27, 'append k x', { deadlineMs: 60_000 })
    const other = cluster.run('l2', 1, 'append k y', { deadlineMs: 60_000 })
    expect(typesOf([own, other])).toEqual([['overloaded'], []])
    for (let n = 0; n < 3; n += 1) {
      cluster.executor.turn(cluster.nowMs)
      if (cluster.executor.hasBatch) decreeAfter(cluster, 40)
    }
    expect(typesOf([other])).toEqual([['committed']])
  })
})

test('a session that floods the queue leaves space for other sessions', () => {
  const cluster = new LoneCluster({ queueMax: 10 })
  cluster.executor.candidate()
  const many = Array.from({ length: 20 }, (_, index) => cluster.run('l1', index + 1, 'append k x'))
  const one = cluster.run('l2', 1, 'append k y')
  expect(typesOf(many).filter(([type]) => type === 'overloaded')).toHaveLength(15)
  cluster.lead().decree()
  expect(typesOf([one])).toEqual([['committed']])
  expect(cluster.view.get('k')?.value).toBe('xyxxxx')
})

test('a token that fills the queue with many sessions leaves space for other tokens', () => {
  const cluster = new LoneCluster({ queueMax: 10 })
  cluster.executor.candidate()
  const send = (secret: string, n: number) => cluster.run(`l${n}`, 1, 'append k x', { caller: callerWith(secret) })
  expect(typesOf(Array.from({ length: 11 }, (_, n) => send('job', n))).flat()).toEqual(['overloaded'])
  expect(typesOf([send('app', 1), send('job', 12)])).toEqual([[], ['overloaded']])
})

describe('a renewal is admitted', () => {
  const parameters = new Map([['lease', 'etcd/lease/0123456789abcdef']])

  test('even if other requests would miss the same deadline', () => {
    const cluster = new LoneCluster().lead()
    measure(cluster, 100, 200)
    sendMany(cluster, 'second', 100)
    const deadlineMs = cluster.nowMs + 300
    const sent = [
      cluster.run('ls', 1, 'append k y', { deadlineMs }),
      cluster.run('lt', 1, KEEP_ALIVE, { deadlineMs, parameters }),
    ]
    expect(typesOf(sent)).toEqual([['overloaded'], []])
  })

  test('even if the queue is full', () => {
    const cluster = new LoneCluster({ queueMax: 10 })
    cluster.executor.candidate()
    expect(typesOf(sendMany(cluster, 'many', 11)).flat()).toEqual(['overloaded'])
    expect(typesOf([cluster.run('lt', 1, KEEP_ALIVE, { parameters })])).toEqual([[]])
  })
})
