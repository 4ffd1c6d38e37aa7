import { describe, expect, test } from 'vitest'
import { LIMITS } from '../limits.ts'
import { idleCall } from '../testing/call.ts'
import { Flow, queueTimeoutError } from './flow.ts'

function responses(flow: Flow, count: number, tookMs = 10): Flow {
  for (let n = 0; n < count; n += 1) flow.responded(tookMs)
  return flow
}

describe('the concurrency limit', () => {
  test('drops after an overload and then recovers slowly', () => {
    const flow = new Flow()
    expect(flow.limit).toBe(LIMITS.inFlightMax)
    flow.overloaded(1_000, 1_000, 1_010)
    expect(flow.limit).toBe(700)
    responses(flow, 700)
    expect(flow.limit).toBe(715)
    responses(flow, 1_000_000)
    expect(flow.limit).toBe(LIMITS.inFlightMax)
  })

  test('is reduced only once for calls that were in flight together', () => {
    const flow = new Flow()
    for (let n = 0; n < 500; n += 1) flow.overloaded(1_000 + n / 100, 1_000, 1_010 + n / 100)
    expect(flow.limit).toBe(700)
    flow.overloaded(1_020, 500, 1_030)
    expect(flow.limit).toBe(350)
  })

  test('never drops below the minimum', () => {
    const flow = new Flow()
    for (let ms = 0; ms < 100; ms += 1) flow.overloaded(ms, 1, ms)
    expect(flow.limit).toBe(LIMITS.inFlightMin)
  })
})

test('the response time estimate tracks recent responses', () => {
  const flow = responses(new Flow(), 1_000, 80)
  expect(flow.responseMs).toBeGreaterThan(79)
  expect(flow.responseMs).toBeLessThan(81)
  // Calls that get no response also raise the response time estimate.
  for (let n = 0; n < 200; n += 1) flow.overloaded(1_000, 100, 1_400)
  expect(flow.responseMs).toBeGreaterThan(380)
  responses(flow, 1_000, 20)
  expect(flow.responseMs).toBeLessThan(30)
})

describe('a call that runs out of time in the queue', () => {
  test('reports that it had no effect', () => {
    const program = idleCall(0, { $case: 'program', value: { text: 'put "a" 1;', parameters: [] } }, 3)
    expect(queueTimeoutError(program, 40)).toMatchObject({ code: 'overloaded', outcome: 'none', retryAfterMs: 40 })
  })

  test('reports an unknown outcome if it is an outcome query', () => {
    const question = idleCall(0, { $case: 'outcome', value: { number: 5 } }, 3)
    expect(queueTimeoutError(question, 40)).toMatchObject({ code: 'overloaded', outcome: 'unknown', requestId: '3/5' })
  })
})
