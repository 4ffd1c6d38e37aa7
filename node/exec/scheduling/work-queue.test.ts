import { describe, expect, test } from 'vitest'
import { KEEP_ALIVE, LEAD, RENEW, UNLOCK } from '../../../proto/wire/upkeep.ts'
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
  return Array.from({ length: from.length }, () => nameOf(from.removeFirst()))
}

describe('WorkQueue', () => {
  test("serves sessions round-robin, and each session's requests in order", () => {
    const { queue: waiting, push } = queue()
    for (const number of [1, 2, 3, 4]) push('a', number)
    for (const number of [1, 2]) push('b', number)
    push('c', 1)
    expect(drain(waiting)).toEqual(['a1', 'b1', 'c1', 'a2', 'b2', 'a3', 'a4'])
    expect(nameOf(waiting.removeFirst())).toBe('nothing')
  })

  test('makes a new session wait for at most one request from each other session', () => {
    const { queue: waiting, push } = queue()
    for (let number = 1; number <= 5_000; number += 1) push('a', number)
    expect(nameOf(waiting.removeFirst())).toBe('a1')
    push('b', 1)
    expect(['a', 'b', 'c'].map((session) => waiting.ahead(requestOf(session, 0)))).toEqual([5_000, 3, 2])
    expect([1, 2].map(() => nameOf(waiting.removeFirst()))).toEqual(['b1', 'a2'])
  })

  test('returns a request first after it is put back, even if the queue had become empty', () => {
    const { queue: waiting, push } = queue()
    push('a', 1)
    push('a', 2)
    push('b', 1)
    const first = waiting.removeFirst()
    if (first !== undefined) waiting.putBack(first)
    expect(drain(waiting)).toEqual(['a1', 'b1', 'a2'])
    push('c', 1)
    const last = waiting.removeFirst()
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
    const [first] = [waiting.removeFirst(), waiting.removeFirst()]
    if (first !== undefined) waiting.putBack(first)
    expect(drain(waiting)).toEqual(['a1', 'a2'])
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
      return waiting.removeFirst()?.request.session
    })
    expect(order.join('')).toBe(`${'rq'.repeat(16)}aq`)
  })

  test('does not overtake a request that waits for an empty batch', () => {
    const { queue: waiting, push } = queue()
    push('a', 1)
    push('a', 2)
    const large = waiting.removeFirst()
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
