import { distributionOf } from '../harness/statistics.ts'
import type { Downtimes, Trial } from './availability.ts'
import type { RoundResult } from './round.ts'

/** Describes a round in a few lines. */
export function formatRound(
  number: number,
  { drawn, counts, faults, stormMs, gapMs, problems }: RoundResult,
): readonly string[] {
  const { clientBehaviour, rotate, workloads } = drawn
  return [
    `round ${number}: ${problems.length === 0 ? 'passed' : 'FAILED'}; ${formatCounts(counts)}`,
    `  ${workloads.map(({ name }) => name).join(', ')}; ${clientBehaviour.clients} clients of ${clientBehaviour.lanes} lanes, ` +
      `deadline ${clientBehaviour.timeoutMs} ms; rotation ${rotate}`,
    `  faults: ${formatFaultCounts(faults)}`,
    `  longest time without a commit during ${(stormMs / 1_000).toFixed(0)} s of faults: ${gapMs.toFixed(0)} ms`,
  ]
}

/** Summarizes all rounds. */
export function formatSummary(results: readonly RoundResult[]): readonly string[] {
  const counts = { calls: 0, committed: 0, refused: 0, unknown: 0 }
  const faults = new Map<string, number>()
  for (const result of results) {
    for (const name of COUNTS) counts[name] += result.counts[name]
    for (const [name, times] of result.faults) faults.set(name, (faults.get(name) ?? 0) + times)
  }
  return [
    `${results.length} rounds: ${formatCounts(counts)}`,
    `faults: ${formatFaultCounts(faults)}`,
    `longest time without a commit during faults: ${Math.max(...results.map(({ gapMs }) => gapMs)).toFixed(0)} ms`,
    ...formatAvailability(results.map(({ downtimes }) => downtimes)),
  ]
}

function formatAvailability(all: readonly Downtimes[]): readonly string[] {
  const rows = TRIALS.map((trial) => {
    return { trial, ...distributionOf(all.flatMap((downtimes) => downtimes.get(trial) ?? [])) }
  })
  const cell = (ms: number) => (Number.isNaN(ms) ? '-' : ms.toFixed(0)).padStart(8)
  return [
    'longest time without a commit after each single-node event, in ms:',
    `  ${''.padEnd(20)}  median     worst`,
    ...rows.map(({ trial, median, max }) => `  ${trial.padEnd(20)}${cell(median)}  ${cell(max)}`),
  ]
}

const TRIALS: readonly Trial[] = [
  'nothing',
  'follower isolated',
  'follower returns',
  'leader isolated',
  'leader returns',
]

const COUNTS = ['calls', 'committed', 'refused', 'unknown'] as const

function formatCounts({ calls, committed, refused, unknown }: RoundResult['counts']): string {
  return `${calls} calls, ${committed} committed, ${refused} refused, ${unknown} unknown`
}

function formatFaultCounts(named: ReadonlyMap<string, number>): string {
  return [...named].map(([name, times]) => `${name} ${times}`).join(', ')
}
