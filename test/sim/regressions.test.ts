import { once } from 'node:events'
import { afterAll, expect, it } from 'vitest'
import { REGRESSIONS } from './regressions.ts'
import { startWorker } from './series.ts'
import type { Job, Report } from './worker.ts'

// One worker runs all seeds, because its first seed takes several times as long as a later one.
const worker = startWorker(new URL('../../dist/test/sim/worker.js', import.meta.url))
afterAll(() => worker.terminate())

it.each(REGRESSIONS)('a cluster passes under the conditions of a past bug: $bug', async ({ seed, nodes, witness }) => {
  worker.postMessage({ seed, size: nodes } satisfies Job)
  const [report] = (await once(worker, 'message')) as [Report]
  if (report.type === 'failed') expect.fail(`seed ${seed}: ${report.message}`)
  expect(report.result.witnesses.get(witness), witness).toBeGreaterThan(0)
})
