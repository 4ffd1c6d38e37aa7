import { expect, test } from 'vitest'
import { DecreeTime } from './decree-time.ts'

test('the time of decrees is that of the clocks', () => {
  const time = new DecreeTime()
  expect(time.next(0, 5_000, 1)).toBe(5_000)
  expect(time.next(5_000, 5_001, 2)).toBe(5_001)
})

test('while it is ahead of the clocks it goes half as fast, until they have caught up', () => {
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

test('time that has passed under another leader, or without any request, counts', () => {
  const time = new DecreeTime()
  time.saw(10_000, 0)
  time.saw(10_000, 3_000)
  expect(time.next(10_000, 1_000, 4_000)).toBe(12_000)
})

test('reads that leave no decree do not stop it', () => {
  const time = new DecreeTime()
  time.saw(10_000, 0)
  for (let nowMs = 1; nowMs < 4_000; nowMs += 1) time.next(10_000, 1_000, nowMs)
  expect(time.next(10_000, 1_000, 4_000)).toBe(12_000)
})

test('as long as nobody knows what the clocks say, it goes on slowly', () => {
  const time = new DecreeTime()
  time.saw(10_000, 0)
  expect(time.next(10_000, null, 100)).toBe(10_050)
})

test('it tells by how much it is ahead, and nothing within a second or without clocks', () => {
  const time = new DecreeTime()
  time.saw(10_000, 0)
  expect(time.aheadMs(4_000, 0)).toBe(6_000)
  expect(time.aheadMs(6_000, 2_000)).toBe(5_000)
  expect([time.aheadMs(9_500, 0), time.aheadMs(11_000, 0), time.aheadMs(null, 0)]).toEqual([0, 0, 0])
})
