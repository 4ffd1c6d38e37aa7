import { setTimeout } from 'node:timers/promises'
import { afterEach, expect, test, vi } from 'vitest'
import type { ProgramResult } from '../session/call.ts'
import { BackgroundPace, BackgroundSession } from './background.ts'

afterEach(() => vi.useRealTimers())

test('rests while other clients are active, or may be, but not because of its own calls', async () => {
  vi.useFakeTimers({ toFake: ['performance'] })
  const pause = vi.fn().mockResolvedValue(undefined)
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
  const pause = vi.fn().mockResolvedValue(undefined)
  const pace = new BackgroundPace(undefined, pause)
  for (let step = 0; step < 2; step += 1) await pace.run(async () => vi.advanceTimersByTime(tookMs))
  expect(pause.mock.calls.map(([ms]) => ms)).toEqual([restMs])
})

test('a cancellation ends the rest, and the next call reports it', async () => {
  vi.useFakeTimers({ toFake: ['performance'] })
  const abort = new AbortController()
  const execute = vi.fn().mockImplementationOnce(async () => vi.advanceTimersByTime(1_000))
  const restForever: typeof setTimeout = (_, value, options) => setTimeout(2 ** 30, value, options)
  const session = new BackgroundSession({ execute }, undefined, restForever)
  const call = () => session.execute({ text: '', parameters: [] }, true, { signal: abort.signal })
  await call()
  execute.mockRejectedValueOnce(new Error('cancelled by the session'))
  const resting = call()
  abort.abort()
  await expect(resting).rejects.toThrow('cancelled by the session')
})
