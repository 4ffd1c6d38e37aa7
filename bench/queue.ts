import { setTimeout as pause } from 'node:timers/promises'
import { connect, type Database } from '../client/index.ts'
import { closedLoop } from '../test/harness/callers/closed-loop.ts'
import { distributionOf } from '../test/harness/statistics.ts'
import type { DecreeSystem } from '../test/harness/systems/decree.ts'
import type { Options } from './options.ts'
import { type Column, type Findings, type ReportProgress, tableOf } from './report.ts'
import { describeMemoryGrowth, mebibytes, ownBytes, type ResourceUsage, resourceUsageOf } from './resource-usage.ts'
import type { Stage } from './stage.ts'

/** The programs of a queue without reservations. */
const PUSH = `last = get ($queue + "/last") + 1;
put ($queue + "/last") last;
put ($queue + "/item/" + slice("00000000000" + str(last), -12)) $item;`
const POP = 'for key, item in scan ($queue + "/item/") limit 1 { delete key; return item; }'
const PEEK = 'return scan ($queue + "/item/") limit 10;'

/** The number of jobs added to the queue before the measurement starts. */
const BACKLOG = 1_000
const PERIODS = 10
const SAMPLES = 50
/** Allowed growth in disk usage: enough for one or two extra journal segments. */
const DISK_GROWTH_BYTES = 48 * 1024 ** 2
/**
 * Returns how much memory usage may grow from a baseline of `bytes`. The limit is generous because garbage collection
 * makes usage fluctuate.
 */
const memoryGrowth = (bytes: number) => bytes * 0.5 + 48 * 1024 ** 2
/** The call timeout. It is long because many callers write the same key and must wait for each other. */
const TIMEOUT_MS = 30_000
/** How long to pause so that the nodes can merge recent writes into their storage tables. */
const SETTLE_MS = 500

/** The measurements for one period of the run. Each period processes the same number of jobs. */
interface Period extends ResourceUsage {
  readonly jobs: number
  readonly perSecond: number
  /** The time it takes to read the first ten jobs while the cluster is otherwise idle. */
  readonly lookMs: { readonly median: number; readonly max: number }
}

/** Benchmarks pushing and popping jobs on a single queue. Throws an Error if a job is lost or duplicated. */
export async function queue(
  stage: Stage,
  { callers, queue: jobs = 0 }: Options,
  say: ReportProgress,
): Promise<Findings> {
  const system = await stage.system()
  await using db = await connect({ servers: system.addresses })
  await Promise.all(Array.from({ length: BACKLOG }, (_, n) => push(db, n)))
  const periods = [await measurePeriod(system, db, 0, 0)]
  const popped = new Uint8Array(jobs + BACKLOG)
  let next = 0
  for (let period = 1; period <= PERIODS; period += 1) {
    const until = Math.round((jobs * period) / PERIODS)
    const count = until - next
    const startedMs = performance.now()
    const work = closedLoop(Math.max(...callers), async () => {
      if (next >= until) return false
      await push(db, BACKLOG + next++)
      const { value } = await db.run(POP, { queue: 'jobs' }, { timeoutMs: TIMEOUT_MS })
      if (typeof value !== 'number' || popped[value] !== 0)
        throw new Error(`a pop returned a duplicate job or no job: ${value}`)
      popped[value] = 1
      return true
    })
    await Promise.race([work, system.died])
    const perSecond = (count * 1_000) / (performance.now() - startedMs)
    periods.push(await measurePeriod(system, db, until, perSecond))
    say(`${until} jobs, ${perSecond.toFixed(0)}/s`)
  }
  const left = popped.reduce((sum, isPopped) => sum + (isPopped === 0 ? 1 : 0), 0)
  if (left !== BACKLOG) throw new Error(`${left} jobs were not popped; expected ${BACKLOG}`)
  return { tables: [tableOf(0, columnsOf(periods), periods)], notes: [], failures: checkResourceGrowth(periods) }
}

/** Returns one message per failed check. */
function checkResourceGrowth(periods: readonly Period[]): readonly string[] {
  const first = periods[1]
  const last = periods.at(-1)
  if (first === undefined || last === undefined) return ['The run was too short to evaluate.']
  const files = last.diskBytes > 2 * first.diskBytes + DISK_GROWTH_BYTES ? ['The disk usage of a node has grown.'] : []
  return [...files, ...describeMemoryGrowth(ownBytes(first), ownBytes(last), memoryGrowth, '')]
}

function columnsOf([first]: readonly Period[]): readonly Column<Period>[] {
  const nodes = first?.memory.map((_, n): Column<Period> => {
    return [`node ${n + 1} MiB`, (period) => mebibytes(ownBytes(period)[n] ?? null)]
  })
  return [
    ['jobs', ({ jobs }) => jobs],
    ['jobs/s', ({ perSecond }) => perSecond.toFixed(0)],
    ['first ten, p50 ms', ({ lookMs }) => lookMs.median.toFixed(2)],
    ['max ms', ({ lookMs }) => lookMs.max.toFixed(2)],
    ['disk MiB', ({ diskBytes }) => mebibytes(diskBytes)],
    ...(nodes ?? []),
  ]
}

async function push(db: Database, item: number): Promise<void> {
  await db.run(PUSH, { queue: 'jobs', item }, { timeoutMs: TIMEOUT_MS })
}

async function measurePeriod(system: DecreeSystem, db: Database, jobs: number, perSecond: number): Promise<Period> {
  await pause(SETTLE_MS)
  const times: number[] = []
  for (let n = 0; n < SAMPLES; n += 1) {
    const startedMs = performance.now()
    await db.run(PEEK, { queue: 'jobs' })
    times.push(performance.now() - startedMs)
  }
  return { jobs, perSecond, lookMs: distributionOf(times), ...resourceUsageOf(system) }
}
