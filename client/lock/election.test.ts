import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import type { Database } from '../database.ts'
import { type Cluster, startCluster } from '../local.ts'
import { failure } from '../testing/connections.ts'
import type { Leader } from './election.ts'
import { advanceClock, fakeTime, until, withClockRunning } from './testing/fake-time.ts'

const ttlMs = 100

let cluster: Cluster
let db: Database
let other: Database

beforeAll(async () => {
  fakeTime()
  cluster = await withClockRunning(startCluster({ nodes: 1, rotateMs: 0 }))
  db = await withClockRunning(cluster.connect())
  other = await withClockRunning(cluster.connect())
})
afterAll(async () => {
  await withClockRunning(cluster.close())
  vi.useRealTimers()
})

/** Collects the values that `leader` yields until `stop` is called. */
function follow(name: string): { readonly seen: (Leader | null)[]; stop(): Promise<unknown> } {
  const seen: (Leader | null)[] = []
  const controller = new AbortController()
  const following = (async () => {
    for await (const leader of other.leader(name, { signal: controller.signal })) seen.push(leader)
  })()
  const ended = failure(following)
  return {
    seen,
    stop: () => {
      controller.abort()
      return withClockRunning(ended)
    },
  }
}

test('an election has one leader at a time, and observers see each change', async () => {
  const early = follow('e')
  await until(() => early.seen.length === 1)
  const first = await withClockRunning(db.elect('e', { at: 'a' }, { ttlMs }))
  const waiting = other.elect('e', { at: 'b' }, { ttlMs })
  await advanceClock(2 * ttlMs)
  const late = follow('e')
  await until(() => late.seen.length === 1)
  expect(await withClockRunning(db.get('leader/e'))).toEqual({ value: { at: 'a' }, token: Number(first.token) })
  await withClockRunning(first.release())
  const second = await withClockRunning(waiting)
  // Depose the leader by deleting its queue entry. The key `leader/e` is then no longer renewed, so it expires.
  await withClockRunning(db.delete(second.place))
  await until(() => late.seen.length === 4)
  expect(second.signal.aborted).toBe(true)

  const a = { value: { at: 'a' }, token: first.token }
  const b = { value: { at: 'b' }, token: second.token }
  expect(late.seen).toEqual([a, null, b, null])
  expect(early.seen).toEqual([null, a, null, b, null])
  expect(second.token).toBeGreaterThan(first.token)
  expect(await early.stop()).toMatchObject({ code: 'cancelled' })
  await late.stop()
})

test("a candidate that withdraws does not end the leader's term", async () => {
  const leader = await withClockRunning(db.elect('f', 1, { ttlMs }))
  const controller = new AbortController()
  const waiting = failure(other.elect('f', 2, { ttlMs, signal: controller.signal }))
  await advanceClock(ttlMs)
  controller.abort()
  expect(await withClockRunning(waiting)).toMatchObject({ code: 'cancelled' })
  expect(await withClockRunning(db.get('leader/f'))).toMatchObject({ value: 1 })
  await withClockRunning(leader.release())
  expect(await withClockRunning(db.get('leader/f'))).toBeNull()
})

test('elections and locks with similar names are independent', async () => {
  const following = follow('g')
  const all = await withClockRunning(
    Promise.all([db.elect('g', 'g', { ttlMs }), db.elect('g2', 'g2', { ttlMs }), db.lock('g', { ttlMs })]),
  )
  await until(() => following.seen.at(-1) !== null)
  await withClockRunning(Promise.all(all.map((each) => each.release())))
  await until(() => following.seen.at(-1) === null)
  expect(following.seen.flatMap((leader) => leader?.value ?? [])).toEqual(['g'])
  await following.stop()
})

test('an invalid value leaves no queue entry behind', async () => {
  expect(await withClockRunning(failure(db.elect('h', Number.NaN, { ttlMs })))).toMatchObject({
    code: 'invalid_argument',
  })
  await withClockRunning((await withClockRunning(db.elect('h', null, { ttlMs }))).release())
  await withClockRunning(db.put('leader/h', 'something else'))
  const following = db.leader('h')[Symbol.asyncIterator]()
  expect(await withClockRunning(failure(following.next()))).toMatchObject({ code: 'type_error' })
})
