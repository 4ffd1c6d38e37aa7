import { describe, expect, it } from 'vitest'
import type { Response } from '../exec/index.ts'
import { SlotTiming } from './slot-timing.ts'

const DONE: Response = { type: 'committed', revision: 1, reads: new Map(), value: null, complete: true }

/** Builds a caller's next request. `settled` is the number of responses that the caller has received so far. */
const requestOf = (session: string, settled = 0) => ({ session, number: settled + 1, acked: settled + 1 })

/**
 * Simulates a leader that takes 20 ms per slot. After each response, caller `i` waits `gapsMs[i]` and then sends its
 * next request. Returns the request latencies of each caller.
 */
function simulateCallers(
  gapsMs: readonly number[],
  distanceMs: number,
  untilMs = 4_000,
): readonly (readonly number[])[] {
  const timing = new SlotTiming()
  timing.distanceMs = distanceMs
  const waits: number[][] = gapsMs.map(() => [])
  const planned: { atMs: number; act: () => void }[] = []
  let nowMs = 0
  let waiting: ((response: Response) => void)[] = []
  let isBusy = false
  let timerAtMs = 0
  const after = (ms: number, act: () => void) => planned.push({ atMs: nowMs + ms, act })

  const pump = () => {
    if (isBusy || waiting.length === 0) return
    if (timing.isOn) {
      const beginAtMs = timing.beginAtMs(nowMs)
      if (beginAtMs > nowMs) {
        if (beginAtMs !== timerAtMs) after(beginAtMs - nowMs, pump)
        timerAtMs = beginAtMs
        return
      }
      timing.onSlotStarted(nowMs)
    }
    const batch = waiting
    waiting = []
    isBusy = true
    after(20, () => {
      const answer = () => {
        for (const respond of batch) respond(DONE)
      }
      if (timing.isOn) timing.onSlotChosen(nowMs, answer)
      else answer()
      isBusy = false
      pump()
    })
  }
  const ask = (caller: number) => {
    const fromMs = nowMs
    const respond = () => {
      waits[caller]?.push(nowMs - fromMs)
      after(gapsMs[caller] ?? 0, () => ask(caller))
    }
    waiting.push(timing.isOn ? timing.trackRequest(requestOf(`s${caller}`), respond, () => nowMs) : respond)
    pump()
  }
  for (const caller of gapsMs.keys()) after(caller, () => ask(caller))
  while (nowMs < untilMs) {
    planned.sort((a, b) => a.atMs - b.atMs)
    const next = planned.shift()
    if (next === undefined) break
    nowMs = next.atMs
    next.act()
  }
  return waits
}

/**
 * Simulates one caller that sends a series of requests to a leader. Each slot takes 20 ms. After response `i`, the
 * caller pauses for `gapsMs[i]`. Returns the leader's `SlotTiming` and the final simulated time.
 */
function simulateOneCaller(gapsMs: readonly number[]): { readonly timing: SlotTiming; readonly nowMs: number } {
  const timing = new SlotTiming()
  timing.distanceMs = 20
  let nowMs = 0
  for (const gapMs of gapsMs) {
    const respond = timing.trackRequest(
      requestOf('s1'),
      () => undefined,
      () => nowMs,
    )
    timing.onSlotStarted(nowMs)
    nowMs += 20
    timing.onSlotChosen(nowMs, () => respond(DONE))
    nowMs += gapMs
  }
  return { timing, nowMs }
}

const last = (waits: readonly number[] | undefined) => waits?.slice(-10).map((ms) => Math.round(ms)) ?? []

describe('slot timing on a leader that is far from a majority', () => {
  it('waits for callers that send again right after a response', () => {
    const [here, there] = simulateCallers([1, 20], 20)
    // The first caller sends its next request 1 ms after each response. If the leader started the next slot
    // immediately, the request would miss that slot and take nearly twice as long.
    expect(Math.max(...last(here))).toBeLessThanOrEqual(22)
    expect(Math.max(...last(there))).toBeLessThanOrEqual(24)
    expect(Math.max(...last(simulateCallers([1, 20], 1)[0]))).toBeGreaterThan(35)
  })

  it('waits for a distant caller that is expected within half a slot', () => {
    const [here, far] = simulateCallers([1, 168], 20)
    expect(Math.max(...last(far))).toBeLessThanOrEqual(22)
    expect(Math.max(...last(here))).toBeLessThanOrEqual(32)
  })

  it('does not delay many queued requests for a single caller', () => {
    const [far, ...others] = simulateCallers([27, ...Array.from({ length: 30 }, () => 1)], 20)
    expect(far?.length).toBeGreaterThan(10)
    for (const waits of others) expect(Math.max(...last(waits))).toBeLessThanOrEqual(22)
  })

  it('is disabled if the members are close together', () => {
    const timing = new SlotTiming()
    timing.distanceMs = 1
    expect(timing.isOn).toBe(false)
    timing.distanceMs = null
    expect(timing.isOn).toBe(false)
  })

  it('waits at most half a slot for a request that never arrives', () => {
    const { timing, nowMs } = simulateOneCaller([...Array.from({ length: 29 }, () => 4), 0])
    // A request from `s2` is ready, but the leader delays the slot because it expects `s1` to send again soon.
    const clock = () => nowMs
    timing.trackRequest(requestOf('s2'), () => undefined, clock)
    const beginAtMs = timing.beginAtMs(nowMs)
    expect(beginAtMs - nowMs).toBeGreaterThan(3.9)
    expect(beginAtMs - nowMs).toBeLessThanOrEqual(10)
    expect(timing.beginAtMs(beginAtMs)).toBeLessThanOrEqual(beginAtMs)
  })

  it('does not wait for a caller that got its response from another node and has already sent again', () => {
    const { timing, nowMs } = simulateOneCaller(Array.from({ length: 30 }, () => 4))
    const clock = () => nowMs
    const respond = timing.trackRequest(requestOf('s1', 30), () => undefined, clock)
    timing.onSlotStarted(nowMs)
    timing.trackRequest(requestOf('s1', 31), () => undefined, clock)
    timing.onSlotChosen(nowMs + 20, () => respond(DONE))
    expect(timing.beginAtMs(nowMs + 20)).toBeLessThanOrEqual(nowMs + 20)
  })

  it('does not wait for callers with irregular timing', () => {
    const { timing, nowMs } = simulateOneCaller([...Array.from({ length: 40 }, (_, n) => (n % 2 === 0 ? 1 : 60)), 0])
    const clock = () => nowMs
    timing.trackRequest(requestOf('s2'), () => undefined, clock)
    expect(timing.beginAtMs(nowMs)).toBeLessThanOrEqual(nowMs)
  })
})
