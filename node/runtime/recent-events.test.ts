import { expect, it } from 'vitest'
import { EVENTS_MAX, RecentEvents } from './recent-events.ts'

const PROBLEM = { type: 'leaderless', address: '' }
const STARTED = { type: 'started', address: 'a', startMs: 0, endMs: 0 }

/** Returns the events produced by `samples`. Each character is one sample: `x` for unhealthy and `.` for healthy. */
function eventsAfter(samples: string) {
  const recent = new RecentEvents('a', 0)
  for (const [ms, sample] of [...samples].entries()) {
    recent.add({ members: ['a'], problems: sample === 'x' ? [PROBLEM] : [] }, ms)
  }
  return recent.events
}

it('ignores problems that are as brief as a handoff', () => {
  expect(eventsAfter('.x.xxx.xx')).toEqual([STARTED])
})

it('records when a problem began and ended', () => {
  expect(eventsAfter('.xxxx.xxxx')).toEqual([STARTED, { ...PROBLEM, startMs: 1, endMs: 5 }, { ...PROBLEM, startMs: 6 }])
})

it('drops the oldest events', () => {
  const events = eventsAfter('xxxx.'.repeat(EVENTS_MAX + 1))
  expect([events.length, events[0]?.startMs]).toEqual([EVENTS_MAX, 5])
})

it('records membership changes', () => {
  const recent = new RecentEvents('a', 0)
  recent.add({ members: ['a', 'b'], problems: [] }, 1)
  recent.add({ members: ['a', 'c'], problems: [] }, 2)
  expect(recent.events).toMatchObject([STARTED, { type: 'added', address: 'c' }, { type: 'removed', address: 'b' }])
})
