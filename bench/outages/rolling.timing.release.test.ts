import { expect, test } from 'vitest'
import { isWithinBounds, type Restart, type RollingResult, rollingNotes, rollingTable } from './rolling.ts'

const restart: Restart = {
  nodeNumber: 2,
  wasLeader: true,
  calmMs: 9,
  stopMs: 60,
  startMs: 150,
  goneAfterMs: 100,
  caughtUpAfterMs: 700,
}
const rolling: RollingResult = {
  restarts: [restart],
  calls: 1_000,
  peakPerSecond: 800,
  perSecond: 400,
  failures: new Map(),
}

test('a call that fails or exceeds the latency limit fails the run', () => {
  expect(isWithinBounds(rolling)).toBe(true)
  expect(isWithinBounds({ ...rolling, failures: new Map([['closed', 1]]) })).toBe(false)
  expect(isWithinBounds({ ...rolling, restarts: [restart, { ...restart, startMs: 151 }] })).toBe(false)
})

test('the report includes the longest pause and every failure', () => {
  expect(rollingTable(rolling).rows).toContainEqual(['the leader stops', '1', '60', '60', '60', '60', '150', '1 of 1'])
  expect(rollingTable(rolling).rows.map(([what]) => what)).not.toContain('a follower stops')
  const sentences = rollingNotes({ ...rolling, failures: new Map([['closed', 1]]) })
  expect(sentences).toContain('Failed calls: 1 of 1001. Longest pause of any caller: 150 ms (bound 150 ms).')
  expect(sentences).toContain('Calls that failed with closed: 1.')
})
