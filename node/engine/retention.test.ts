import { expect, test } from 'vitest'
import { NO_MARKS } from '../core/types.ts'
import { Retention } from './retention.ts'

/**
 * Simulates a node that applies one slot and deletes one key per tick. After the last tick, returns the highest slot
 * whose tombstones may be dropped.
 */
function after(ticks: number, retention: Retention, isWatched: (tick: number) => boolean): number {
  let through = 0
  for (let tick = 1; tick <= ticks; tick += 1) {
    through = retention.tick(tick, tick, isWatched(tick), () => tick - through)
  }
  return through
}

test('while there are watchers, tombstones are kept for the retention period', () => {
  const retention = new Retention({ ...NO_MARKS, floor: 0 }, { keptTicks: 1_000 })
  expect(after(5_000, retention, () => true)).toBe(4_000)
})

test('a node that has just started keeps existing tombstones, because their age is unknown', () => {
  const retention = new Retention({ ...NO_MARKS, complete: 90, floor: 70 }, { keptTicks: 1_000 })
  expect(after(900, retention, () => true)).toBe(70)
})

test('tombstones are no longer kept once there has been no watcher for a full retention period', () => {
  const until = (ticks: number) => (tick: number) => tick <= ticks
  expect(after(1_500, new Retention(NO_MARKS, { keptTicks: 1_000 }), until(600))).toBe(500)
  expect(after(1_700, new Retention(NO_MARKS, { keptTicks: 1_000 }), until(600))).toBe(Number.POSITIVE_INFINITY)
})

test('if there are too many tombstones, the oldest are dropped first', () => {
  const options = { keptTicks: 100_000, tombstonesMax: 4_000 }
  expect(after(4_000, new Retention(NO_MARKS, options), () => true)).toBe(0)
  const through = after(10_000, new Retention(NO_MARKS, options), () => true)
  expect(10_000 - through).toBeGreaterThan(1_000)
  expect(10_000 - through).toBeLessThanOrEqual(4_100)
})

test('dropped tombstones that are still on disk do not cause newer ones to be dropped', () => {
  const retention = new Retention(NO_MARKS, { keptTicks: 100_000, tombstonesMax: 40_000 })
  let through = 0
  for (let tick = 1; tick <= 60_000; tick += 1) through = retention.tick(tick, tick, true, () => tick)
  expect(60_000 - through).toBe(20_000)
})
