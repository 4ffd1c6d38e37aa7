import { afterEach, expect, test, vi } from 'vitest'
import { Deadline } from './deadline.ts'

afterEach(() => vi.restoreAllMocks())

test('a wait after the deadline times out immediately, without the negative delay that Node.js warns about', async () => {
  const setTimer = vi.spyOn(globalThis, 'setTimeout')
  const deadline = new Deadline({ timeoutMs: -5 })
  const waiting = deadline.wait(() => new Promise(() => undefined))
  // Collect the delays before the `await`, or the spy could also pick up unrelated timers.
  const delays = setTimer.mock.calls.map(([, ms]) => ms)
  await expect(waiting).rejects.toMatchObject({ code: 'timeout' })
  expect(delays).toEqual([0])
})
