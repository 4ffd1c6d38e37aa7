import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { LIMITS } from '../limits.ts'
import { Liveness } from './liveness.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

/**
 * Simulates a stream that receives nothing, while other data arrives on the same connection at `bytesPerMs`. Returns
 * the time of each probe, and the time at which the client gives up on the stream.
 */
function simulateSilentStream(bytesPerMs: number) {
  const startMs = Date.now()
  const elapsedMs = () => Date.now() - startMs
  const times = { probed: [] as number[], givenUp: Number.POSITIVE_INFINITY }
  const line = { write: () => times.probed.push(elapsedMs()), cancel: () => {}, proxiedBytes: () => 0 }
  const onSilent = () => {
    times.givenUp = elapsedMs()
    liveness.close()
  }
  const liveness = new Liveness(line, onSilent, () => elapsedMs() * bytesPerMs)
  liveness.sent(10)
  vi.advanceTimersByTime(60_000)
  return times
}

describe('a silent stream behind a proxy', () => {
  it.each([
    ['idle', 0, 3_000],
    ['lightly used', 1, 3_000],
    ['slow and saturated', LIMITS.slowBytesPerMs, 36_500],
    ['fast and busy', 10_000, 3_500],
  ])('is probed once and then abandoned if the connection is %s', (_, bytesPerMs, givenUp) => {
    expect(simulateSilentStream(bytesPerMs)).toEqual({ probed: [LIMITS.proxyProbeMs], givenUp })
  })
})
