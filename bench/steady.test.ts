import { describe, expect, test } from 'vitest'
import { judgeOverload, judgeSoak, type Overload, overloadNotes, type Period } from './steady.ts'

const MIB = 1024 ** 2
const FINE: Period = {
  seconds: 2,
  calls: 16_000,
  p50Ms: 1,
  p99Ms: 4,
  maxMs: 9,
  resident: [100 * MIB, 400 * MIB, 90 * MIB],
}
const NONE = new Map<string, number>()

describe('soak test verdict', () => {
  test('ignores the first period', () => {
    const first = { ...FINE, p99Ms: 90, resident: [50 * MIB, 50 * MIB, 50 * MIB] }
    expect(judgeSoak([first, FINE, { ...FINE, p99Ms: 5.2 }], NONE)).toEqual([])
  })

  test('fails if any call failed', () => {
    expect(judgeSoak([FINE, FINE, FINE], new Map([['timeout', 2]]))).toEqual(['Calls failed with timeout: 2.'])
  })

  test('fails if the memory usage of a node has grown since the second period', () => {
    const last = { ...FINE, resident: [116 * MIB, 441 * MIB, 90 * MIB] }
    expect(judgeSoak([FINE, FINE, last], NONE)).toEqual([
      'Node 2 has grown from 400 to 441 MiB since the second period.',
    ])
  })

  test('fails if the last period is slower than the second', () => {
    expect(judgeSoak([FINE, FINE, { ...FINE, p99Ms: 5.3 }], NONE)).toEqual([
      'p99 was 4.00 ms in the second period and 5.30 ms in the last.',
    ])
    expect(judgeSoak([FINE, FINE, { ...FINE, calls: 0, p99Ms: Number.NaN }], NONE)).toHaveLength(1)
  })

  test('fails if the run is too short to evaluate', () => {
    expect(judgeSoak([FINE], NONE)).toEqual(['The run was too short to evaluate.'])
  })
})

const GOOD: Overload = {
  callers: 5_120,
  peakPerSecond: 10_000,
  p50Ms: 250.4,
  p99Ms: 600.6,
  periods: Array.from({ length: 10 }, () => FINE),
  failures: new Map([['overloaded', 7]]),
  unknownOutcomes: 0,
  leaderChanged: false,
  lostLocks: 0,
}

describe('overload verdict', () => {
  test('passes if throughput holds and excess calls are rejected as overloaded', () => {
    expect(judgeOverload(GOOD)).toEqual([])
    expect(overloadNotes(GOOD)).toEqual([
      '5120 callers, whose calls time out after 1000 ms: 8000 calls/s were answered, 80 % of the peak of 10000/s.',
      'Their latency was 250 ms at the median and 601 ms at the 99th percentile.',
      'Calls that failed with overloaded: 7.',
      expect.stringMatching(/^Each load process kept a lock with a TTL of 2000 ms for \d+ s\.$/),
    ])
    expect(overloadNotes({ ...GOOD, failures: new Map() })).toContain('No call failed.')
  })

  test('fails if throughput drops below 80 % of the peak', () => {
    const low = 'Less than 80 % of the peak was answered'
    expect(judgeOverload({ ...GOOD, peakPerSecond: 10_100 })).toEqual([`${low}: 79 % of the peak of 10100/s.`])
    expect(judgeOverload({ ...GOOD, peakPerSecond: Number.NaN })).toHaveLength(1)
  })

  test('fails if any call has an unknown outcome', () => {
    expect(judgeOverload({ ...GOOD, unknownOutcomes: 1 })).toEqual(['Calls failed with an unknown outcome: 1.'])
  })

  test('fails if a lock was lost', () => {
    expect(judgeOverload({ ...GOOD, lostLocks: 1 })).toEqual(['Load processes that lost their lock: 1.'])
    expect(overloadNotes({ ...GOOD, lostLocks: 1 }).join()).not.toContain('kept a lock')
  })

  test('fails if the leader changed', () => {
    expect(judgeOverload({ ...GOOD, leaderChanged: true })).toEqual(['The leader changed.'])
  })

  test('fails if the memory usage of a node grows between the two halves of the run', () => {
    const last = (bytes: readonly (number | null)[]): Overload => ({
      ...GOOD,
      periods: [...GOOD.periods.slice(1), { ...FINE, resident: bytes }],
    })
    expect(judgeOverload(last([148 * MIB, 460 * MIB, 90 * MIB]))).toEqual([])
    expect(judgeOverload(last([149 * MIB, 461 * MIB, 90 * MIB]))).toEqual([
      'Node 1 has grown from 100 to 149 MiB between the first and the second half.',
      'Node 2 has grown from 400 to 461 MiB between the first and the second half.',
    ])
    expect(judgeOverload(last([null, null, null]))).toEqual([])
  })
})
