import { setTimeout as pause } from 'node:timers/promises'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { openLocal, startCluster } from '../local.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

test('an in-process store works with fake timers', async () => {
  const db = await openLocal()
  expect(await db.change('n', (old) => Number(old) + 1)).toBe(1)
  expect(await db.transact(async (tx) => tx.get('n'))).toBe(1)
  await db.close()
})

test('an in-process cluster works with fake timers, including failover', async () => {
  const cluster = await startCluster({ rotateMs: 0 })
  // The client waits on a timer before each retry, so it would hang unless we keep the fake clock moving.
  const passing = keepAdvancingTimers()
  await (await cluster.connect()).put('k', 1)
  const first = await cluster.leader()
  await first.kill()
  expect(await cluster.leader()).not.toBe(first)
  await first.restart()
  expect(await (await cluster.connect()).get('k')).toBe(1)
  await cluster.close()
  await passing.end()
})

function keepAdvancingTimers(): { end(): Promise<void> } {
  let isOver = false
  const passing = (async () => {
    while (!isOver) {
      await vi.advanceTimersByTimeAsync(10)
      await pause(10)
    }
  })()
  return {
    end: () => {
      isOver = true
      return passing
    },
  }
}
