import { expect, test } from 'vitest'
import { latenciesOf, watchTable } from './rounds.ts'

test('a write counts as delivered with the first batch at or after its revision', () => {
  const writes = [
    { revision: 3, fromMs: 10, toMs: 14 },
    { revision: 4, fromMs: 11, toMs: 22 },
    { revision: 6, fromMs: 12, toMs: 15 },
  ]
  // Each pair of numbers is a batch's last revision and arrival time. The second batch, (6, 20), delivers revisions 4
  // and 6 at 20 ms.
  const arrivals = Float64Array.of(3, 13, 6, 20, 7, 99)
  expect(latenciesOf(writes, arrivals)).toEqual({
    sinceSent: { p50Ms: 8, p99Ms: 9 },
    sinceResponse: { p50Ms: -1, p99Ms: 5 },
  })
})

test('the table shows the median of the rounds and the range of changes/s', () => {
  const latency = { p50Ms: 1, p99Ms: 2 }
  const runs = [5, 7, 6].map((changesPerSecond) => {
    return { writesPerSecond: 1, changesPerSecond, merged: 0.5, sinceSent: latency, sinceResponse: latency }
  })
  const { rows } = watchTable([{ name: 'decree', watchers: 9, runs }])
  expect(rows).toEqual([['decree', '9', '1', '6', '5 to 7', '50.0', '1.00', '2.00', '1.00', '2.00']])
})
