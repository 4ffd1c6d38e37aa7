import { expect, test } from 'vitest'
import { areWithinBounds, longestCallMs, type MembershipResult, PAUSE_MS_MAX, type Step } from './members.ts'

const step: Step = {
  what: 'node 2 joins',
  members: 2,
  tookMs: 900,
  pauseMs: PAUSE_MS_MAX + 20,
  callMs: 80,
  machineMs: 30,
}
const changes: MembershipResult = { steps: [step], calls: 1_000, failures: [], problems: [] }

test('a failed call, a violation or a long pause fails the run, but a machine stall does not', () => {
  expect(areWithinBounds(changes)).toBe(true)
  expect(areWithinBounds({ ...changes, steps: [{ ...step, machineMs: 10 }] })).toBe(false)
  expect(areWithinBounds({ ...changes, failures: ['no'] })).toBe(false)
  expect(areWithinBounds({ ...changes, problems: ['no'] })).toBe(false)
})

test('longestCallMs ignores calls that completed before the given event', () => {
  const events = [
    { type: 'invoke', process: 1, time: 0 },
    { type: 'ok', process: 1, time: 50 },
    { type: 'invoke', process: 1, time: 60 },
    { type: 'ok', process: 1, time: 70 },
  ] as const
  expect(longestCallMs(events, 0)).toBe(50)
  expect(longestCallMs(events, 2)).toBe(10)
})
