import { expect, test } from 'vitest'
import { LoneCluster } from '../testing/lone-cluster.ts'

const seen = (revision: number, reads: Record<string, string>) => [
  { type: 'committed', revision, reads: new Map(Object.entries(reads)), value: null, complete: true },
]

/** Returns a leader that has committed and merged `a = A` at revision 1. */
function settled(): LoneCluster {
  const cluster = new LoneCluster().lead()
  cluster.run('l1', 1, 'put a A')
  cluster.decree()
  return cluster
}

test('a read waits for a round that started after its arrival', () => {
  const cluster = settled()
  const before = cluster.startRound()
  const read = cluster.run('l2', 1, 'get a')
  expect(cluster.executor.hasBatch).toBe(false)
  expect(cluster.executor.wantsRound).toBe(true)
  cluster.executor.confirmed(before)
  expect(read.responses).toEqual([])
  const after = cluster.startRound()
  expect(cluster.executor.wantsRound).toBe(false)
  cluster.executor.confirmed(after)
  expect(read.responses).toEqual(seen(1, { a: 'A' }))
})

test('one round confirms all waiting reads, including those of earlier rounds', () => {
  const cluster = settled()
  const first = cluster.run('l2', 1, 'get a')
  cluster.startRound()
  const second = cluster.run('l3', 1, 'get a')
  expect(cluster.executor.wantsRound).toBe(true)
  const round = cluster.startRound()
  const third = cluster.run('l4', 1, 'get a')
  cluster.executor.confirmed(round)
  expect(first.responses).toHaveLength(1)
  expect(second.responses).toHaveLength(1)
  expect(third.responses).toEqual([])
  expect(cluster.executor.wantsRound).toBe(true)
})

test('a read that saw the layer in flight waits for its slot as well as for a round', () => {
  const cluster = settled()
  cluster.run('l2', 1, 'append a B')
  cluster.propose()
  const confirmedFirst = cluster.run('l3', 1, 'get a')
  expect(cluster.executor.wantsRound).toBe(true)
  cluster.confirm()
  expect(confirmedFirst.responses).toEqual([])
  const chosenFirst = cluster.run('l4', 1, 'get a')
  cluster.choose()
  expect(confirmedFirst.responses).toEqual(seen(2, { a: 'AB' }))
  expect(chosenFirst.responses).toEqual([])
  cluster.confirm()
  expect(chosenFirst.responses).toEqual(seen(2, { a: 'AB' }))
})

test('with a slow disk, a read of unrelated keys waits for neither the pending slot nor earlier reads', () => {
  const cluster = settled()
  cluster.areSyncsCostly = true
  cluster.run('l2', 1, 'put b B')
  const reader = cluster.run('l3', 1, 'get b')
  const other = cluster.run('l4', 1, 'get a')
  expect(cluster.executor.wantsRound).toBe(true)
  cluster.confirm()
  // `get a` must report revision 1. `put b` is not chosen yet, so revision 2 could still be assigned to a different
  // transaction.
  expect(other.responses).toEqual(seen(1, { a: 'A' }))
  expect(reader.responses).toEqual([])
  cluster.propose()
  const beside = cluster.run('l6', 1, 'get a')
  cluster.confirm()
  expect(beside.responses).toEqual(seen(1, { a: 'A' }))
  expect(cluster.executor.wantsRound).toBe(false)
  cluster.choose()
  expect(reader.responses).toEqual(seen(2, { b: 'B' }))
})

test('a scan waits for the slot in flight, and every read does if other nodes may respond first', () => {
  const cluster = settled()
  cluster.areSyncsCostly = true
  cluster.run('l2', 1, 'put b B')
  cluster.propose()
  const scan = cluster.run('l3', 1, 'keys x')
  cluster.confirm()
  expect(scan.responses).toEqual([])
  cluster.choose()
  expect(scan.responses).toHaveLength(1)
  cluster.run('l4', 1, 'put b C')
  cluster.propose(true)
  const read = cluster.run('l5', 1, 'get a')
  cluster.confirm()
  expect(read.responses).toEqual([])
  cluster.choose()
  expect(read.responses).toEqual(seen(3, { a: 'A' }))
})

test('a read is confirmed without a round when a slot proposed after its arrival is chosen', () => {
  const cluster = settled()
  cluster.run('l2', 1, 'append a B')
  cluster.propose()
  const read = cluster.run('l3', 1, 'get a')
  cluster.run('l4', 1, 'append a C')
  expect(cluster.executor.wantsRound).toBe(false)
  cluster.choose()
  expect(read.responses).toEqual([])
  cluster.propose()
  expect(cluster.executor.wantsRound).toBe(false)
  cluster.choose()
  expect(read.responses).toEqual(seen(2, { a: 'AB' }))
})

test('a read that saw the batch being built is answered when the batch is chosen, without a round', () => {
  const cluster = settled()
  const write = cluster.run('l2', 1, 'append a B')
  const read = cluster.run('l3', 1, 'get a')
  expect(cluster.executor.wantsRound).toBe(false)
  cluster.confirm()
  expect(read.responses).toEqual([])
  cluster.propose()
  expect(read.responses).toEqual([])
  cluster.choose()
  expect(write.responses).toHaveLength(1)
  expect(read.responses).toEqual(seen(2, { a: 'AB' }))
})

test("a read that saw a lost decree is redirected and never returns that decree's data", () => {
  const cluster = settled()
  cluster.run('l2', 1, 'append a B')
  cluster.propose()
  const read = cluster.run('l3', 1, 'get a')
  const round = cluster.startRound()
  cluster.reelect(false)
  expect(read.responses).toEqual([{ type: 'redirect', leader: null, proposed: false }])
  cluster.executor.confirmed(round)
  const again = cluster.run('l3', 1, 'get a')
  cluster.confirm()
  expect(read.responses).toHaveLength(1)
  expect(again.responses).toEqual(seen(1, { a: 'A' }))
})

test('a re-proposed slot does not confirm a read when it is chosen', () => {
  const cluster = settled()
  cluster.run('l2', 1, 'append a B')
  cluster.propose()
  cluster.reelect(true)
  const read = cluster.run('l3', 1, 'get a')
  cluster.choose()
  expect(read.responses).toEqual([])
  expect(cluster.executor.wantsRound).toBe(true)
  cluster.confirm()
  expect(read.responses).toEqual(seen(2, { a: 'AB' }))
})

test('aborts and runtime errors of read-only programs wait like reads, and are not recorded', () => {
  const cluster = settled()
  const aborted = cluster.run('l2', 1, 'get a; abort no')
  const failed = cluster.run('l3', 1, 'get a; fail')
  const deep = cluster.run('l4', 1, 'deep')
  expect(cluster.executor.hasBatch).toBe(false)
  for (const { responses } of [aborted, failed, deep]) expect(responses).toEqual([])
  cluster.confirm()
  expect(aborted.responses).toEqual([{ type: 'aborted', value: 'no', reads: new Map([['a', 'A']]) }])
  expect(failed.responses).toMatchObject([{ code: 'type_error', outcome: 'none' }])
  expect(deep.responses).toMatchObject([{ code: 'limit_exceeded' }])
})

test('a read needs no session, but a write without a session is rejected', () => {
  const cluster = settled()
  const reads = ['', 'r5', 's77'].map((session) => cluster.run(session, 1, 'get a'))
  const rejected = ['', 'r5'].map((session) => cluster.run(session, 2, 'append a B'))
  rejected.push(cluster.outcome('r5', 2))
  expect(cluster.executor.hasBatch).toBe(false)
  cluster.confirm()
  for (const { responses } of reads) expect(responses).toEqual(seen(1, { a: 'A' }))
  for (const { responses } of rejected) expect(responses).toMatchObject([{ code: 'protocol_error', outcome: 'none' }])
})

test('many reads are each answered once, in arrival order', () => {
  const cluster = settled()
  const order: number[] = []
  for (let count = 0; count < 5_000; count++) {
    cluster.executor.submit(
      {
        session: '',
        number: count,
        acked: 0,
        deadlineMs: 9_999,
        kind: { type: 'program', text: 'get a', parameters: new Map() },
      },
      () => order.push(count),
      cluster.nowMs,
    )
    if (count % 700 === 0) cluster.confirm()
  }
  cluster.confirm()
  expect(order).toEqual(Array.from({ length: 5_000 }, (_, index) => index))
})
