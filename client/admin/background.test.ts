import { afterEach, expect, test, vi } from 'vitest'
import type { ProgramResult } from '../session/call.ts'
import { BackgroundPace, BackgroundSession } from './background.ts'

afterEach(() => vi.useRealTimers())

test('rests while other clients are active, or may be, but not because of its own calls', async () => {
  vi.useFakeTimers({ toFake: ['performance'] })
  const pause = vi.fn()
  let calls = 0
  let isKnown = true
  const execute = async () => {
    calls += 1
    vi.advanceTimersByTime(50)
    return {} as ProgramResult
  }
  const session = new BackgroundSession({ execute }, async () => (isKnown ? calls : null), pause)
  const restAfterASecond = async (otherCalls: number) => {
    for (let step = 0; step < 20; step += 1) {
      pause.mockClear()
      calls += otherCalls
      await session.execute({ text: '', parameters: [] }, true)
    }
    return pause.mock.lastCall?.[0] ?? 0
  }
  expect([await restAfterASecond(0), await restAfterASecond(1), await restAfterASecond(0)]).toEqual([0, 50, 0])
  isKnown = false
  expect(await restAfterASecond(0)).toBe(50)
})

test.each([
  [1_000, 1_000],
  [30_000, 2_000],
])('after a call of %i ms on a busy cluster, rests for %i ms', async (tookMs, restMs) => {
  vi.useFakeTimers({ toFake: ['performance'] })
  const pause = vi.fn()
  const pace = new BackgroundPace(undefined, pause)
  for (let step = 0; step < 2; step += 1) await pace.run(async () => vi.advanceTimersByTime(tookMs))
  expect(pause.mock.calls).toEqual([[restMs]])
})
