import { readFileSync } from 'node:fs'
import { InvalidArgumentError } from 'commander'
import type { Workload } from '../test/harness/callers/workloads.ts'
import type { Figures } from './report.ts'

/** The CPU time per transaction may exceed the baseline by at most this fraction. */
const COST_INCREASE_MAX = 0.1

/** The CPU time that all processes together spent per transaction, for a given workload and number of callers. */
export interface Cost {
  readonly workload: Workload
  readonly callers: number
  /** The CPU time per transaction, in microseconds. This is the median of the benchmark's rounds. */
  readonly processorUs: number
}

/**
 * Reads Decree's CPU time per transaction from a JSON report. If the file is unusable, throws an `InvalidArgumentError`
 * that explains why.
 */
export function readCosts(path: string): readonly Cost[] {
  try {
    const report = JSON.parse(readFileSync(path, 'utf8')) as { readonly figures?: readonly Figures[] }
    if (!Array.isArray(report.figures)) throw new Error('it is not a report from this benchmark')
    return costsOf(report.figures)
  } catch (error) {
    throw new InvalidArgumentError(`it cannot be used: ${error instanceof Error ? error.message : String(error)}.`)
  }
}

export function costsOf(figures: readonly Figures[]): readonly Cost[] {
  return figures.flatMap(({ contestant, workload, callers, processorUs }) =>
    contestant === 'decree' && processorUs !== null ? [{ workload, callers, processorUs: processorUs.median }] : [],
  )
}

/**
 * Compares the current CPU costs with the baseline. Costs that are missing from the baseline are skipped. Returns two
 * lists of messages: `all` describes every comparison, and `dearer` describes only the increases above
 * `COST_INCREASE_MAX`.
 */
export function compareCosts(
  baseline: readonly Cost[],
  current: readonly Cost[],
): { readonly all: readonly string[]; readonly dearer: readonly string[] } {
  const all: string[] = []
  const dearer: string[] = []
  for (const { workload, callers, processorUs } of current) {
    const before = baseline.find((one) => one.workload === workload && one.callers === callers)
    if (before === undefined) continue
    const change = processorUs / before.processorUs - 1
    const percent = `${change < 0 ? '' : '+'}${(change * 100).toFixed(0)} %`
    const sentence = `${workload}, ${callers} callers: ${processorUs.toFixed(1)} µs, was ${before.processorUs.toFixed(1)} (${percent}).`
    all.push(sentence)
    if (change > COST_INCREASE_MAX) dearer.push(sentence)
  }
  return { all, dearer }
}
