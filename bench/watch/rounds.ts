import { setTimeout as pause } from 'node:timers/promises'
import { callsIn, type TimedCall } from '../../test/harness/callers/gaps.ts'
import type { Task } from '../../test/harness/callers/load.ts'
import { concatenate } from '../../test/harness/callers/numbers-log.ts'
import type { Table } from '../../test/harness/page.ts'
import { percentile, type Spread, spreadOf } from '../../test/harness/statistics.ts'
import type { WatchableSystem } from '../../test/harness/systems/system.ts'
import { clockMs } from '../../test/support/clock.ts'
import { waitFor } from '../../test/support/wait.ts'
import { failedCalls } from '../figures.ts'
import type { Times } from '../measure.ts'
import type { Options } from '../options.ts'
import { type Column, type Findings, type ReportProgress, tableOf } from '../report.ts'
import type { Contestant, Stage } from '../stage.ts'
import { measureWatchMemory, watchMemoryTable } from './memory.ts'

const NOTES = [
  'Latency is the time until the slowest watcher receives a change, measured from the write request or from its response. The ' +
    'latter is negative if the watchers receive the change before the writer receives the response.',
  'changes/s is the total over all watchers. Merged is the fraction of batches that omit superseded changes.',
  'All watchers are in one process, and watchers on the same connection share a stream: with Decree from a follower, which the library ' +
    'prefers; with etcd from the leader, which is faster than a follower.',
  "Live memory is a follower's JavaScript heap and buffers after a full garbage collection. It excludes other native memory.",
]

/** The write rate used to measure latency under light load, in writes per second. */
const LOW_WRITE_RATE = 100
/** Once writing stops, all watchers must receive the final change within this many ms, or the run fails. */
const CONVERGE_MS_MAX = 120_000

/** A system under test that supports watches. */
type WatchContestant = Contestant<WatchableSystem>

/** Compares the watch latency of Decree and etcd. Also measures how much memory watches use. */
export async function watch(stage: Stage, options: Options, say: ReportProgress): Promise<Findings> {
  const memory = await measureWatchMemory(stage, say)
  const etcd = options.compare.includes('etcd') ? await stage.etcd() : null
  const sides: readonly WatchContestant[] = [await stage.decree(), ...(etcd === null ? [] : [etcd])]
  for (const { callers } of sides) await callers.fill()
  const series = await runWatchRounds(sides, options, say)
  for (const { callers } of sides) await callers.verify()
  const remarks = sides.flatMap((side) => [`${side.system.title}.`, ...side.remarks])
  return {
    tables: [watchTable(series), watchMemoryTable(memory)],
    notes: [...NOTES, ...remarks, ...stage.absent],
    failures: failedCalls(sides),
  }
}

/** What watchers received in one run. */
interface WatchRun {
  readonly writesPerSecond: number
  /** Changes received per second, summed over all watchers. */
  readonly changesPerSecond: number
  /** The fraction of watch batches that skipped intermediate changes and reported only each key's latest state. */
  readonly merged: number
  /**
   * How long a change takes to reach the slowest watcher. `sinceSent` is measured from when the write was sent, and
   * `sinceResponse` from when it was acknowledged.
   */
  readonly sinceSent: Latency
  readonly sinceResponse: Latency
}

interface Latency {
  readonly p50Ms: number
  readonly p99Ms: number
}

interface WatchSeries {
  readonly name: string
  readonly watchers: number
  readonly runs: readonly WatchRun[]
}

/**
 * Measures each system twice per round: first with one watcher and a low write rate, then with all watchers and an
 * unlimited write rate.
 */
async function runWatchRounds(
  sides: readonly WatchContestant[],
  { callers, rounds, watchers, watchConnections, ...times }: Options,
  say: ReportProgress,
): Promise<readonly WatchSeries[]> {
  const few = { watchers: 1, task: { workload: 'put', callers: 1, rate: LOW_WRITE_RATE } } as const
  const full = { watchers, task: { workload: 'put', callers: Math.max(...callers) } } as const
  const series = [few, full].flatMap((load) =>
    sides.map((side) => ({ side, ...load, name: side.name, runs: [] as WatchRun[] })),
  )
  for (let round = 0; round < rounds; round += 1) {
    for (const each of round % 2 === 0 ? series : series.toReversed()) {
      const run = await runWatches(each.side, each.watchers, watchConnections, each.task, times)
      each.runs.push(run)
      say(`round ${round + 1}: ${each.name}, ${each.watchers} watchers: ${run.changesPerSecond.toFixed(0)} changes/s`)
    }
  }
  return series
}

/** Measures one run with `count` watchers. Throws an Error if the last change does not reach all of them. */
async function runWatches(
  { callers, system, startWatchers }: WatchContestant,
  count: number,
  connections: number,
  task: Task,
  { warmUp, seconds }: Times,
): Promise<WatchRun> {
  const watchers = await startWatchers(await system.watchersAddresses(), Math.min(count, connections))
  const arrivals: Float64Array[] = []
  const look = async () => {
    const seen = await watchers.lookAtWatches()
    arrivals.push(seen.arrivals)
    return seen
  }
  try {
    await watchers.watch(count)
    await callers.start({ ...task, keepsTimes: true })
    await pause(warmUp * 1_000)
    await look()
    const fromMs = clockMs()
    await pause(seconds * 1_000)
    const { changes, batches, mergedBatches } = await look()
    const toMs = clockMs()
    await callers.stop()
    const writes = callsIn((await callers.look()).times).sort((one, other) => one.revision - other.revision)
    const last = writes.at(-1)?.revision ?? 0
    await waitFor('the last change to reach all watchers', async () => (await look()).revision >= last, CONVERGE_MS_MAX)
    const measured = writes.filter((write) => write.fromMs >= fromMs && write.fromMs < toMs)
    const measuredSeconds = (toMs - fromMs) / 1_000
    return {
      writesPerSecond: measured.length / measuredSeconds,
      changesPerSecond: changes / measuredSeconds,
      merged: batches === 0 ? 0 : mergedBatches / batches,
      ...latenciesOf(measured, concatenate(arrivals)),
    }
  } finally {
    await watchers.end()
  }
}

/**
 * Computes how long writes took to reach the watchers. A write counts as delivered once the slowest watcher has reached
 * or passed the write's revision.
 *
 * `writes` must be sorted by revision. `arrivals` records the slowest watcher's progress as `[revision, time, revision,
 * time, ...]`.
 */
export function latenciesOf(
  writes: readonly TimedCall[],
  arrivals: Float64Array,
): Pick<WatchRun, 'sinceSent' | 'sinceResponse'> {
  const sinceSent = new Float64Array(writes.length)
  const sinceResponse = new Float64Array(writes.length)
  let at = 0
  for (const [n, { revision, fromMs, toMs }] of writes.entries()) {
    while ((arrivals[at] ?? Number.POSITIVE_INFINITY) < revision) at += 2
    const arrivedMs = arrivals[at + 1] ?? Number.NaN
    sinceSent[n] = arrivedMs - fromMs
    sinceResponse[n] = arrivedMs - toMs
  }
  return { sinceSent: latencyOf(sinceSent), sinceResponse: latencyOf(sinceResponse) }
}

function latencyOf(latenciesMs: Float64Array): Latency {
  const sorted = latenciesMs.sort()
  return { p50Ms: percentile(sorted, 0.5), p99Ms: percentile(sorted, 0.99) }
}

/** Builds the results table, which shows the median of each measurement across all rounds. */
export function watchTable(series: readonly WatchSeries[]): Table {
  const over = ({ runs }: WatchSeries, pick: (run: WatchRun) => number): Spread =>
    spreadOf(runs.map(pick)) ?? { median: Number.NaN, least: Number.NaN, most: Number.NaN }
  const median = (head: string, digits: number, pick: (run: WatchRun) => number): Column<WatchSeries> => {
    return [head, (row) => over(row, pick).median.toFixed(digits)]
  }
  const range = (row: WatchSeries): string => {
    const { least, most } = over(row, (run) => run.changesPerSecond)
    return `${least.toFixed(0)} to ${most.toFixed(0)}`
  }
  const columns: readonly Column<WatchSeries>[] = [
    ['system', ({ name }) => name],
    ['watchers', ({ watchers }) => watchers],
    median('writes/s', 0, (run) => run.writesPerSecond),
    median('changes/s', 0, (run) => run.changesPerSecond),
    ['min to max', range],
    median('merged %', 1, (run) => run.merged * 100),
    median('since sent p50 ms', 2, (run) => run.sinceSent.p50Ms),
    median('p99 ms', 2, (run) => run.sinceSent.p99Ms),
    median('since response p50 ms', 2, (run) => run.sinceResponse.p50Ms),
    median('p99 ms', 2, (run) => run.sinceResponse.p99Ms),
  ]
  return tableOf(1, columns, series)
}
