import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { LiveQuery } from './live-query.ts'

beforeEach(() => vi.useFakeTimers())
afterEach(() => vi.useRealTimers())

/** Creates a query that runs in ten steps of 20 ms each. Its result is the total number of steps across all runs. */
function counter(): LiveQuery<number> {
  let steps = 0
  return new LiveQuery(async function* () {
    for (;;) {
      await new Promise((resolve) => setTimeout(resolve, 20))
      if (++steps % 10 === 0) return steps
      yield steps
    }
  })
}

it('pauses while hidden and resumes where it left off', async () => {
  const query = counter()
  query.show()()
  await vi.runAllTimersAsync()
  expect([query.result.value, query.isComplete.value]).toEqual([1, false])
  query.show()
  await vi.runAllTimersAsync()
  expect([query.result.value, query.isComplete.value]).toEqual([10, true])
})

it('coalesces refreshes into one rerun after a cooldown, and keeps the old result until then', async () => {
  const query = counter()
  query.show()
  query.refresh()
  query.refresh()
  await vi.advanceTimersByTimeAsync(2_300)
  expect(query.result.value).toBe(10)
  await vi.runAllTimersAsync()
  expect(query.result.value).toBe(20)
})

it('can skip the cooldown', async () => {
  const query = counter()
  query.show()
  await vi.advanceTimersByTimeAsync(300)
  query.refresh()
  query.skipCooldown()
  await vi.advanceTimersByTimeAsync(300)
  expect(query.result.value).toBe(20)
})
