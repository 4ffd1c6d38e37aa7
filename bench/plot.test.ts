import { expect, test } from 'vitest'
import type { Workload } from '../test/harness/callers/workloads.ts'
import { figuresOf } from './figures.ts'
import { drawContention, drawPlot } from './plot.ts'
import type { Figures } from './report.ts'

function figures(contestant: string, workload: Workload, callers: number): Figures {
  const run = {
    transactionsPerSecond: callers * 100,
    p50Ms: 1 + callers / 10,
    p99Ms: 2 + callers / 5,
    p999Ms: 3 + callers,
    clientUs: 1,
    serversUs: 5,
    processorUs: 6,
    slotsPerSecond: 50,
    batch: 2,
    steal: 0,
    others: 0,
    load: 1,
  }
  return figuresOf({ contestant, workload, callers, runs: [run] })
}

test('the plot has a chart for each workload and a line for each system, labelled by callers', async () => {
  const all = ['decree', 'etcd <3>'].flatMap((contestant) =>
    (['rmw', 'read'] as const).flatMap((workload) => [1, 17].map((callers) => figures(contestant, workload, callers))),
  )
  const svg = await drawPlot(all)
  expect(svg).toMatch(/^<svg .*<\/svg>$/s)
  const texts = [...svg.matchAll(/<text[^>]*>([^<]*)<\/text>/g)].map(([, text]) => text)
  for (const title of ['rmw', 'read', 'decree', 'etcd &lt;3&gt;']) expect(texts).toContain(title)
  // There are four p50 lines: two systems times two workloads. Only these lines label their points with the number of
  // callers.
  expect(texts.filter((text) => text === '17')).toHaveLength(4)
  expect(svg).not.toMatch(/NaN/)
})

test('the chart of contention labels each share and each system', async () => {
  const lines = ['decree', 'pg-batches', 'checkout'].map((name, n) => ({ name, rates: [9_000, 500 * (n + 1)] }))
  const svg = await drawContention({ hotPercents: [0, 100], lines })
  for (const text of ['0%', '100%', 'Decree', 'PostgreSQL, batches', 'checkout'])
    expect(svg).toContain(`>${text}</text>`)
  expect(svg).not.toMatch(/NaN/)
})
