import { expect, it } from 'vitest'
import { A, B, C, healthy } from './doctor/testing/statuses.ts'
import { mergeEvents } from './events.ts'

const outage = (startMs: number, endMs?: number) => ({ type: 'unreachable', address: C, startMs, endMs })

it('merges the reports of one outage, and keeps separate outages apart', () => {
  const servers = healthy({
    [A]: { recent: { events: [outage(1_000, 5_000), outage(6_000, 9_000)] } },
    [B]: { recent: { events: [outage(1_200, 5_300), outage(6_100)] } },
    [C]: { why: 'connection refused' },
  })
  expect(mergeEvents(servers)).toEqual([
    { ...outage(6_000), endMs: null, reportedBy: [A, B] },
    { ...outage(1_000, 5_300), reportedBy: [A, B] },
  ])
})

it('tolerates older nodes that report no events', () => {
  const servers = healthy({ [B]: { recent: { events: [outage(1, 2)] } } })
  expect(mergeEvents(servers)).toEqual([{ ...outage(1, 2), reportedBy: [B] }])
})
