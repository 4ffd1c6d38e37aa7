import { closedLoop } from '../../test/harness/callers/closed-loop.ts'
import { Pacer } from '../../test/harness/callers/pacer.ts'
import { ownCpuTimeUs } from '../../test/harness/cpu-time.ts'
import { percentile } from '../../test/harness/statistics.ts'
import type { Acknowledged } from './checks.ts'
import { serveCommands } from './client.ts'
import { inputs, type Mix, type Scale } from './data.ts'
import { openDecree } from './decree-driver.ts'
import type { Call } from './driver.ts'
import { openPostgres } from './postgres-driver.ts'

// Entry point of an application's process.

export type Target =
  | { readonly servers: readonly string[]; readonly directory: string }
  | { readonly url: string; readonly usesFunctions: boolean }

export interface Task {
  readonly mix: Mix
  readonly scale: Scale
  readonly seed: number
  readonly callers: number
  readonly seconds: number
  /** Transactions per second. Without a rate, the callers run as fast as they can. */
  readonly rate: number | undefined
}

export type Commands = typeof commands
export type Run = Awaited<ReturnType<typeof run>>

const target: Target = JSON.parse(process.argv[2] ?? '')
const driver =
  'url' in target ? openPostgres(target.url, target.usesFunctions) : await openDecree(target.servers, target.directory)
const acknowledged: Acknowledged = { orders: 0, paid: 0 }

async function call(input: Call): Promise<unknown> {
  const result = await driver.call(input)
  if (input.name === 'payment') acknowledged.paid += input.args.amount
  if (input.name === 'newOrder' && result !== null) acknowledged.orders += 1
  return result
}

async function run({ mix, scale, seed, callers, seconds, rate }: Task) {
  const next = inputs(mix, scale, seed)
  const latenciesMs: number[] = []
  const [startMs, startUs] = [performance.now(), ownCpuTimeUs()]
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
  resize: (connections: number) => driver.resize?.(connections),
}

serveCommands(commands)
