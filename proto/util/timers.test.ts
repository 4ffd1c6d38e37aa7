import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { whenStalled } from './timers.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

it('whenStalled waits as long as the count changes, and runs once after a period without a change', () => {
  const run = vi.fn()
  let count = 0
  whenStalled(() => count, 1_000, run)
  for (count = 1; count <= 5; count += 1) vi.advanceTimersByTime(1_000)
  vi.advanceTimersByTime(1_999)
  expect(run).not.toHaveBeenCalled()
  vi.advanceTimersByTime(10_000)
  expect(run).toHaveBeenCalledOnce()
})

it('whenStalled can be cancelled in a later period', () => {
  const run = vi.fn()
  let count = 0
  const cancel = whenStalled(() => count, 1_000, run)
  count += 1
  vi.advanceTimersByTime(1_000)
  cancel()
  vi.advanceTimersByTime(10_000)
  expect(run).not.toHaveBeenCalled()
})
