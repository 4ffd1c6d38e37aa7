import { statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import type { Workload } from '../test/harness/callers/workloads.ts'
import type { Table } from '../test/harness/page.ts'
import { ratio, type Spread, spreadOf } from '../test/harness/statistics.ts'
import type { MeasuredTask, Run, Times } from './measure.ts'
import {
  type Column,
  type Figures,
  type Findings,
  type Ratio,
  type ReportProgress,
  type Subject,
  tableOf,
} from './report.ts'
import type { Contestant } from './stage.ts'

/** The runs for one combination of system, workload and caller count. There is one run per round. */
interface Series extends Subject {
  readonly runs: readonly Run[]
}

/**
 * Measures every combination of system, workload and caller count once per round. The systems run one at a time, and
 * their order is reversed after each round.
 */
export async function runRounds(
  contestants: readonly Contestant[],
  { workloads, callers, rounds, pace, ...times }: Plan,
  say: ReportProgress,
): Promise<readonly Series[]> {
  const series = new Map<string, Series & { readonly runs: Run[] }>()
  for (let round = 0; round < rounds; round += 1) {
    const order = round % 2 === 0 ? contestants : contestants.toReversed()
    for (const workload of workloads) {
      for (const count of callers) {
        for (const contestant of order) {
          if (!contestant.workloads.includes(workload)) continue
          const subject = { contestant: contestant.name, workload, callers: count }
          const key = JSON.stringify(subject)
          const found = series.get(key) ?? { ...subject, runs: [] }
          series.set(key, found)
          const run = await contestant.run({ workload, callers: count, ...pace }, times)
          found.runs.push(run)
          say(`round ${round + 1}: ${contestant.name}, ${workload}, ${count} callers: ${summary(run)}`)
        }
      }
    }
  }
  return [...series.values()]
}

interface Plan extends Times {
  readonly workloads: readonly Workload[]
  readonly callers: readonly number[]
  readonly rounds: number
  readonly pace?: Pick<MeasuredTask, 'rate' | 'isTimedFromCall'>
}

function summary({ transactionsPerSecond, p50Ms, p99Ms }: Run): string {
  return `${transactionsPerSecond.toFixed(0)}/s, p50 ${p50Ms.toFixed(2)} ms, p99 ${p99Ms.toFixed(2)} ms`
}

export function figuresOf({ runs, ...subject }: Series): Figures {
  const measures = Object.keys(runs[0] ?? {}) as (keyof Run)[]
  const spreads = measures.map((measure) => [measure, spreadOf(runs.map((run) => run[measure]) as (number | null)[])])
  return { ...subject, rounds: runs.length, ...Object.fromEntries(spreads) }
}

/** Computes the performance of the first system relative to each of the other systems. */
export function ratiosOf(all: readonly Series[]): readonly Ratio[] {
  const [first] = all
  return all.flatMap(({ contestant, workload, callers, runs }) => {
    if (contestant === first?.contestant) return []
    const ours = all.find(
      (one) => one.contestant === first?.contestant && one.workload === workload && one.callers === callers,
    )
    const over = (pick: (run: Run) => number | null) =>
      spreadOf(runs.map((run, round) => ratio(pick(ours?.runs[round] ?? run), pick(run))))
    const throughput = over((run) => run.transactionsPerSecond)
    const p50 = over((run) => run.p50Ms)
    if (ours === undefined || throughput === null || p50 === null) return []
    return [{ workload, callers, with: contestant, throughput, p50, serversUs: over((run) => run.serversUs) }]
  })
}

/** If other processes take more than this share of the CPU time, the report mentions it. */
const OTHER_CPU_SHARE_MAX = 0.1

/** Summarizes the rounds in a results table, and adds notes that help to interpret the table. */
export function figuresFindings(
  series: readonly Series[],
  contestants: readonly Contestant[],
): Findings & { readonly figures: readonly Figures[] } {
  const figures = series.map(figuresOf)
  const notes = ['The µs columns show CPU time per transaction, summed over all load processes and over all servers.']
  if (figures.some(({ serversUs }) => serversUs === null)) {
    notes.push('This machine does not report the CPU time of other processes.')
  }
  if (figures.some(({ steal }) => steal === null)) {
    notes.push('This machine does not report CPU steal time.')
  }
  if (isInMemory(tmpdir())) notes.push('The data was on an in-memory file system, so writes were not durable.')
  const most = Math.max(0, ...figures.map(({ others }) => others?.median ?? 0))
  if (most > OTHER_CPU_SHARE_MAX) {
    const percent = Math.round(most * 100)
    notes.push(`Other processes used up to ${percent} % of the CPU; results would be better on an idle machine.`)
  }
  return { figures, tables: [figuresTable(figures)], notes: [...notes, ...failedCalls(contestants)], failures: [] }
}

/** Returns messages that report the number of failed calls for each system and error code. */
export function failedCalls(contestants: readonly Contestant[]): readonly string[] {
  return contestants.flatMap(({ name, callers }) =>
    [...callers.failures].map(([code, count]) => `Calls that failed, ${name}, ${code}: ${count}.`),
  )
}

/** The type IDs of Linux's in-memory file systems, tmpfs and ramfs. */
const IN_MEMORY_FS_TYPES = new Set([0x0102_1994, 0x8584_58f6])

function isInMemory(directory: string): boolean {
  return process.platform === 'linux' && IN_MEMORY_FS_TYPES.has(statfsSync(directory).type)
}

const ABSENT = '-'

/** The results as a table; each value is the median of the rounds. Columns without any value are left out. */
function figuresTable(figures: readonly Figures[]): Table {
  const hasSpread = figures.some(({ rounds }) => rounds > 1)
  const columns: readonly Column<Figures>[] = [
    ['system', ({ contestant }) => contestant],
    ['workload', ({ workload }) => workload],
    ['callers', ({ callers }) => callers],
    ['transactions/s', (row) => rounded(row.transactionsPerSecond.median)],
    ...(hasSpread ? [['min to max', (row: Figures) => formatRange(row.transactionsPerSecond)] as const] : []),
    ['p50 ms', (row) => rounded(row.p50Ms.median)],
    ['p99 ms', (row) => rounded(row.p99Ms.median)],
    ['p99.9 ms', (row) => rounded(row.p999Ms.median)],
    ['client µs', (row) => formatMedian(row.clientUs, 1)],
    ['servers µs', (row) => formatMedian(row.serversUs, 1)],
    ['all µs', (row) => formatMedian(row.processorUs, 1)],
    ['slots/s', (row) => formatMedian(row.slotsPerSecond, 0)],
    ['batch', (row) => formatMedian(row.batch, 1)],
    ['steal %', (row) => formatMedian(row.steal, 1, 100)],
    ['load', (row) => formatMedian(row.load, 1)],
  ]
  const kept = columns.filter(([, cellOf]) => figures.some((row) => cellOf(row) !== ABSENT))
  return tableOf(2, kept, figures)
}

/** Builds a table that shows Decree's results relative to those of the other systems. */
export function ratiosTable(ratios: readonly Ratio[]): Table {
  const columns: readonly Column<Ratio>[] = [
    ['compared with', (row) => row.with],
    ['workload', ({ workload }) => workload],
    ['callers', ({ callers }) => callers],
    ['transactions/s, times', ({ throughput }) => rounded(throughput.median)],
    ['min to max', ({ throughput }) => formatRange(throughput)],
    ['p50, times', ({ p50 }) => rounded(p50.median)],
    ['p50 min to max', ({ p50 }) => formatRange(p50)],
    ['servers µs, times', ({ serversUs }) => formatMedian(serversUs, 2)],
  ]
  return tableOf(2, columns, ratios)
}

function formatMedian(spread: Spread | null, digits: number, factor = 1): string {
  return spread === null ? ABSENT : (spread.median * factor).toFixed(digits)
}

function formatRange({ least, most }: Spread): string {
  return `${rounded(least)} to ${rounded(most)}`
}

/** Rounds to two significant digits, because rounds usually differ in the second one. The JSON report is exact. */
function rounded(figure: number): string {
  return figure < 10 ? figure.toPrecision(2) : String(Number(figure.toPrecision(2)))
}
