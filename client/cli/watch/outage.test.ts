import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { assessHealth } from '../../admin/health.ts'
import { createOutageReporter } from './watch.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

/** Starts an outage in which no server is reachable. */
function begin() {
  const said: string[] = []
  const outage = createOutageReporter(
    async () => assessHealth([]),
    (sentence) => said.push(sentence),
  )
  return { outage, said }
}

const LOST = 'No node is sending changes: no node can be reached. Waiting for one.'
const BACK = 'The cluster is responding again. Resuming with the missed changes.'

describe('an outage', () => {
  test('is reported once, as is the recovery', async () => {
    const { outage, said } = begin()
    await vi.advanceTimersByTimeAsync(1_000)
    expect(said).toEqual([LOST])
    outage.lost()
    await vi.advanceTimersByTimeAsync(60_000)
    expect(said).toEqual([LOST])
    outage.served()
    outage.lost()
    await vi.advanceTimersByTimeAsync(1_000)
    expect(said).toEqual([LOST, BACK, LOST])
  })

  test('is not reported if it is short, or if the command exits', async () => {
    const { outage, said } = begin()
    await vi.advanceTimersByTimeAsync(999)
    outage.served()
    outage.lost()
    await vi.advanceTimersByTimeAsync(999)
    outage.served()
    outage.lost()
    outage.end()
    outage.lost()
    await vi.advanceTimersByTimeAsync(60_000)
    expect(said).toEqual([])
  })

  test('is not reported if it ends during the health check', async () => {
    const { outage, said } = begin()
    vi.advanceTimersByTime(1_000)
    outage.served()
    await vi.advanceTimersByTimeAsync(60_000)
    expect(said).toEqual([])
  })
})
