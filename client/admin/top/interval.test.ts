import { describe, expect, it } from 'vitest'
import type { LoadStatus } from '../../../proto/gen/decree/v1/store.ts'
import { callerLoad } from '../doctor/testing/caller-cases.ts'
import { activityBetween, percentile, sumIntervals } from './interval.ts'

const BEFORE: LoadStatus = {
  upMs: 10_000,
  committed: 100,
  aborted: 10,
  failed: 1,
  waiting: 0,
  durations: [
    { ms: 1, count: 100 },
    { ms: 4, count: 11 },
  ],
  heavy: [],
  indexGaps: [],
  callers: [],
  overload: undefined,
  failures: [],
  programs: [
    { id: 1, text: 'get $key;', runs: 50, cost: 100 },
    { id: 2, text: 'put ? ?;', runs: 5, cost: 500 },
    { id: 3, text: 'return ?;', runs: 7, cost: 7 },
  ],
}

/** The node's load counters two seconds after `BEFORE`. */
const NOW: LoadStatus = {
  upMs: 12_000,
  committed: 140,
  aborted: 12,
  failed: 1,
  waiting: 0,
  durations: [
    { ms: 1, count: 120 },
    { ms: 2, count: 21 },
    { ms: 4, count: 12 },
  ],
  heavy: [],
  indexGaps: [],
  callers: [],
  overload: undefined,
  failures: [],
  programs: [
    { id: 1, text: 'get $key;', runs: 90, cost: 180 },
    { id: 3, text: 'return ?;', runs: 7, cost: 7 },
    // The node evicted this program from its statistics, so the counters restarted from zero under a new id.
    { id: 9, text: 'put ? ?;', runs: 2, cost: 200 },
  ],
}

describe("a node's activity between two status responses", () => {
  it('is reported per second, with the most expensive programs first', () => {
    expect(activityBetween(BEFORE, NOW)).toEqual({
      callers: [],
      committed: 20,
      aborted: 1,
      failed: 0,
      durations: [
        { ms: 1, count: 10 },
        { ms: 2, count: 10.5 },
        { ms: 4, count: 0.5 },
      ],
      programs: [
        { text: 'put ? ?;', runs: 1, cost: 100 },
        { text: 'get $key;', runs: 20, cost: 40 },
      ],
    })
  })

  it('is unknown if the node restarted in between', () => {
    expect(activityBetween(NOW, BEFORE)).toBeNull()
  })

  it('can be summed across nodes', () => {
    const one = activityBetween(BEFORE, NOW)!
    const idle = activityBetween(NOW, { ...NOW, upMs: 13_000 })!
    const { committed, durations, programs } = sumIntervals([one, idle, one])
    expect(committed).toBe(40)
    expect(durations).toEqual([
      { ms: 1, count: 20 },
      { ms: 2, count: 21 },
      { ms: 4, count: 1 },
    ])
    expect(programs[0]).toEqual({ text: 'put ? ?;', runs: 2, cost: 200 })
  })
})

it('computes latency percentiles', () => {
  const interval = activityBetween(BEFORE, NOW)!
  expect([0.4, 0.5, 0.97, 0.99, 1].map((share) => percentile(interval, share))).toEqual([1, 2, 2, 4, 4])
  expect(percentile(activityBetween(NOW, { ...NOW, upMs: 13_000 })!, 0.5)).toBeNull()
})

it('callers are reported per second across nodes, unless they are idle and disconnected', () => {
  const job = (calls: number, cost: number) => callerLoad({ id: 1, name: 'job', calls, cost, connections: 2 })
  const idle = callerLoad({ id: 2, name: 'idle', calls: 7 })
  const expired = callerLoad({ id: 3, name: 'old', rejected: 4, problem: 'expired' })
  const before = { ...BEFORE, upMs: 1_000, callers: [job(10, 100), idle] }
  const interval = activityBetween(before, { ...NOW, upMs: 3_000, callers: [expired, job(20, 700), idle] })!
  expect(sumIntervals([interval, interval]).callers).toMatchObject([
    { name: 'job', calls: 10, cost: 600, connections: 4 },
    { name: 'old', rejected: 4, problem: 'expired' },
  ])
})
