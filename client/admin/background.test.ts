import { setTimeout } from 'node:timers/promises'
import { afterEach, expect, test, vi } from 'vitest'
import type { ProgramResult } from '../session/call.ts'
import { BulkDriver, type CountCalls, NO_OTHER_CLIENTS } from './background.ts'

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
  const session = new BulkDriver(async () => (isKnown ? calls : null), pause).throttle({ execute })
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
  const driver = new BulkDriver(undefined, pause)
  for (let step = 0; step < 2; step += 1) await driver.call(async () => vi.advanceTimersByTime(tookMs))
  expect(pause.mock.calls.map(([ms]) => ms)).toEqual([restMs])
})

test('a cancellation ends the rest, and the next call reports it', async () => {
  vi.useFakeTimers({ toFake: ['performance'] })
  const abort = new AbortController()
  const execute = vi.fn().mockImplementationOnce(async () => vi.advanceTimersByTime(1_000))
  const restForever: typeof setTimeout = (_, value, options) => setTimeout(2 ** 30, value, options)
  const session = new BulkDriver(undefined, restForever).throttle({ execute })
  const call = () => session.execute({ text: '', parameters: [] }, true, { signal: abort.signal })
  await call()
  execute.mockRejectedValueOnce(new Error('cancelled by the session'))
  const resting = call()
  abort.abort()
  await expect(resting).rejects.toThrow('cancelled by the session')
})

/** Returns a driver whose rests take a second, and a call that takes 1 ms plus 0.1 ms per key. */
function simulate(countCalls?: CountCalls) {
  vi.useFakeTimers({ toFake: ['performance'] })
  const pause = vi.fn().mockImplementation(async () => vi.advanceTimersByTime(1_000))
  const driver = new BulkDriver(countCalls, pause)
  const handle = (keys: number) => driver.call(async () => vi.advanceTimersByTime(1 + keys / 10))
  return { driver, handle }
}

test.each([
  ['grow to the limit if no other client is active', NO_OTHER_CLIENTS, 500],
  ['stay small while other clients may be active, however long the rests are', undefined, 103],
])('the pages of a scan %s', async (_, countCalls, largest) => {
  const { driver, handle } = simulate(countCalls)
  async function* scan(pageEntries: () => number) {
    for (let page = 0; page < 100; page += 1) {
      await handle(pageEntries())
      yield pageEntries()
    }
  }
  const sizes: number[] = []
  for await (const size of driver.pages(scan, (entries) => entries)) sizes.push(size)
  expect([sizes.length, sizes[0], Math.max(...sizes)]).toEqual([100, 64, largest])
})

test('a step that had to shrink limits the next steps of its series only', async () => {
  const { driver, handle } = simulate()
  const step = driver.createStep()
  const other = driver.createStep()
  await step(async () => {
    await handle(4)
    return { count: 4, isShrunk: true }
  })
  const offered = async (keys: number) => ({ count: keys })
  expect([await step(offered), await other(offered)]).toEqual([{ count: 4 }, { count: 64 }])
})
