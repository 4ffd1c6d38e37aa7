import { expect, it } from 'vitest'
import { failed, type Request, type Response } from '../exec/requests.ts'
import { CallTimes } from './load.ts'
import { COMMITTED } from './testing/fixture.ts'

const REQUEST: Omit<Request, 'kind'> = { session: 's1', number: 1, acked: 0, deadlineMs: 0 }
const PROGRAM: Request = { ...REQUEST, kind: { type: 'program', text: 'get "a";', parameters: new Map() } }

let nowMs = 1_000

/** Simulates a program request that receives `response` after `ms` milliseconds. */
function run(times: CallTimes, response: Response, ms: number): void {
  const respond = times.submitted(PROGRAM, () => undefined)
  nowMs += ms
  respond(response)
}

it('counts programs by outcome, excluding redirected ones', () => {
  const times = new CallTimes(undefined, () => nowMs)
  run(times, COMMITTED, 5)
  run(times, { type: 'aborted', value: null, reads: new Map() }, 5)
  run(times, { type: 'failed', code: 'overloaded', message: 'too many', outcome: 'none' }, 5)
  run(times, { type: 'redirect', leader: null, proposed: false }, 5)
  times.submitted(PROGRAM, () => undefined)
  const { committed, aborted, failed, waiting, upMs, durations } = times.summary
  expect({ committed, aborted, failed, waiting, upMs }).toEqual({
    committed: 1,
    aborted: 1,
    failed: 1,
    waiting: 1,
    upMs: 20,
  })
  expect(durations).toEqual([{ ms: 5.12, count: 3 }])
})

it('counts the failures that a client handles by itself as redirects', () => {
  const outcomes: string[] = []
  const times = new CallTimes(({ type }) => outcomes.push(type))
  const kind = { type: 'call', name: 'm.p', module: 'm', mode: 'readonly', parameters: new Map() } as const
  for (const request of [{ ...REQUEST, kind }, { ...REQUEST, kind, recordsReads: true }, PROGRAM])
    times.submitted(request, ({ type }) => expect(type).toBe('failed'))(failed('protocol_error', ''))
  run(times, failed('settled', '', 'unknown'), 1)
  run(times, failed('session_expired', ''), 1)
  run(times, failed('session_expired', '', 'unknown'), 1)
  expect(outcomes).toEqual(['redirect', 'failed', 'failed', 'redirect', 'redirect', 'failed'])
  expect(times.summary.failed).toBe(3)
})

it('forwards responses, and ignores requests that run no program', () => {
  const reported: unknown[] = []
  const times = new CallTimes((response) => reported.push(response))
  const received: unknown[] = []
  const encoded = new Uint8Array([1])
  times.submitted(PROGRAM, (...response) => received.push(response))(COMMITTED, encoded)
  expect(received).toEqual([[COMMITTED, encoded]])
  expect(reported).toEqual([COMMITTED])
  const respond = () => undefined
  expect(times.submitted({ ...REQUEST, kind: { type: 'open' } }, respond)).toBe(respond)
})

it.each([0, 0.001, 0.0079, 0.008, 0.015, 0.016, 0.1, 1, 1.024, 7.3, 999, 60_000, 4_000_000])(
  'puts %d ms into a bucket whose upper bound is at most 1/8 higher',
  (ms) => {
    const times = new CallTimes(undefined, () => nowMs)
    nowMs = 0
    run(times, COMMITTED, ms)
    const [range] = times.summary.durations
    expect(range?.ms).toBeGreaterThan(ms)
    expect(range?.ms).toBeLessThanOrEqual(Math.max(ms * 1.125, ms + 0.001) + 1e-9)
  },
)

it('clamps negative and very long durations to the first and last buckets', () => {
  const times = new CallTimes(undefined, () => nowMs)
  nowMs = 10_000
  run(times, COMMITTED, 1e10)
  run(times, COMMITTED, -5)
  expect(times.summary.durations.map(({ count }) => count)).toEqual([1, 1])
})
