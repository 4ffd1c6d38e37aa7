import { percentile } from '../../test/harness/statistics.ts'
import { mebibytes } from '../resource-usage.ts'
import type { Step } from './client-process.ts'
import type { Period } from './workloads.ts'

/** A step, with the CPU time of all servers and the memory of the largest one. */
export interface Sample extends Step {
  readonly cpuUs: number
  readonly memoryBytes: number
}

export const HEADER = `| workload | build | server CPU µs | ratio | per second | p50 ms | p99 ms | max ms | highest MiB |
|---|---|--:|--:|--:|--:|--:|--:|--:|`

export function totalOf(samples: readonly Sample[], field: 'count' | 'ms' | 'cpuUs'): number {
  return samples.reduce((sum, sample) => sum + sample[field], 0)
}

/** Returns a row for each build, from the steps that overlap the period. The ratio is to the first build's CPU time. */
export function rowsOf(
  workload: string,
  [period, unit, from, to]: Period,
  runs: readonly { readonly name: string; readonly samples: readonly Sample[] }[],
): string {
  let firstUs: number | undefined
  const rows = runs.map(({ name, samples: all }) => {
    const samples = all.filter(
      (_, n) => totalOf(all.slice(0, n + 1), unit) > from && totalOf(all.slice(0, n), unit) < to,
    )
    const count = totalOf(samples, 'count')
    const cpuUs = totalOf(samples, 'cpuUs') / count
    firstUs ??= cpuUs
    const sortedMs = samples.flatMap(({ latenciesMs }) => latenciesMs).sort((a, b) => a - b)
    return [
      `${workload}, ${period}`,
      name,
      cpuUs.toFixed(0),
      (cpuUs / firstUs).toFixed(2),
      ((1_000 * count) / totalOf(samples, 'ms')).toFixed(0),
      ...[0.5, 0.99, 1].map((share) => (sortedMs.length === 0 ? '' : percentile(sortedMs, share).toFixed(1))),
      mebibytes(Math.max(...samples.map(({ memoryBytes }) => memoryBytes))),
    ]
  })
  return rows.map((cells) => `| ${cells.join(' | ')} |`).join('\n')
}
