import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { LIMITS } from '../limits.ts'
import { idleCall } from '../testing/call.ts'
import type { SessionCall } from './call.ts'
import { Window } from './window.ts'

beforeEach(() => vi.useFakeTimers({ now: 0, toFake: ['performance'] }))
afterEach(() => vi.useRealTimers())

function sendAll(window: Window): readonly SessionCall[] {
  const sent: SessionCall[] = []
  for (let next = window.next(); next !== undefined; next = window.next()) {
    next.sentAtMs = performance.now()
    sent.push(next)
  }
  return sent
}

function simulateOverload(window: Window): void {
  for (let round = 0; round < 50; round += 1) {
    const one = idleCall(60_000)
    window.tryAdmit(one)
    one.sentAtMs = performance.now()
    vi.advanceTimersByTime(1)
    window.overloaded(one)
    window.remove(one)
  }
}

/**
 * Creates a `Window` and simulates overload until it allows only a few calls in flight. The window's estimated response
 * time is `responseMs`.
 */
function createThrottledWindow(responseMs: number): Window {
  const window = new Window()
  simulateOverload(window)
  for (let n = 0; n < 1_000; n += 1) {
    window.responded({ ...idleCall(60_000), isAdmitted: true, sentAtMs: performance.now() - responseMs } as SessionCall)
  }
  simulateOverload(window)
  return window
}

describe('queued calls', () => {
  test('are sent in order, up to the in-flight limit', () => {
    const window = new Window()
    const calls = Array.from({ length: LIMITS.inFlightMax + 3 }, () => idleCall(1_000))
    for (const one of calls) window.enqueue(one)
    expect(sendAll(window)).toHaveLength(LIMITS.inFlightMax)
    expect(window.remove(calls[5] as SessionCall)).toBe(true)
    expect(sendAll(window)).toEqual([calls[LIMITS.inFlightMax]])
    expect(window.remove(calls[5] as SessionCall)).toBe(false)
  })

  test('are throttled while the server reports an overload', () => {
    const window = createThrottledWindow(10)
    for (let n = 0; n < 100; n += 1) window.enqueue(idleCall(1_000))
    expect(sendAll(window)).toHaveLength(LIMITS.inFlightMin)
  })

  test('are skipped if the response would probably miss the deadline', () => {
    const window = createThrottledWindow(300)
    const late = idleCall(1_000)
    window.enqueue(late)
    vi.advanceTimersByTime(750)
    const soon = idleCall(1_000)
    window.enqueue(soon)
    expect(sendAll(window)).toEqual([soon])
    expect(window.takeLate()).toEqual([late])
    expect(window.takeLate()).toEqual([])
  })

  test('are sent a few at a time at the end of a burst, instead of failing while the cluster has capacity', () => {
    const window = createThrottledWindow(2_000)
    for (let n = 0; n < 30; n += 1) window.enqueue(idleCall(5_000))
    vi.advanceTimersByTime(3_000)
    const rounds: number[] = []
    for (let sent = sendAll(window); sent.length > 0; sent = sendAll(window)) {
      rounds.push(sent.length)
      vi.advanceTimersByTime(10 * sent.length)
      for (const call of sent) window.remove(call)
    }
    expect(window.takeLate()).toEqual([])
    expect(rounds.reduce((sum, count) => sum + count, 0)).toBe(30)
    expect(Math.max(...rounds)).toBeLessThan(LIMITS.inFlightMin)
  })

  test('are always sent in the first half of their timeout, so that the response time estimate can recover', () => {
    const window = createThrottledWindow(5_000)
    const early = idleCall(1_000)
    const late = idleCall(950)
    window.enqueue(early)
    window.enqueue(late)
    vi.advanceTimersByTime(490)
    expect(sendAll(window)).toEqual([early])
  })

  test('are not sent after their deadline in an outage, as their outcome would then be unknown', () => {
    const window = new Window(() => false)
    window.enqueue(idleCall(1_000))
    vi.advanceTimersByTime(1_000)
    expect(sendAll(window)).toEqual([])
    expect([window.isEmpty, window.takeLate()]).toEqual([true, []])
  })

  test('are sent right up to their deadline if there is no overload', () => {
    const window = new Window()
    const late = idleCall(1_000)
    window.enqueue(late)
    vi.advanceTimersByTime(990)
    expect(sendAll(window)).toEqual([late])
  })
})

test('the in-flight limit resets to its maximum after a period without queueing', () => {
  const window = createThrottledWindow(10)
  const calls = Array.from({ length: LIMITS.inFlightMax }, () => idleCall(1_000))
  for (let n = 0; n < 1_000; n += 1) window.responded({ ...idleCall(1_000), isAdmitted: true } as SessionCall)
  for (const one of calls) window.enqueue(one)
  expect(sendAll(window)).toHaveLength(LIMITS.inFlightMax)
})

test('a response to a call that is not in flight does not affect the response time estimate', () => {
  vi.advanceTimersByTime(3_600_000)
  const window = new Window()
  window.responded(idleCall(1_000))
  expect(window.responseMs).toBe(0)
})
