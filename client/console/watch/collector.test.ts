import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { Collector } from './collector.ts'

beforeEach(() => {
  vi.useFakeTimers()
})
afterEach(() => {
  vi.useRealTimers()
})

test('shows occasional events promptly, and batches a busy stream once per second', () => {
  const shown: number[] = []
  const collector = new Collector<string>((events) => shown.push(events.length))
  const receive = (count: number, ms: number) => {
    for (let passed = 0; passed < ms; passed += 10) {
      for (let n = 0; n < count; n += 1) collector.add('event')
      vi.advanceTimersByTime(10)
    }
  }
  collector.add('event')
  vi.advanceTimersByTime(100)
  expect(shown).toEqual([1])
  receive(20, 3_000)
  expect(shown.length).toBeLessThanOrEqual(5)
  collector.show()
  expect(shown.reduce((total, count) => total + count, 0)).toBe(6_001)
  collector.add('event')
  vi.advanceTimersByTime(1_000)
  collector.add('event')
  vi.advanceTimersByTime(100)
  expect(shown.slice(-2)).toEqual([1, 1])
})
