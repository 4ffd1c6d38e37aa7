import { describe, expect, test } from 'vitest'
import { callsIn, longestCallMs, longestGapMs, outagesIn } from './gaps.ts'

/** Returns response timestamps at 10 ms intervals, with an outage between `outFromMs` and `outToMs`. */
function every10(fromMs: number, toMs: number, outFromMs = 0, outToMs = 0): readonly number[] {
  const all = Array.from({ length: (toMs - fromMs) / 10 + 1 }, (_, n) => fromMs + n * 10)
  return all.filter((atMs) => atMs <= outFromMs || atMs >= outToMs)
}

const SPAN = { fromMs: 1_000, toMs: 2_000 }

describe('the longest gap', () => {
  test('is measured between two responses, even if one of them is outside the span', () => {
    expect(longestGapMs([900, 1_150, 1_200, 1_900, 2_300], SPAN)).toBe(700)
    expect(longestGapMs([990, 1_990, 2_001], SPAN)).toBe(1_000)
    expect(longestGapMs([500, 2_500], SPAN)).toBe(2_000)
  })

  test('starts with the span if the first response arrives after the span', () => {
    expect(longestGapMs([2_500], SPAN)).toBe(1_500)
  })

  test('ignores gaps that end before the span or begin after it', () => {
    expect(longestGapMs([0, 999, ...every10(1_000, 2_000), 2_005, 9_000], SPAN)).toBeLessThanOrEqual(10)
  })

  test('extends to the end of the span if responses stop, and covers the whole span if there are none', () => {
    expect(longestGapMs([950, 1_200], SPAN)).toBe(800)
    expect(longestGapMs([], SPAN)).toBe(1_000)
  })
})

describe('the Perseus outage statistics', () => {
  const served = every10(500, 2_500)

  test('are near zero when every caller is served', () => {
    expect(outagesIn([served, served, served], SPAN, 0)).toEqual({
      downtimeMs: 10,
      partialMs: 0,
      disturbanceMs: 0,
      recoveryMs: 0,
    })
  })

  test('distinguish the faulty node from the healthy ones', () => {
    const lost = every10(500, 2_500, 1_000, 2_400)
    const disturbed = every10(500, 2_500, 1_000, 1_300)
    expect(outagesIn([lost, disturbed, served], SPAN, 0)).toEqual({
      downtimeMs: 10,
      partialMs: 300,
      disturbanceMs: 300,
      recoveryMs: 1_000,
    })
  })

  test('count downtime only while none of the three callers gets a response', () => {
    const out = outagesIn(
      [1_000, 1_100, 1_200].map((fromMs) => every10(500, 2_500, fromMs, fromMs + 400)),
      SPAN,
      2,
    )
    expect(out).toEqual({ downtimeMs: 200, partialMs: 200, disturbanceMs: 500, recoveryMs: 600 })
  })

  test('treat a short wait as latency rather than an outage', () => {
    const slow = every10(500, 2_500, 1_500, 1_550)
    expect(outagesIn([slow, served, served], SPAN, 0)).toMatchObject({ recoveryMs: 0 })
  })
})

test('a call is counted if any part of it overlaps the span', () => {
  const calls = callsIn(Float64Array.of(1, 0, 5, 2, 10, 35, 3, 40, 41))
  expect(longestCallMs(calls, { fromMs: 0, toMs: 9 })).toBe(5)
  expect(longestCallMs(calls, { fromMs: 20, toMs: 25 })).toBe(25)
  expect(longestCallMs(calls, { fromMs: 36, toMs: 50 })).toBe(1)
  expect(longestCallMs(calls, { fromMs: 42, toMs: 50 })).toBe(0)
})
