import { setTimeout as pause } from 'node:timers/promises'
import { memoryOf } from '../../node/runtime/process-memory.ts'
import { cpuTimeUs } from '../../test/harness/cpu-time.ts'
import type { Table } from '../../test/harness/page.ts'
import { difference, ratio, sum } from '../../test/harness/statistics.ts'
import { projectRoot } from '../../test/support/commands.ts'
import type { Options } from '../options.ts'
import type { Findings, ReportProgress } from '../report.ts'
import { mebibytes } from '../resource-usage.ts'
import type { Stage } from '../stage.ts'
import { startBackground } from './background.ts'
import { checkConsistency, checkEqual } from './checks.ts'
import { type Client as ClientOf, startClient } from './client.ts'
import type { Commands, Target, Task } from './client-process.ts'
import { deskRows, inputs, type Mix, type Scale, tpccRows } from './data.ts'
import { type Database, startDecree, startPostgres } from './databases.ts'
import { format, phaseTable, type Round } from './tables.ts'

const POOL_SIZES = [2, 4, 8, 16]
/** The number of transactions whose results are compared. */
const COMPARED: Readonly<Record<Mix, number>> = { tpcc: 300, page: 20, write: 5 }

type Client = ClientOf<Commands>

/** One way to use a database. */
interface Application {
  readonly name: string
  readonly database: Database
  readonly target: Target
  readonly client: Client
  readonly describeBackground: (() => string) | null
}

/** Benchmarks application transactions. The method is described in bench/results/README.md. */
export async function applications(stage: Stage, options: Options, say: ReportProgress): Promise<Findings> {
  const { systems, checkout, nodes, phases } = options
  const databases: Database[] = []
  if (systems.includes('decree')) databases.push(await startDecree(stage, 'decree', projectRoot(), nodes))
  if (checkout !== undefined) databases.push(await startDecree(stage, 'checkout', checkout, nodes))
  if (systems.some((name) => name !== 'decree')) databases.push(await startPostgres(stage, options))
  const tables = [await load(databases, options, say)]
  const all: Application[] = []
  for (const database of databases)
    for (const [name, target] of database.targets) {
      const hasBackground = options.background !== undefined && 'servers' in target
      const describeBackground = hasBackground ? await startBackground(stage, target.servers, options) : null
      all.push({
        name,
        database,
        target,
        describeBackground,
        client: await startApplication(stage, { database, target }),
      })
    }
  const clientsOf = (database: Database) => all.filter((each) => each.database === database).map(({ client }) => client)
  const notes = ['CPU times are means over all rounds, and the other figures are medians.']
  if (databases.length > 1) {
    say('comparing results')
    for (const phase of phases)
      await compareResults(databases.map(clientsOf), phase === 'mixed' ? 'write' : phase, options)
    notes.push('All databases returned the same results.')
  }
  // Only TPC-C differs between the two ways to use PostgreSQL.
  const onePerDatabase = all.filter(({ database }, n) => database !== all[n - 1]?.database)
  for (const phase of phases)
    tables.push(await runPhase(stage, phase, phase === 'tpcc' ? all : onePerDatabase, options, say))
  for (const { database, client } of phases.includes('tpcc') ? onePerDatabase : []) {
    say(`checking ${database.name}`)
    const acknowledged = await Promise.all(clientsOf(database).map((each) => each('acknowledged')))
    checkConsistency(await client('districts'), acknowledged, options)
    notes.push(`${database.name}: TPC-C's consistency conditions 1 to 4 hold.`)
  }
  return { tables, notes, failures: [] }
}

async function load(databases: readonly Database[], options: Options, say: ReportProgress): Promise<Table> {
  function* data() {
    if (options.phases.some((phase) => phase !== 'tpcc')) yield* deskRows(options)
    if (options.phases.includes('tpcc')) yield* tpccRows(options)
  }
  const rows: string[][] = []
  for (const database of databases) {
    const [startUs, startMs] = [serversUs(database), performance.now()]
    await database.load(data())
    const seconds = format((performance.now() - startMs) / 1_000, 1)
    const cpuSeconds = format(ratio(difference(startUs, await settledUs(database)), 1e6), 1)
    say(`loaded ${database.name} in ${seconds} s, with ${cpuSeconds} s of CPU time`)
    rows.push([database.name, seconds, cpuSeconds])
  }
  return { labels: 1, heads: ['loading', 'seconds', 'servers CPU s'], rows }
}

/** Runs the same transactions one at a time on every database. The clients of a database take turns. */
async function compareResults(databases: readonly (readonly Client[])[], mix: Mix, scale: Scale): Promise<void> {
  const next = inputs(mix, scale, 0)
  for (let n = 0; n < COMPARED[mix]; n++) {
    const call = next()
    checkEqual(await Promise.all(databases.map((clients) => clients[n % clients.length]?.('call', call))))
  }
}

async function runPhase(
  stage: Stage,
  phase: Options['phases'][number],
  all: readonly Application[],
  options: Options,
  say: ReportProgress,
): Promise<Table> {
  const mix = phase === 'mixed' ? 'page' : phase
  const { seconds, rate } = options
  const task = { mix, scale: options, callers: Math.max(...options.callers), seconds, rate } as const
  const activate = async (active: Application) => {
    // The background work runs outside the paused processes, and would lose its connections.
    if (options.background !== undefined) return
    for (const { database } of all) if (database !== active.database) await database.pausable?.pause()
    active.database.pausable?.resume()
  }
  const series = []
  for (const application of all) {
    await activate(application)
    // The writer has a separate process, so that decoding the pages does not delay it.
    const writer = phase === 'mixed' ? await startApplication(stage, application) : null
    const connections = await warmUp(application, writer, { ...task, seed: 1_000, seconds: options.warmUp })
    series.push({ ...application, writer, connections, rounds: [] as Round[] })
  }
  for (let n = 1; n <= options.rounds; n++) {
    for (const each of n % 2 === 0 ? series.toReversed() : series) {
      await activate(each)
      const round = await runRound(each, each.writer, { ...task, seed: n })
      each.rounds.push(round)
      const cost = format(ratio(round.serversUs, round.count))
      say(`round ${n}: ${each.name}, ${phase}: ${format(round.perSecond)}/s, servers ${cost} µs`)
      if (each.describeBackground === null) continue
      const latency = `p50 ${format(round.p50Ms, 1)} ms, p99 ${format(round.p99Ms, 1)} ms`
      say(`  ${latency}; nodes ${round.memoryBytes.map(mebibytes).join(', ')} MiB; ${each.describeBackground()}`)
    }
  }
  for (const { database } of all) database.pausable?.resume()
  return phaseTable(phase, series)
}

function startApplication(
  stage: Stage,
  { database, target }: Pick<Application, 'database' | 'target'>,
): Promise<Client> {
  return startClient<Commands>(stage, new URL('client-process.js', import.meta.url), target, database.pausable)
}

/** Returns the number of connections. PostgreSQL keeps the pool size that was fastest. */
async function warmUp(application: Application, writer: Client | null, task: Task): Promise<number> {
  const { client, target } = application
  const sizes = 'url' in target ? POOL_SIZES : []
  const step = { ...task, seconds: task.seconds / (sizes.length + 2) }
  await client('run', step)
  let best = { size: 1, perSecond: 0 }
  for (const size of sizes) {
    await client('resize', size)
    const { perSecond } = await client('run', { ...step, seed: task.seed + size })
    if (perSecond > best.perSecond) best = { size, perSecond }
  }
  await client('resize', best.size)
  await runRound(application, writer, { ...step, seed: task.seed + 1 })
  return best.size
}

async function runRound({ database, target, client }: Application, writer: Client | null, task: Task): Promise<Round> {
  const startUs = serversUs(database)
  const [run, writes = null] = await Promise.all([
    client('run', task),
    writer?.('run', { ...task, mix: 'write', callers: 1 }),
  ])
  const memoryBytes = 'url' in target ? [] : database.pids.map((pid) => memoryOf(pid)?.ownBytes ?? null)
  return { ...run, writes, memoryBytes, serversUs: difference(startUs, await settledUs(database)) }
}

function serversUs({ pids }: Database): number | null {
  return sum(pids.map(cpuTimeUs))
}

const SAMPLE_MS = 200
const SAMPLES_MAX = 20
/** An idle server uses at most one tick of CPU time in a sample. */
const IDLE_US = 10_000

/** Returns the servers' CPU time once they have finished their deferred work, such as a checkpoint. */
async function settledUs(database: Database): Promise<number | null> {
  for (let n = 0; n < SAMPLES_MAX; n++) {
    const startUs = serversUs(database)
    await pause(SAMPLE_MS)
    if ((difference(startUs, serversUs(database)) ?? 0) <= IDLE_US * (database.pids.length + 1)) break
  }
  return serversUs(database)
}
