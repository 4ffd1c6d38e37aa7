import { describe, expect, test } from 'vitest'
import { KEEP_ALIVE, LEAD, RENEW, UNLOCK } from '../../../proto/wire/upkeep.ts'
import { Random } from '../../../test/support/random.ts'
import { callerWith } from '../../access/index.ts'
import type { Request } from '../requests.ts'
import { QueueCapacity } from './queue-capacity.ts'
import { type WaitingWork, WorkQueue } from './work-queue.ts'

const PLACE = 'lock/"job"/9223372036854775000'

const call = (text: string, parameters: Record<string, string> = {}): Partial<Request> => ({
  kind: { type: 'program', text, parameters: new Map(Object.entries(parameters)) },
})
const RENEWAL = call(RENEW, { place: PLACE })
const token = (secret: string): Partial<Request> => ({ caller: callerWith(secret) })

function requestOf(session: string, number: number, more: Partial<Request> = {}): Request {
  const kind = { type: 'program', text: 'put "k" 1;', parameters: new Map() } as const
  return { session, number, acked: 0, deadlineMs: 1_000, kind, ...more }
}

function queue() {
  const capacity = new QueueCapacity(1_000_000, 1_000_000)
  const made = new WorkQueue(capacity)
  const push = (session: string, number: number, deadlineMs = 1_000, more: Partial<Request> = {}): void => {
    if (!capacity.tryReserve(session, 1)) throw new Error('no capacity')
    const request = requestOf(session, number, { deadlineMs, ...more })
    made.push({ request, respond: () => undefined, program: null, parsed: null, bytes: 1 })
  }
  return { queue: made, push }
}

const nameOf = (item: WaitingWork | undefined) =>
  item === undefined ? 'nothing' : `${item.request.session}${item.request.number}`

function drain(from: WorkQueue): readonly string[] {
  return Array.from({ length: from.length }, () => nameOf(from.removeFirst(0)))
}

describe('WorkQueue', () => {
  test("serves sessions round-robin, and each session's requests in order", () => {
    const { queue: waiting, push } = queue()
    for (const number of [1, 2, 3, 4]) push('a', number)
    for (const number of [1, 2]) push('b', number)
    push('c', 1)
    expect(drain(waiting)).toEqual(['a1', 'b1', 'c1', 'a2', 'b2', 'a3', 'a4'])
    expect(nameOf(waiting.removeFirst(0))).toBe('nothing')
  })

  test('makes a new session wait for at most one request from each other session', () => {
    const { queue: waiting, push } = queue()
    for (let number = 1; number <= 5_000; number += 1) push('a', number)
    expect(nameOf(waiting.removeFirst(0))).toBe('a1')
    push('b', 1)
    expect(['a', 'b', 'c'].map((session) => waiting.ahead(requestOf(session, 0)))).toEqual([5_000, 3, 2])
    expect([1, 2].map(() => nameOf(waiting.removeFirst(0)))).toEqual(['b1', 'a2'])
  })

  test('returns a request first after it is put back, even if the queue had become empty', () => {
    const { queue: waiting, push } = queue()
    push('a', 1)
    push('a', 2)
    push('b', 1)
    const first = waiting.removeFirst(0)
    if (first !== undefined) waiting.putBack(first)
    expect(drain(waiting)).toEqual(['a1', 'b1', 'a2'])
    push('c', 1)
    const last = waiting.removeFirst(0)
    push('d', 1)
    if (last !== undefined) waiting.putBack(last)
    expect(drain(waiting)).toEqual(['c1', 'd1'])
  })

  test('removes expired requests and keeps the others in order', () => {
    const { queue: waiting, push } = queue()
    push('a', 1, 10)
    push('a', 2, 30)
    push('b', 1, 20)
    push('a', 3, 10)
    push('c', 1, 30)
    expect(waiting.takeExpired(10)).toEqual([])
    expect(waiting.takeExpired(11).map(nameOf)).toEqual(['a1', 'a3'])
    expect(waiting.takeExpired(21).map(nameOf)).toEqual(['b1'])
    expect(drain(waiting)).toEqual(['a2', 'c1'])
  })

  test('checks deadlines less often when the queue is long', () => {
    const { queue: waiting, push } = queue()
    for (let number = 1; number <= 10_000; number += 1) push('a', number, number)
    expect(waiting.takeExpired(2)).toHaveLength(1)
    expect(waiting.takeExpired(12)).toEqual([])
    expect(waiting.takeExpired(23)).toHaveLength(21)
  })

  test("releases a request's space however the request is removed", () => {
    const capacity = new QueueCapacity(4, 100)
    const waiting = new WorkQueue(capacity)
    const fill = (): number => {
      let entered = 0
      for (const session of ['a', 'b', 'c', 'd', 'e']) {
        if (!capacity.tryReserve(session, 1)) continue
        entered += 1
        const request = { session, number: 1, acked: 0, deadlineMs: 1, kind: { type: 'open' } } as const
        waiting.push({ request, respond: () => undefined, program: null, parsed: null, bytes: 1 })
      }
      return entered
    }
    expect([fill(), fill()]).toEqual([4, 0])
    expect(drain(waiting)).toHaveLength(4)
    expect(fill()).toBe(4)
    expect(waiting.takeExpired(2)).toHaveLength(4)
    expect(fill()).toBe(4)
    expect(waiting.takeAll()).toHaveLength(4)
    expect(fill()).toBe(4)
  })
})

describe('tokens', () => {
  test('take turns, however many sessions they have', () => {
    const { queue: waiting, push } = queue()
    for (const session of ['a', 'b', 'c']) for (const number of [1, 2]) push(session, number, 1_000, token('busy'))
    expect(waiting.ahead(requestOf('q', 1, token('quiet')))).toBe(1)
    for (const number of [1, 2, 3]) push('q', number, 1_000, token('quiet'))
    expect(drain(waiting)).toEqual(['a1', 'q1', 'b1', 'q2', 'c1', 'q3', 'a2', 'b2', 'c2'])
  })

  test('lose no request if only a part of a batch is put back', () => {
    const { queue: waiting, push } = queue()
    push('a', 1, 1_000, token('busy'))
    push('q', 1, 1_000, token('quiet'))
    push('a', 2, 1_000, token('busy'))
    const first = waiting.removeFirst(0)
    waiting.removeFirst(0)
    if (first !== undefined) waiting.putBack(first)
    expect(drain(waiting)).toEqual(['a1', 'a2'])
  })
})

describe('costly requests', () => {
  const REPORT = call('return scan "order/";')
  const JOB = { ...REPORT, ...token('job') }
  const APP = token('app')
  /** The cost of 100 cheap requests. */
  const COST = 25_000

  /** Executes `count` requests, each in no time, and returns their sessions. */
  function serve(waiting: WorkQueue, count: number): string {
    return Array.from({ length: count }, () => {
      const { request } = waiting.removeFirst(0) ?? expect.unreachable()
      waiting.charge(waiting.executed(request, request.kind === REPORT.kind ? COST : 30, 0, 0))
      return request.session
    }).join('')
  }

  test.each([
    ['tokens', JOB],
    ['the sessions of one token', { ...REPORT, ...APP }],
  ])('use up the share of %s', (_, job) => {
    const { queue: waiting, push } = queue()
    for (let number = 1; number <= 20; number += 1) push('j', number, 1_000, job)
    for (let number = 1; number <= 2_000; number += 1) push('a', number, 1_000, APP)
    const gaps = serve(waiting, 1_000).split('j').slice(1, -1)
    expect(gaps.length).toBeGreaterThan(7)
    for (const { length } of gaps) expect(Math.abs(length - 100)).toBeLessThanOrEqual(2)
  })

  test('in many sessions of their own delay a cheap request by at most one of them, and are rejected first', () => {
    const { queue: waiting, push } = queue()
    waiting.executed(requestOf('j', 1, REPORT), COST, 0, 0)
    for (let session = 0; session < 500; session += 1) push(`j${session}`, 1, 1_000, REPORT)
    for (let number = 1; number <= 3; number += 1) {
      serve(waiting, 50)
      push('a', number)
      expect(serve(waiting, 1)).toBe('a')
    }
    expect(waiting.ahead(requestOf('a', 4))).toBeLessThanOrEqual(351)
    expect(waiting.ahead(requestOf('j', 1, REPORT))).toBe(35_000)
  })

  test.each([30, 500])('wait for a bounded multiple of their cost beside many sessions of cost %i', (cost) => {
    const { queue: waiting, push } = queue()
    waiting.executed(requestOf('j', 1, REPORT), COST, 0, 0)
    for (let session = 0; session < 300; session += 1) push(`a${session}`, 1)
    push('j', 1, 1_000, REPORT)
    let served = 0
    for (let next = waiting.removeFirst(0); next && next.request.session !== 'j'; next = waiting.removeFirst(0)) {
      push(next.request.session, 1)
      waiting.charge(waiting.executed(next.request, cost, 0, 0))
      served += 1
    }
    expect(served).toBeLessThanOrEqual(2_500)
  })

  test('are recognized even if their text always differs', () => {
    const { queue: waiting, push } = queue()
    const report = (day: number) => call(`return scan "order/${day}/";`)
    for (const day of [1, 2]) waiting.executed(requestOf('j', day, report(day)), COST, 0, 0)
    push('j', 3, 1_000, report(3))
    push('a', 1)
    expect(waiting.quanta).toBe(101)
  })

  test('still rest if the other token has an occasional costly request', () => {
    const { queue: waiting } = queue()
    waiting.executed(requestOf('a', 1, { ...REPORT, ...APP }), COST, 0, 1)
    waiting.executed(requestOf('j', 1, JOB), COST, 10, 20)
    waiting.executed(requestOf('a', 2, APP), 30, 31, 0)
    expect(waiting.restsUntilMs).toBe(50)
  })

  test('rest for as long as they ran, but only while another token sends cheap requests', () => {
    const { queue: waiting, push } = queue()
    const ran = (more: Partial<Request>, startMs: number, tookMs: number) =>
      waiting.executed(requestOf('s', 1, more), more.kind ? COST : 30, startMs, tookMs)
    ran(token('job'), 0, 0)
    ran(JOB, 0, 10)
    ran(token('job'), 10, 0)
    push('j', 1, 1_000, JOB)
    expect(waiting.hasNext(10)).toBe(true)
    ran(APP, 12, 0)
    expect([waiting.hasNext(19), waiting.removeFirst(19), waiting.restsUntilMs]).toEqual([false, undefined, 20])
    push('a', 1, 1_000, APP)
    expect([19, 19, 20].map((nowMs) => nameOf(waiting.removeFirst(nowMs)))).toEqual(['a1', 'nothing', 'j1'])
    ran(JOB, 20, 10)
    expect(waiting.mayStart(requestOf('j', 2, JOB), 30)).toBe(true)
  })

  test('are never lost or reordered within a session', () => {
    const random = new Random(1)
    const { queue: waiting, push } = queue()
    const model = new Map<string, number[]>()
    const take = ({ request }: WaitingWork) => expect(model.get(request.session)?.shift()).toBe(request.number)
    for (let step = 0; step < 20_000; step += 1) {
      const nowMs = step / 10
      if (random.chance(step % 2_000 < 1_000 ? 0.6 : 0.3)) {
        const session = random.pick(['a1', 'a2', 'b1', 'b2', 'c1'])
        push(session, step, nowMs + 30, { ...token(session.charAt(0)), ...(random.chance(0.2) && REPORT) })
        model.set(session, [...(model.get(session) ?? []), step])
      } else if (random.chance(0.05)) waiting.takeExpired(nowMs).forEach(take)
      else {
        const hasNext = waiting.hasNext(nowMs)
        const item = waiting.removeFirst(nowMs)
        expect(item !== undefined).toBe(hasNext)
        if (item === undefined) expect(waiting.length === 0 || waiting.restsUntilMs > nowMs).toBe(true)
        else if (random.chance(0.1)) waiting.putBack(item)
        else {
          take(item)
          const isCostly = item.request.kind === REPORT.kind && item.request.session !== 'c1'
          waiting.charge(waiting.executed(item.request, isCostly ? COST : 30, nowMs, isCostly ? 2 : 0))
        }
      }
    }
    waiting.takeAll().forEach(take)
    expect([[...model.values()].flat(), waiting.length, waiting.quanta]).toEqual([[], 0, 0])
  })
})

describe('a renewal', () => {
  const election = { place: 'shop/lock/"leader/job"/9223372036854775000', leader: 'shop/leader/job', value: 'me' }

  test.each([
    ['a lock', RENEWAL],
    ['an election', call(LEAD, election)],
    ['a lease', call(KEEP_ALIVE, { lease: 'etcd/lease/0123456789abcdef' })],
    ['a connection that needs a new session', { kind: { type: 'open' } } as const],
  ])('of %s overtakes the requests of its session', (_, renewal) => {
    const { queue: waiting, push } = queue()
    for (const number of [1, 2]) push('a', number)
    push('a', 3, 1_000, renewal)
    expect(drain(waiting)).toEqual(['a3', 'a1', 'a2'])
  })

  test.each([
    ['another statement', call(`${RENEW} put "k" 1;`, { place: PLACE })],
    ['a key that is not a lock', call(RENEW, { place: 'row/9223372036854775000' })],
    ['a key that is not an election', call(LEAD, { ...election, leader: 'row' })],
    ['a key that is not a lease', call(KEEP_ALIVE, { lease: 'row' })],
    ['a large value', call(LEAD, { ...election, value: 'v'.repeat(16 * 1024) })],
    ['a release in its place', call(UNLOCK, { place: PLACE })],
  ])('is ordinary work with %s', (_, other) => {
    const { queue: waiting, push } = queue()
    push('a', 1)
    push('a', 2, 1_000, other)
    expect(waiting.isExempt(requestOf('a', 3, other))).toBe(false)
    expect(drain(waiting)).toEqual(['a1', 'a2'])
  })

  test("cannot starve its token's other requests, or take another token's turn", () => {
    const { queue: waiting, push } = queue()
    for (let number = 1; number <= 1_000; number += 1) push('r', number, 100 + number, RENEWAL)
    push('a', 1, 2_000)
    for (let number = 1; number <= 20; number += 1) push('q', number, 2_000, token('quiet'))
    expect(
      [RENEWAL, { ...RENEWAL, ...token('quiet') }].map((more) => waiting.isExempt(requestOf('x', 1, more))),
    ).toEqual([false, true])
    // Checking the deadlines in between must not restart the count of renewals.
    const order = Array.from({ length: 34 }, (_, step) => {
      waiting.takeExpired(100 + 3 * step)
      return waiting.removeFirst(0)?.request.session
    })
    expect(order.join('')).toBe(`${'rq'.repeat(16)}aq`)
  })

  test('does not overtake a request that waits for an empty batch', () => {
    const { queue: waiting, push } = queue()
    push('a', 1)
    push('a', 2)
    const large = waiting.removeFirst(0)
    if (large !== undefined) waiting.putBack(large)
    push('a', 3, 1_000, RENEWAL)
    expect(drain(waiting)).toEqual(['a1', 'a3', 'a2'])
  })
})

describe('QueueCapacity', () => {
  test('limits a session to half of the available request count', () => {
    const capacity = new QueueCapacity(100, 1_000_000)
    const enter = (session: string): number => {
      let count = 0
      while (capacity.tryReserve(session, 1)) count += 1
      return count
    }
    expect(['a', 'b', 'c', 'd'].map(enter)).toEqual([50, 25, 13, 6])
    capacity.release('a', 1)
    expect([enter('a'), enter('e')]).toEqual([0, 4])
  })

  test('limits a session to half of the available bytes', () => {
    const capacity = new QueueCapacity(100, 1_000)
    expect([
      capacity.tryReserve('a', 500),
      capacity.tryReserve('a', 10),
      capacity.tryReserve('b', 300),
      capacity.tryReserve('c', 200),
    ]).toEqual([true, false, true, true])
    expect(capacity.tryReserve('d', 1)).toBe(false)
  })

  test('admits a single oversized request when empty', () => {
    const capacity = new QueueCapacity(100, 1_000)
    expect([capacity.tryReserve('a', 5_000), capacity.tryReserve('b', 1)]).toEqual([true, false])
    capacity.release('a', 5_000)
    expect(capacity.tryReserve('b', 1)).toBe(true)
  })
})
