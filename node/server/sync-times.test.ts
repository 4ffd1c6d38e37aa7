import { expect, it } from 'vitest'
import { SyncTimes } from './sync-times.ts'

it('reports the median and maximum over the last minute', () => {
  let nowMs = 5_000
  const times = new SyncTimes(() => nowMs)
  expect(times.summary).toEqual({ count: 0, medianMs: 0, longestMs: 0 })
  for (const ms of [2, 300, 1]) times.add(ms)
  expect(times.summary).toMatchObject({ count: 3, medianMs: expect.closeTo(2, 1) })
  expect(times.summary.longestMs / 300).toBeCloseTo(1, 1)

  // Samples are grouped into 30-second windows, and the summary covers the last two.
  nowMs += 40_000
  times.add(10)
  expect(times.summary.count).toBe(4)
  nowMs += 40_000
  times.add(20)
  expect(times.summary).toMatchObject({ count: 2, medianMs: expect.closeTo(10, 0) })
  nowMs += 60_000
  expect(times.summary.count).toBe(0)
})

it("clamps durations to the histogram's range", () => {
  const times = new SyncTimes(() => 0)
  times.add(0)
  expect(times.summary).toEqual({ count: 1, medianMs: 0.001, longestMs: 0.001 })
  times.add(1e9)
  expect(times.summary.longestMs / 3_600_000).toBeCloseTo(1, 1)
})
