import { expect, test } from 'vitest'
import { Pace } from './pace.ts'

test('reports the rate over the last few seconds, and estimates the remaining time from the bytes read', () => {
  const pace = new Pace(1_000_000, 0)
  expect(pace.report({ atMs: 100, entries: 10, bytes: 0 })).toBe(null)
  expect(pace.report({ atMs: 1_000, entries: 20_000, bytes: 100_000 })).toBe(
    '20,000 entries, 20,000 a second, 10 %, 9 s left',
  )
  expect(pace.report({ atMs: 1_100, entries: 21_000, bytes: 100_000 })).toBe(null)
  expect(pace.report({ atMs: 5_000, entries: 24_000, bytes: 120_000 })).toContain('4,800 a second')
  expect(pace.report({ atMs: 9_000, entries: 28_000, bytes: 140_000 })).toBe(
    '28,000 entries, 1,000 a second, 14 %, 3 min left',
  )
})

test('omits the percentage and remaining time if the total size is unknown', () => {
  const pace = new Pace(null, 0)
  expect(pace.report({ atMs: 500, entries: 1_000, bytes: 9 })).toBe('1,000 entries, 2,000 a second')
})
