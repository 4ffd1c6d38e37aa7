// Measures each workload on the applications in turn.

import { setTimeout as pause } from 'node:timers/promises'
import { memoryOf } from '../../node/runtime/process-memory.ts'
import { cpuTimeUs } from '../../test/harness/cpu-time.ts'
import { difference, ratio, sum } from '../../test/harness/statistics.ts'
import type { Options } from '../options.ts'
import type { ReportProgress } from '../report.ts'
import { mebibytes } from '../resource-usage.ts'
import type { Stage } from '../stage.ts'
import { type Client as ClientOf, startClient } from './client.ts'
import type { Commands, Target, Task } from './client-process.ts'
import type { Database } from './databases.ts'
import type { Network } from './network.ts'
import { format, type Round, type Series } from './tables.ts'

const POOL_SIZES = [2, 4, 8, 16, 32, 64, 128, 256]
const LISTS_IN_FLIGHT = [1, 2, 4]
/** The ids below this one are for the comparison of results. */
const FIRST_ID = 1_000
/** Each run gets a range of ids that suffices for this rate. */
const TRANSFERS_PER_SECOND_MAX = 1_000_000

export type Phase = Options['phases'][number]
export type Client = ClientOf<Commands>

/** One way to use a database. */
export interface Application {
  readonly name: string
  readonly database: Database
  readonly target: Target
  readonly client: Client
  readonly describeBackground: (() => string) | null
}

/** `hotPercent` applies only to transfers. */
interface Workload {
  readonly phase: Phase
  readonly hotPercent: number
}

const titleOf = ({ phase, hotPercent }: Workload) => (phase === 'transfer' ? `transfer, ${hotPercent}% hot` : phase)

export function startApplication(
  stage: Stage,
  { database, target }: Pick<Application, 'database' | 'target'>,
): Promise<Client> {
  return startClient<Commands>(stage, new URL('client-process.js', import.meta.url), target, database.pausable)
}

export class Phases {
  readonly #stage: Stage
  readonly #all: readonly Application[]
  readonly #network: Network
  readonly #options: Options
  readonly #say: ReportProgress
  /** The concurrency that each client is warmed up for. */
  readonly #sizes = new Map<Client, number>()
  #nextId = FIRST_ID

  constructor(stage: Stage, all: readonly Application[], network: Network, options: Options, say: ReportProgress) {
    this.#stage = stage
    this.#all = all
    this.#network = network
    this.#options = options
    this.#say = say
  }

  /** Returns one result for each degree of contention, or a single one for a phase without transfers. */
  async run(phase: Phase): Promise<readonly { title: string; series: readonly Series[] }[]> {
    const { warmUp, hot } = this.#options
    const applications = this.#applicationsFor(phase)
    for (const application of applications) {
      await this.#activate(application)
      await application.client('resize', this.#choicesFor(application, phase).slice(0, 4).at(-1) ?? 1)
      await application.client('run', this.#task({ phase, hotPercent: 0 }, 1_000, warmUp))
    }
    const workloads = (phase === 'transfer' ? hot : [0]).map((hotPercent) => ({ phase, hotPercent }))
    const all = await this.#measure(workloads, applications)
    // Release the connections, of which PostgreSQL has a limited number.
    for (const { database } of this.#all) database.pausable?.resume()
    for (const { client } of applications) await client('resize', 1)
    return workloads.map((workload) => ({
      title: titleOf(workload),
      series: all.filter((each) => each.workload === workload),
    }))
  }

  /**
   * Batches and pgbench apply only to transfers, and pgbench only without a rate. Reads are the same with PostgreSQL's
   * statements and functions.
   */
  #applicationsFor(phase: Phase): readonly Application[] {
    const hasRate = this.#options.rate !== undefined
    if (phase === 'transfer') return this.#all.filter(({ name }) => !hasRate || name !== 'pgbench')
    const plain = this.#all.filter(({ name, target }) => !target.usesBatches && name !== 'pgbench')
    return phase === 'tpcc' ? plain : plain.filter(({ database }, n) => database !== plain[n - 1]?.database)
  }

  /** Each round has all workloads, so that a change in the machine's speed does not look like an effect of contention. */
  async #measure(workloads: readonly Workload[], applications: readonly Application[]) {
    const series = []
    for (const application of applications) {
      await this.#activate(application)
      for (const workload of workloads) {
        const concurrency = await this.#tune(application, workload)
        // The writer has a separate process, so that decoding the pages does not delay it.
        const writer = workload.phase === 'mixed' ? await startApplication(this.#stage, application) : null
        if (writer !== null) await this.#round(application, writer, this.#task(workload, 0))
        series.push({ ...application, workload, writer, concurrency, rounds: [] as Round[] })
      }
    }
    for (let n = 1; n <= this.#options.rounds; n++) {
      for (const each of n % 2 === 0 ? series.toReversed() : series) {
        await this.#activate(each)
        await this.#resize(each, each.workload, each.concurrency)
        const round = await this.#round(each, each.writer, this.#task(each.workload, n))
        each.rounds.push(round)
        const cost = format(ratio(round.serversUs, round.count))
        this.#say(
          `round ${n}: ${each.name}, ${titleOf(each.workload)}: ${format(round.perSecond)}/s, servers ${cost} µs`,
        )
        if (each.describeBackground === null) continue
        const latency = `p50 ${format(round.p50Ms, 1)} ms, p99 ${format(round.p99Ms, 1)} ms`
        this.#say(
          `  ${latency}; nodes ${round.memoryBytes.map(mebibytes).join(', ')} MiB; ${each.describeBackground()}`,
        )
      }
    }
    return series
  }

  /** Tries each concurrency for a third of a round, and keeps the fastest. */
  async #tune(application: Application, workload: Workload): Promise<number> {
    const { client } = application
    const choices = this.#choicesFor(application, workload.phase)
    let best = { size: choices[0] ?? this.#callersOf(workload.phase), perSecond: 0 }
    for (const size of choices) {
      await client('resize', size)
      const { perSecond } = await client('run', this.#task(workload, 1_000 + size, this.#options.seconds / 3))
      if (perSecond > best.perSecond) best = { size, perSecond }
    }
    this.#sizes.delete(client)
    await this.#resize(application, workload, best.size)
    return best.size
  }

  async #resize({ client }: Application, workload: Workload, size: number): Promise<void> {
    if (this.#sizes.get(client) === size) return
    this.#sizes.set(client, size)
    await client('resize', size)
    // New connections must prepare their statements.
    await client('run', this.#task(workload, 2_000, this.#options.seconds / 3))
  }

  #choicesFor({ target }: Application, phase: Phase): readonly number[] {
    const sizes = target.usesBatches ? LISTS_IN_FLIGHT : 'url' in target ? POOL_SIZES : []
    return sizes.filter((size) => size <= this.#callersOf(phase))
  }

  #callersOf(phase: Phase): number {
    if (phase === 'read') return 1
    return phase === 'transfer' ? this.#options.transferCallers : Math.max(...this.#options.callers)
  }

  #task({ phase, hotPercent }: Workload, seed: number, seconds = this.#options.seconds): Task {
    const { rate, roundTrip: roundTripMs } = this.#options
    const firstId = this.#nextId
    this.#nextId += Math.ceil(seconds + 2) * TRANSFERS_PER_SECOND_MAX
    const mix = phase === 'transfer' ? { hotPercent, firstId } : phase === 'mixed' ? 'page' : phase
    return { mix, scale: this.#options, seed, callers: this.#callersOf(phase), seconds, rate, roundTripMs }
  }

  async #activate(active: Application): Promise<void> {
    // The background work runs outside the paused processes, and would lose its connections.
    if (this.#options.background !== undefined) return
    for (const { database } of this.#all) if (database !== active.database) await database.pausable?.pause()
    active.database.pausable?.resume()
  }

  async #round({ database, target, client }: Application, writer: Client | null, task: Task): Promise<Round> {
    const startUs = serversUs(database)
    const [run, writes = null] = await Promise.all([
      this.#network.observe(client('run', task)),
      writer?.('run', { ...task, mix: 'write', callers: 1 }),
    ])
    const memoryBytes = 'url' in target ? [] : database.pids.map((pid) => memoryOf(pid)?.ownBytes ?? null)
    return { ...run, writes, memoryBytes, serversUs: difference(startUs, await settledUs(database)) }
  }
}

export function serversUs({ pids }: Database): number | null {
  return sum(pids.map(cpuTimeUs))
}

const SAMPLE_MS = 200
const SAMPLES_MAX = 20
/** An idle server uses at most one tick of CPU time in a sample. */
const IDLE_US = 10_000

/** Returns the servers' CPU time once they have finished their deferred work, such as a checkpoint. */
export async function settledUs(database: Database): Promise<number | null> {
  for (let n = 0; n < SAMPLES_MAX; n++) {
    const startUs = serversUs(database)
    await pause(SAMPLE_MS)
    if ((difference(startUs, serversUs(database)) ?? 0) <= IDLE_US * (database.pids.length + 1)) break
  }
  return serversUs(database)
}
