import { closedLoop } from '../../test/harness/callers/closed-loop.ts'
import { Pacer } from '../../test/harness/callers/pacer.ts'
import { cpuTimeUs, ownCpuTimeUs } from '../../test/harness/cpu-time.ts'
import { percentile } from '../../test/harness/statistics.ts'
import { Batcher } from './batcher.ts'
import type { Acknowledged } from './checks.ts'
import { serveCommands } from './client.ts'
import { inputs, type Mix, type Scale } from './data.ts'
import { openDecree } from './decree-driver.ts'
import type { Call } from './driver.ts'
import { runPgbench } from './pgbench.ts'
import { openPostgres } from './postgres-driver.ts'

// Entry point of an application's process.

export type Target = { readonly usesBatches: boolean } & (
  | { readonly servers: readonly string[]; readonly directory: string }
  /** `pgbench` is the path of that program, if it replaces this process's callers. */
  | { readonly url: string; readonly usesFunctions: boolean; readonly pgbench: string | null }
)

export interface Task {
  readonly mix: Mix
  readonly scale: Scale
  readonly seed: number
  readonly callers: number
  readonly seconds: number
  /** Transactions per second. Without a rate, the callers run as fast as they can. */
  readonly rate: number | undefined
  readonly roundTripMs: number
}

export type Commands = typeof commands

export interface Run {
  readonly count: number
  readonly perSecond: number
  readonly clientUs: number
  /** Unknown for pgbench. */
  readonly p50Ms?: number
  readonly p99Ms?: number
}

const target: Target = JSON.parse(process.argv[2] ?? '')
const driver =
  'url' in target ? openPostgres(target.url, target.usesFunctions) : await openDecree(target.servers, target.directory)
const acknowledged: Acknowledged = { orders: 0, paid: 0, transfers: 0 }
const batcher = new Batcher((transfers) => driver.call({ name: 'transferAll', args: { transfers } }))
/** The number of connections or, with batches, of lists in flight. */
let concurrency = 1

async function call(input: Call): Promise<unknown> {
  const result = await (target.usesBatches && input.name === 'transfer' ? batcher.add(input.args) : driver.call(input))
  if (input.name === 'transfer') acknowledged.transfers += 1
  if (input.name === 'payment') acknowledged.paid += input.args.amount
  if (input.name === 'newOrder' && result !== null) acknowledged.orders += 1
  return result
}

async function run({ mix, scale, seed, callers, seconds, rate, roundTripMs }: Task): Promise<Run> {
  if ('url' in target && target.pgbench !== null && typeof mix === 'object') {
    const startUs = cpuTimeUs(process.pid) ?? Number.NaN
    const result = runPgbench(
      { program: target.pgbench, url: target.url, connections: concurrency, seconds, roundTripMs },
      mix,
    )
    acknowledged.transfers += result.count
    return { ...result, clientUs: (cpuTimeUs(process.pid) ?? Number.NaN) - startUs }
  }
  batcher.limits = { lists: concurrency, transfers: Math.ceil(callers / concurrency) }
  const next = inputs(mix, scale, seed)
  const latenciesMs: number[] = []
  const startMs = performance.now()
  const startUs = ownCpuTimeUs()
  const pacer = rate === undefined ? null : new Pacer(rate)
  await closedLoop(callers, async () => {
    const input = next()
    const sentMs = pacer === null ? performance.now() : await pacer.turn()
    await call(input)
    latenciesMs.push(performance.now() - sentMs)
    return performance.now() < startMs + 1_000 * seconds
  })
  pacer?.stop()
  const count = latenciesMs.length
  const perSecond = (1_000 * count) / (performance.now() - startMs)
  const clientUs = ownCpuTimeUs() - startUs
  latenciesMs.sort((a, b) => a - b)
  return { count, perSecond, clientUs, p50Ms: percentile(latenciesMs, 0.5), p99Ms: percentile(latenciesMs, 0.99) }
}

const commands = {
  call,
  run,
  acknowledged: () => acknowledged,
  districts: () => driver.districts(),
  ledger: () => driver.ledger(),
  async resize(size: number) {
    concurrency = size
    if (!('url' in target && target.pgbench !== null)) await driver.resize?.(size)
  },
}

serveCommands(commands)
