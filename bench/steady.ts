import { setTimeout as pause } from 'node:timers/promises'
import { memoryOf } from '../node/runtime/process-memory.ts'
import { concatenate } from '../test/harness/callers/numbers-log.ts'
import type { Table } from '../test/harness/page.ts'
import { percentile } from '../test/harness/statistics.ts'
import type { DecreeSystem } from '../test/harness/systems/decree.ts'
import type { Options } from './options.ts'
import type { Findings, ReportProgress } from './report.ts'
import { describeMemoryGrowth, mebibytes } from './resource-usage.ts'
import { type Contestant, OVERLOAD_TIMEOUT_MS, type Stage } from './stage.ts'

// These benchmarks first measure peak throughput, and then apply a constant load for several measurement periods.

/**
 * How often to sample memory usage, in ms. Garbage collection makes individual samples noisy, so we report the median
 * sample of each period.
 */
const SAMPLE_INTERVAL_MS = 250

/**
 * The maximum length of a measurement period in a soak test. A period normally lasts a tenth of the test, and gets one
 * row in the report.
 */
const SOAK_PERIOD_SECONDS_MAX = 60
const PERIODS = 10
/** Load during a soak, as a fraction of peak throughput. */
const SOAK_SHARE = 0.8
/** A soak test fails if p99 latency grows by more than this factor between the second period and the last. */
const SOAK_SLOWDOWN_MAX = 1.3
/**
 * Returns how much a node's memory usage may grow during a soak test. `bytes` is the baseline, taken in the second
 * measurement period. Some growth is allowed because garbage collection makes the usage fluctuate.
 */
const soakGrowth = (bytes: number) => Math.max(bytes * 0.1, 16 * 1024 ** 2)

/** The caller count in the overload phase, as a multiple of the caller count used to measure peak throughput. */
const OVERLOAD_FACTOR = 20
/** The TTL of the lock that each load process must keep under overload. It is shorter than the library's default. */
const LOCK_TTL_MS = 2_000
/** The longest measurement of peak throughput before and after the overload phase. */
const PEAK_SECONDS_MAX = 10
/** Under overload, throughput must stay at or above this fraction of its peak. */
const GOODPUT_MIN = 0.8
/**
 * Returns how much a node's peak memory usage may grow in the second half of the overload phase. `bytes` is the peak in
 * the first half.
 */
const overloadGrowth = (bytes: number) => Math.max(bytes * 0.15, 48 * 1024 ** 2)

/** What the callers observed in one period. */
export interface Period {
  readonly seconds: number
  readonly calls: number
  readonly p50Ms: number
  readonly p99Ms: number
  readonly maxMs: number
  /** The median memory usage of each node in bytes, or null where it is unavailable. */
  readonly resident: readonly (number | null)[]
}

type DecreeContestant = Contestant<DecreeSystem>

/** Runs the callers at 80% of peak throughput. */
export async function soak(stage: Stage, options: Options, say: ReportProgress): Promise<Findings> {
  const { soak: seconds = 0 } = options
  const side = await startFilledCluster(stage)
  const peak = await findPeak(side, options, say)
  const rate = peak * SOAK_SHARE
  say(`now ${rate.toFixed(0)}/s for ${seconds} s`)
  await startLoad(side, options, { rate })
  const periodMs = Math.min(SOAK_PERIOD_SECONDS_MAX, seconds / PERIODS) * 1_000
  const periods: Period[] = []
  while (periods.length < Math.floor((seconds * 1_000) / periodMs)) {
    periods.push(await observe(side, `${periods.length + 1}`, pause(periodMs), say))
  }
  await finish(side, say)
  const notes = [
    `Callers ran at ${rate.toFixed(0)}/s of a peak of ${peak.toFixed(0)}/s. Latency is measured from the scheduled start of each call.`,
  ]
  return { tables: [periodsTable(periods)], notes, failures: judgeSoak(periods, side.callers.failures) }
}

/** Returns one message per failed check. */
export function judgeSoak(periods: readonly Period[], failed: ReadonlyMap<string, number>): readonly string[] {
  const wrong = [...failed].map(([code, count]) => `Calls failed with ${code}: ${count}.`)
  const [, second] = periods
  const last = periods.at(-1)
  if (second === undefined || last === undefined) return [...wrong, 'The run was too short to evaluate.']
  wrong.push(...describeMemoryGrowth(second.resident, last.resident, soakGrowth, ' since the second period'))
  // Use `!(a <= b)` instead of `a > b`, so that NaN counts as a failure. The p99 is NaN if there were no calls.
  if (!(last.p99Ms <= second.p99Ms * SOAK_SLOWDOWN_MAX)) {
    wrong.push(
      `p99 was ${second.p99Ms.toFixed(2)} ms in the second period and ${last.p99Ms.toFixed(2)} ms in the last.`,
    )
  }
  return wrong
}

/** The results of the overload benchmark, which runs more callers than the cluster can serve. */
export interface Overload {
  readonly callers: number
  /**
   * The peak throughput. Because machine speed varies over time, this is the average of two measurements: one before
   * the overload phase and one after.
   */
  readonly peakPerSecond: number
  readonly p50Ms: number
  readonly p99Ms: number
  readonly periods: readonly Period[]
  /** Number of failed calls by error code. */
  readonly failures: ReadonlyMap<string, number>
  /** Number of failed calls that may have taken effect. */
  readonly unknownOutcomes: number
  readonly leaderChanged: boolean
  /** The number of load processes that lost the lock that they held throughout the overload phase. */
  readonly lostLocks: number
}

/** Measures peak throughput, and then overloads the cluster by multiplying the number of callers by twenty. */
export async function overload(stage: Stage, options: Options, say: ReportProgress): Promise<Findings> {
  const side = await startFilledCluster(stage)
  const { system, callers } = side
  const short = { ...options, seconds: Math.min(options.seconds / 2, PEAK_SECONDS_MAX) }
  const peakBefore = await findPeak(side, short, say)
  const count = Math.max(...options.callers) * OVERLOAD_FACTOR
  say(`now ${count} callers`)
  const before = await system.progress()
  await callers.lock(LOCK_TTL_MS)
  await startLoad(side, options, { callers: count })
  const periods: Period[] = []
  const latenciesMs: Float64Array[] = []
  while (periods.length < PERIODS) {
    const work = pause((options.seconds * 1_000) / PERIODS)
    periods.push(await observe(side, `${periods.length + 1}`, work, say, latenciesMs))
  }
  const after = await system.progress()
  const lostLocks = await callers.unlock()
  await callers.stop()
  const peakPerSecond = (peakBefore + (await findPeak(side, short, say))) / 2
  await verify(side, say)
  const { failures, unknownOutcomes } = callers
  const sorted = concatenate(latenciesMs).sort()
  const done: Overload = {
    callers: count,
    peakPerSecond,
    p50Ms: percentile(sorted, 0.5),
    p99Ms: percentile(sorted, 0.99),
    periods,
    failures,
    unknownOutcomes,
    leaderChanged: before.term !== after.term,
    lostLocks,
  }
  return { tables: [periodsTable(periods)], notes: overloadNotes(done), failures: judgeOverload(done) }
}

/** Returns one message per failed check. */
export function judgeOverload(done: Overload): readonly string[] {
  const { peakPerSecond, periods, unknownOutcomes, leaderChanged } = done
  const wrong: string[] = []
  // Use `!(a >= b)` instead of `a < b`, so that NaN counts as a failure. `peakPerSecond` is NaN if it was not measured.
  if (!(goodput(periods) >= peakPerSecond * GOODPUT_MIN)) {
    wrong.push(`Less than ${GOODPUT_MIN * 100} % of the peak was answered: ${formatShareOfPeak(done)}.`)
  }
  if (unknownOutcomes > 0) wrong.push(`Calls failed with an unknown outcome: ${unknownOutcomes}.`)
  if (leaderChanged) wrong.push('The leader changed.')
  if (done.lostLocks > 0) wrong.push(`Load processes that lost their lock: ${done.lostLocks}.`)
  const half = Math.floor(periods.length / 2)
  const [was = [], is = []] = [periods.slice(0, half), periods.slice(half)].map(peakMemory)
  return [...wrong, ...describeMemoryGrowth(was, is, overloadGrowth, ' between the first and the second half')]
}

export function overloadNotes(done: Overload): readonly string[] {
  const { callers, p50Ms, p99Ms, periods, failures } = done
  const notes = [
    `${callers} callers, whose calls time out after ${OVERLOAD_TIMEOUT_MS} ms: ${goodput(periods).toFixed(0)} calls/s were answered, ${formatShareOfPeak(done)}.`,
    `Their latency was ${p50Ms.toFixed(0)} ms at the median and ${p99Ms.toFixed(0)} ms at the 99th percentile.`,
  ]
  for (const [code, count] of failures) notes.push(`Calls that failed with ${code}: ${count}.`)
  if (failures.size === 0) notes.push('No call failed.')
  const seconds = periods.reduce((total, period) => total + period.seconds, 0).toFixed(0)
  if (done.lostLocks === 0)
    notes.push(`Each load process kept a lock with a TTL of ${LOCK_TTL_MS} ms for ${seconds} s.`)
  return notes
}

async function startFilledCluster(stage: Stage): Promise<DecreeContestant> {
  // Disable scheduled leader handoffs, so that any leader change can be attributed to the load.
  const side = await stage.decree(await stage.system('plain', ['--rotate', 'off']))
  await side.callers.fill()
  return side
}

async function findPeak(
  side: DecreeContestant,
  { workloads, callers, ...times }: Options,
  say: ReportProgress,
): Promise<number> {
  const [workload = 'rmw'] = workloads
  const count = Math.max(...callers)
  const { transactionsPerSecond } = await side.run({ workload, callers: count }, times)
  say(`peak: ${transactionsPerSecond.toFixed(0)}/s with ${count} callers`)
  return transactionsPerSecond
}

/** Starts callers, and resolves after the warm-up. */
async function startLoad(
  { callers }: DecreeContestant,
  { workloads: [workload = 'rmw'], callers: counts, warmUp }: Options,
  load: { readonly rate?: number; readonly callers?: number },
): Promise<void> {
  await callers.start({ workload, callers: Math.max(...counts), ...load })
  await pause(warmUp * 1_000)
  await callers.look()
}

/** Measures throughput, latency and memory usage until `work` completes. Also appends the raw latencies to `all`. */
async function observe(
  { system, callers }: DecreeContestant,
  name: string,
  work: Promise<unknown>,
  say: ReportProgress,
  all: Float64Array[] = [],
): Promise<Period> {
  const startedMs = performance.now()
  const seen = system.nodes.addresses.map((address) => ({ address, bytes: [] as number[] }))
  const look = (): void => {
    for (const { address, bytes } of seen) {
      const memory = memoryOf(system.nodes.pid(address) ?? 0)
      if (memory !== null) bytes.push(memory.residentBytes)
    }
  }
  const timer = setInterval(look, SAMPLE_INTERVAL_MS)
  await Promise.race([work, system.died]).finally(() => clearInterval(timer))
  look()
  const latenciesMs = (await callers.look()).latenciesMs.sort()
  all.push(latenciesMs)
  const [p50Ms = 0, p99Ms = 0, maxMs = 0] = [0.5, 0.99, 1].map((share) => percentile(latenciesMs, share))
  const seconds = (performance.now() - startedMs) / 1_000
  const resident = seen.map(({ bytes }) =>
    bytes.length === 0
      ? null
      : percentile(
          bytes.sort((a, b) => a - b),
          0.5,
        ),
  )
  say(`${name}: ${latenciesMs.length} calls in ${seconds.toFixed(1)} s, p99 ${p99Ms.toFixed(2)} ms`)
  return { seconds, calls: latenciesMs.length, p50Ms, p99Ms, maxMs, resident }
}

async function finish(side: DecreeContestant, say: ReportProgress): Promise<void> {
  await side.callers.stop()
  await verify(side, say)
}

async function verify({ callers }: DecreeContestant, say: ReportProgress): Promise<void> {
  say('reading everything back')
  await callers.verify()
}

/** Builds a table with one row per period, labelled with the elapsed time. */
function periodsTable(periods: readonly Period[]): Table {
  const nodes = periods[0]?.resident.map((_, n) => `node ${n + 1} MiB`) ?? []
  let end = 0
  const rows = periods.map(({ seconds, calls, p50Ms, p99Ms, maxMs, resident }) => {
    end += seconds
    const figures = [(calls / seconds).toFixed(0), ...[p50Ms, p99Ms, maxMs].map((ms) => ms.toFixed(2))]
    return [end.toFixed(seconds < 1 ? 1 : 0), ...figures, ...resident.map(mebibytes)]
  })
  const heads = ['seconds', 'calls/s', 'p50 ms', 'p99 ms', 'max ms']
  return { labels: 0, heads: [...heads, ...nodes], rows }
}

/** Successful calls per second. */
function goodput(periods: readonly Period[]): number {
  const sum = (pick: (period: Period) => number) => periods.reduce((total, period) => total + pick(period), 0)
  return sum(({ calls }) => calls) / sum(({ seconds }) => seconds)
}

function formatShareOfPeak({ peakPerSecond, periods }: Overload): string {
  const percent = (100 * goodput(periods)) / peakPerSecond
  return `${percent.toFixed(0)} % of the peak of ${peakPerSecond.toFixed(0)}/s`
}

/** Returns each node's peak memory usage. */
function peakMemory(periods: readonly Period[]): readonly (number | null)[] {
  const nodes = periods[0]?.resident ?? []
  return nodes.map((_, n) => {
    const seen = periods.map(({ resident }) => resident[n] ?? null)
    return seen.some((bytes) => bytes === null) ? null : Math.max(...seen.map(Number))
  })
}
