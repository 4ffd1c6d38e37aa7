import { expect, test } from 'vitest'
import { DecreeTime } from './decree-time.ts'

test('decree time follows the clocks', () => {
  const time = new DecreeTime()
  expect(time.next(0, 5_000, 1)).toBe(5_000)
  expect(time.next(5_000, 5_001, 2)).toBe(5_001)
})

test('decree time runs at half speed while it is ahead of the clocks', () => {
  const time = new DecreeTime()
  let last = time.next(0, 10_000, 0)
  // The clock was 4 s fast and has now been corrected. Read the decree time once per millisecond.
  for (let nowMs = 1; nowMs <= 7_000; nowMs += 1) {
    const next = time.next(last, 6_000 + nowMs, nowMs)
    expect(next).toBeGreaterThanOrEqual(last)
    last = next
  }
  expect(last).toBe(13_500)
  for (let nowMs = 7_001; nowMs <= 9_000; nowMs += 1) last = time.next(last, 6_000 + nowMs, nowMs)
  expect(last).toBe(15_000)
})

test('decree time includes time that passed while idle or under another leader', () => {
  const time = new DecreeTime()
  time.observe(10_000, 0)
  time.observe(10_000, 3_000)
  expect(time.next(10_000, 1_000, 4_000)).toBe(12_000)
})

test('decree time advances during reads that produce no decree', () => {
  const time = new DecreeTime()
  time.observe(10_000, 0)
  for (let nowMs = 1; nowMs < 4_000; nowMs += 1) time.next(10_000, 1_000, nowMs)
  expect(time.next(10_000, 1_000, 4_000)).toBe(12_000)
})

test('decree time runs at half speed while the clock time is unknown', () => {
  const time = new DecreeTime()
  time.observe(10_000, 0)
  expect(time.next(10_000, null, 100)).toBe(10_050)
})

test('aheadMs returns the lead over the clocks, or 0 if the lead is under a second or unknown', () => {
  const time = new DecreeTime()
  time.observe(10_000, 0)
  expect(time.aheadMs(4_000, 0)).toBe(6_000)
  expect(time.aheadMs(6_000, 2_000)).toBe(5_000)
  expect([time.aheadMs(9_500, 0), time.aheadMs(11_000, 0), time.aheadMs(null, 0)]).toEqual([0, 0, 0])
})
