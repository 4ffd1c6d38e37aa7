import { describe, expect, test } from 'vitest'
import { idleCall } from '../testing/call.ts'
import type { SessionCall } from './call.ts'
import { Calls } from './calls.ts'

function numbered(calls: Calls, count: number): readonly SessionCall[] {
  const made = Array.from({ length: count }, () => idleCall(1_000))
  for (const one of made) calls.assignNumber(one)
  return made
}

describe('Calls', () => {
  test('assigns consecutive sequence numbers and looks calls up by number', () => {
    const calls = new Calls()
    const made = numbered(calls, 3_000)
    expect(made.map(({ number }) => number)).toEqual(made.map((_, index) => index + 1))
    for (const one of made) expect(calls.get(one.number)).toBe(one)
    expect([...calls]).toEqual(made)
    expect(calls.size).toBe(3_000)
  })

  test('reports the lowest number in use as settledBelow', () => {
    const calls = new Calls()
    expect(calls.settledBelow).toBe(1)
    const made = numbered(calls, 3_000)
    for (const one of made) {
      expect(calls.settledBelow).toBe(one.number)
      expect(calls.delete(one)).toBe(true)
      expect(calls.delete(one)).toBe(false)
    }
    expect(calls.settledBelow).toBe(3_001)
    expect(calls.size).toBe(0)
  })

  test('releases the number of a waiting call and never reuses it', () => {
    const calls = new Calls()
    const [first, second] = numbered(calls, 2) as [SessionCall, SessionCall]
    calls.wait(first)
    expect(first.number).toBe(0)
    expect(calls.settledBelow).toBe(2)
    expect(calls.get(1)).toBeUndefined()
    expect([...calls]).toEqual([second, first])
    calls.assignNumber(first)
    expect(first.number).toBe(3)
    expect([...calls]).toEqual([second, first])
  })

  test('counts calls that were never sent, and does not requeue settled calls', () => {
    const calls = new Calls()
    const one = idleCall(1_000)
    calls.addUnsent(one)
    expect([calls.size, calls.has(one), calls.settledBelow]).toEqual([1, true, 1])
    expect(calls.delete(one)).toBe(true)
    calls.wait(one)
    expect([calls.size, calls.has(one)]).toEqual([0, false])
  })

  test('replaces a call without changing settledBelow, even if the call is alone in its chunk', () => {
    const calls = new Calls()
    const made = numbered(calls, 1_500)
    for (const one of made) if (one.number !== 7 && one.number !== 1_500) calls.delete(one)
    const heir = idleCall(1_000)
    calls.replace(calls.get(7) as SessionCall, heir)
    expect(calls.settledBelow).toBe(7)
    expect([calls.get(7), calls.size, calls.has(made[6] as SessionCall)]).toEqual([heir, 2, false])
  })
})
