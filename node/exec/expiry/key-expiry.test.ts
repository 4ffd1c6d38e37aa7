import { expect, test } from 'vitest'
import { LoneCluster } from '../testing/lone-cluster.ts'
import { expiryLagMs } from './key-expiry.ts'

/** Advances the clocks by `ms` and runs the leader's check for expired keys. */
function advance(cluster: LoneCluster, ms: number): void {
  cluster.nowMs += ms
  cluster.wallClockMs += ms
  cluster.executor.expire(cluster.nowMs)
}

/** Advances time on an idle leader. Returns whether that produced a decree. */
function advanceAndCommit(cluster: LoneCluster, ms: number): boolean {
  advance(cluster, ms)
  if (!cluster.executor.hasBatch) return false
  cluster.decree()
  return true
}

test('a key is deleted by a decree when it expires, and not before', () => {
  const cluster = new LoneCluster().lead()
  cluster.run('l1', 1, 'put lease A 1000; put lasting B')
  cluster.decree()
  expect(advanceAndCommit(cluster, 999)).toBe(false)
  const before = cluster.run('l2', 1, 'get lease')
  cluster.confirm()
  expect(before.responses).toMatchObject([{ reads: new Map([['lease', 'A']]) }])
  expect(advanceAndCommit(cluster, 1)).toBe(true)
  expect(cluster.view.get('lease')).toBeUndefined()
  expect(cluster.view.get('lasting')?.value).toBe('B')
  expect(cluster.view.revision).toBe(2)
  expect(advanceAndCommit(cluster, 10)).toBe(false)
})

test('a program in the same batch as the deletion still sees the key and can renew it', () => {
  const cluster = new LoneCluster().lead()
  cluster.run('l1', 1, 'put kept A 1000; put renewed A 1000; put lost A 1000')
  cluster.decree()
  advance(cluster, 1_000)
  const sent = cluster.run('l2', 1, 'get lost; put kept B; put renewed B 1000')
  cluster.decree()
  expect(sent.responses).toMatchObject([{ revision: 2, reads: new Map([['lost', 'A']]) }])
  expect(cluster.view.get('kept')).toMatchObject({ value: 'B', revision: 2 })
  expect(cluster.view.get('renewed')).toMatchObject({ value: 'B', revision: 2 })
  expect(cluster.view.entries.get('lost')).toMatchObject({ value: null, revision: 3 })
})

test('a key is not deleted again while its deletion is waiting to be merged', () => {
  const cluster = new LoneCluster().lead()
  cluster.run('l1', 1, 'put lease A 1000')
  cluster.decree()
  advance(cluster, 1_000)
  cluster.propose()
  cluster.choose()
  cluster.executor.expire(cluster.nowMs)
  expect(cluster.executor.takeBatch()).toBeNull()
  cluster.mergeAll()
  expect(cluster.view.get('lease')).toBeUndefined()
})

test('many keys that expire together are deleted in several decrees', () => {
  const cluster = new LoneCluster({ expiredMax: 3 }).lead()
  cluster.run('l1', 1, Array.from({ length: 7 }, (_, n) => `put lease${n} A 1000`).join('; '))
  cluster.decree()
  let decrees = 0
  for (let isFirst = true; advanceAndCommit(cluster, isFirst ? 1_000 : 0); isFirst = false) decrees += 1
  expect(decrees).toBe(3)
  expect(cluster.view.rowCounts.entries).toBe(0)
})

const leases = (prefix: string, count: number): string =>
  Array.from({ length: count }, (_, n) => `put ${prefix}${n} A 1000`).join('; ')

/** Returns a leader that deletes three keys per decree, and has `count` keys that expired `lateMs` ago. */
function withBacklog(count: number, lateMs: number): LoneCluster {
  const cluster = new LoneCluster({ expiredMax: 3 }).lead()
  cluster.run('l1', 1, leases('old', count))
  cluster.decree()
  advance(cluster, 1_000 + lateMs)
  return cluster
}

/** Writes ten expiring keys, and counts the decrees until the next request has its response. */
function decreesUntilNextResponse(cluster: LoneCluster): number {
  cluster.run('l2', 1, leases('new', 10))
  const next = cluster.run('l3', 1, 'put other A')
  let decrees = 0
  for (; next.responses.length === 0 && decrees < 100; decrees += 1) {
    advance(cluster, 0)
    cluster.turn()
    cluster.decree()
  }
  expect(next.responses).toMatchObject([{ type: 'committed' }])
  return decrees
}

test('while expiry is behind, a write of expiring keys delays later requests until more keys were deleted', () => {
  const cluster = withBacklog(30, 500)
  expect(decreesUntilNextResponse(cluster)).toBe(5)
  expect([...cluster.view.scan('old', '')].length).toBeLessThanOrEqual(15)
})

test('requests do not wait for a recent backlog', () => {
  expect(decreesUntilNextResponse(withBacklog(30, 499))).toBe(1)
})

test('requests stop waiting when the backlog is gone', () => {
  expect(decreesUntilNextResponse(withBacklog(2, 500))).toBe(2)
})

test('requests stop waiting when expiry is suspended', () => {
  const cluster = withBacklog(30, 500)
  cluster.run('l2', 1, leases('new', 10))
  cluster.decree()
  expect(cluster.executor.isAwaitingExpiry).toBe(true)
  cluster.servedMs = 0
  advance(cluster, 10)
  expect(cluster.executor.isAwaitingExpiry).toBe(false)
})

test('the lag of expiry is the age of the oldest expired key', () => {
  const cluster = withBacklog(2, 700)
  expect(expiryLagMs(cluster.view, cluster.wallClockMs)).toBe(700)
  cluster.decree()
  expect(expiryLagMs(cluster.view, cluster.wallClockMs)).toBe(0)
})

test('after an outage, nothing expires until clients have had time to renew, even across terms', () => {
  const cluster = new LoneCluster().lead()
  cluster.run('l1', 1, 'put lease A 1000')
  cluster.decree()
  cluster.servedMs = 0
  expect(advanceAndCommit(cluster, 60_000)).toBe(false)
  cluster.reelect(true)
  cluster.servedMs = 9_999
  expect(advanceAndCommit(cluster, 9_999)).toBe(false)
  cluster.servedMs = 10_000
  expect(advanceAndCommit(cluster, 1)).toBe(true)
  expect(cluster.view.get('lease')).toBeUndefined()
})

test('pending expirations are not carried into a new term after an outage', () => {
  const cluster = new LoneCluster().lead()
  cluster.run('l1', 1, 'put lease A 1000')
  cluster.decree()
  advance(cluster, 1_000)
  expect(cluster.executor.hasBatch).toBe(true)
  cluster.servedMs = 0
  cluster.reelect(true)
  expect(cluster.executor.hasBatch).toBe(false)
  cluster.run('l2', 1, 'put other B')
  cluster.decree()
  expect(cluster.view.get('lease')?.value).toBe('A')
})

test('pending expirations are postponed after an outage within the same term', () => {
  const cluster = new LoneCluster().lead()
  cluster.run('l1', 1, 'put lease A 1000')
  cluster.decree()
  advance(cluster, 1_000)
  expect(cluster.executor.hasBatch).toBe(true)
  cluster.servedMs = 0
  expect(advanceAndCommit(cluster, 60_000)).toBe(false)
})

test("a batch deletes only the keys that had expired at the leader's last check", () => {
  const cluster = new LoneCluster().lead()
  cluster.run('l1', 1, 'put first A 1000; put second A 60000')
  cluster.decree()
  advance(cluster, 1_000)
  cluster.nowMs += 60_000
  cluster.wallClockMs += 60_000
  cluster.decree()
  expect(cluster.view.get('first')).toBeUndefined()
  expect(cluster.view.get('second')?.value).toBe('A')
})

test('an expired owner is deleted with all of its keys, whether or not they are merged yet', () => {
  const cluster = new LoneCluster({ expiredMax: 1 }).lead()
  cluster.run('l1', 1, 'put owner A 1000; put merged A owner; put freed A owner; put other A')
  cluster.decree()
  cluster.run('l1', 2, 'put chosen A owner; put freed B')
  cluster.propose()
  cluster.choose()
  cluster.run('l1', 3, 'put building A owner')
  advance(cluster, 1_000)
  cluster.decree()
  expect([...cluster.view.scan('', '')].map(([key]) => key)).toEqual(['freed', 'other'])
  const gone = ['owner', 'merged', 'chosen', 'building'].map((key) => cluster.view.entries.get(key)?.revision)
  expect(gone).toEqual([4, 4, 4, 4])
})

test.each([{ batchBytesMax: 1_000 }, { ownedMax: 9 }])(
  'an owner with too many keys for one decree is deleted with the last of them: %o',
  (options) => {
    const cluster = new LoneCluster(options).lead()
    for (let n = 0; n < 30; n += 1) {
      cluster.run('l1', n + 1, n === 0 ? 'put owner A 1000' : `put key${n} A owner`)
      cluster.decree()
    }
    const left: number[] = []
    for (let isFirst = true; advanceAndCommit(cluster, isFirst ? 1_000 : 0); isFirst = false)
      left.push(cluster.view.rowCounts.entries)
    expect(left.length).toBeGreaterThan(1)
    expect(left.at(-1)).toBe(0)
    expect(left.slice(0, -1).every((entries) => entries > 0)).toBe(true)
  },
)

test('a leader is idle only while no key is about to expire', () => {
  const cluster = new LoneCluster().lead()
  expect(cluster.executor.isQuiet).toBe(true)
  cluster.run('l1', 1, 'put lease A 1000')
  expect(cluster.executor.isQuiet).toBe(false)
  cluster.decree()
  expect(cluster.executor.isQuiet).toBe(false)
  advance(cluster, 10)
  expect(cluster.executor.isQuiet).toBe(true)
  advance(cluster, 890)
  expect(cluster.executor.isQuiet).toBe(false)
  expect(advanceAndCommit(cluster, 100)).toBe(true)
  advance(cluster, 10)
  expect(cluster.executor.isQuiet).toBe(true)
})
