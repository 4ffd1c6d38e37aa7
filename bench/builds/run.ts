// Compares built checkouts of Decree. The method is described in docs/internals/performance.md.

import { constants } from 'node:os'
import { resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { Command } from 'commander'
import { memoryOf } from '../../node/runtime/process-memory.ts'
import { cpuTimeUs } from '../../test/harness/cpu-time.ts'
import { listOf, oneOf, wholeNumber } from '../../test/harness/option-values.ts'
import { leaderOf } from '../../test/support/status.ts'
import { startClient } from '../applications/client.ts'
import { startDecree } from '../applications/databases.ts'
import { APPLICATION_DEFAULTS } from '../applications/options.ts'
import { parseOptions } from '../options.ts'
import { Stage } from '../stage.ts'
import type { Commands, Step } from './client-process.ts'
import { HEADER, rowsOf, type Sample, totalOf } from './report.ts'
import { type Period, WORKLOADS, type WorkloadName } from './workloads.ts'

/** The builds alternate quickly, because a shared machine's speed varies from second to second. The odd length keeps the pauses out of step with a fixed rate. */
const TURN_MS = 317
const NAMES = Object.keys(WORKLOADS) as WorkloadName[]

const command = new Command('npm run bench -- builds')
  .argument('<builds...>', 'CHECKOUT, or CHECKOUT,NODE to run its servers with another Node.js')
  .option('--workloads <list>', 'the workloads to run', listOf(oneOf(NAMES)), NAMES)
  .option('--nodes <number>', 'servers of each build', wholeNumber(1, 7), 3)
  .option('--percent <number>', 'the share of the standard data to load', wholeNumber(1, 1_000), 100)
  .parse()
const { workloads, nodes, percent } = command.opts<{ workloads: WorkloadName[]; nodes: number; percent: number }>()
if (workloads.includes('failover') && nodes < 3) command.error('error: the workload failover needs three nodes')
const scaled = (name: 'items' | 'customers' | 'tickets') => (APPLICATION_DEFAULTS[name] * percent) / 100
const scale = { warehouses: 1, items: scaled('items'), customers: scaled('customers'), tickets: scaled('tickets') }
const stage = new Stage(await parseOptions([]))

type Build = Awaited<ReturnType<typeof start>>

async function start(name: string) {
  const [checkout = '.', executable] = name.split(',')
  const { cluster, pausable } = await startDecree(stage, name, resolve(checkout), nodes, executable)
  const target = { servers: cluster.addresses, directory: cluster.directory, scale }
  const launch = () => startClient<Commands>(stage, new URL('client-process.js', import.meta.url), target, pausable)
  // The writer has a separate process, so that decoding the pages does not delay it.
  const [client, writer] = await Promise.all([launch(), launch()])
  await pausable.pause()
  return { name, cluster, pausable, client, writer }
}

/** Runs `task` on each build. Only one build's processes run at a time. */
async function inTurns(builds: readonly Build[], task: (build: Build) => Promise<unknown>): Promise<void> {
  const queue: { build: Build; finished?: Promise<boolean> }[] = builds.map((build) => ({ build }))
  for (let turn = queue.shift(); turn !== undefined; turn = queue.shift()) {
    turn.build.pausable.resume()
    turn.finished ??= task(turn.build).then(() => true)
    if (!(await Promise.race([turn.finished, delay(TURN_MS, false), turn.build.cluster.died]))) queue.push(turn)
    await turn.build.pausable.pause()
  }
}

/** Repeats `step` on each build until all periods are over, or until a step finds nothing to do. */
async function measure(
  builds: readonly Build[],
  name: string,
  periods: readonly Period[],
  step: (build: Build) => Promise<Step>,
): Promise<void> {
  const runs = builds.map((build) => ({ build, name: build.name, samples: [] as Sample[] }))
  const isUnfinished = ({ samples }: (typeof runs)[number]) =>
    samples.at(-1)?.count !== 0 && periods.some(([, unit, , to]) => totalOf(samples, unit) < to)
  for (let left = runs; left.length > 0; left = left.filter(isUnfinished).reverse()) {
    const startUs = left.map(({ build }) => serversUs(build))
    const steps = new Map<Build, Step>()
    await inTurns(
      left.map(({ build }) => build),
      async (build) => steps.set(build, await step(build)),
    )
    for (const [n, { build, samples }] of left.entries()) {
      const memoryBytes = Math.max(...build.cluster.pids().map((pid) => memoryOf(pid)?.ownBytes ?? 0))
      samples.push({ ...(steps.get(build) as Step), cpuUs: serversUs(build) - (startUs[n] ?? 0), memoryBytes })
    }
  }
  for (const period of periods) console.log(rowsOf(name, period, runs))
}

function serversUs({ cluster }: Build): number {
  return cluster.pids().reduce((sum, pid) => sum + (cpuTimeUs(pid) ?? Number.NaN), 0)
}

/** The other nodes notice the failure when they resume, so the next step includes the election. */
async function killLeader({ cluster, pausable }: Build): Promise<void> {
  pausable.resume()
  const leader = await leaderOf(cluster.addresses)
  await pausable.pause()
  await cluster.kill(leader)
}

let isInterrupted = false
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
  process.once(signal, () => {
    isInterrupted = true
    stage.end().finally(() => process.exit(128 + constants.signals[signal]))
  })
try {
  const builds: Build[] = []
  for (const name of command.args) builds.push(await start(name))
  console.log(HEADER)
  const loaded = new Set<string>()
  for (const name of NAMES.filter((each) => workloads.includes(each))) {
    const { data, periods } = WORKLOADS[name]
    if (!loaded.has(data))
      await measure(builds, 'loading', [[data, 'count', 0, Number.POSITIVE_INFINITY]], ({ client }) =>
        client('load', data),
      )
    loaded.add(data)
    const hasReaders = name === 'write-beside-pages'
    await inTurns(builds, ({ client }) => client('readPages', hasReaders))
    if (name === 'failover') for (const build of builds) await killLeader(build)
    await measure(builds, name, periods, ({ client, writer }) => (hasReaders ? writer : client)('run', name))
    await inTurns(builds, ({ client }) => client('readPages', false))
  }
} catch (error) {
  // Errors after an interrupt are a side effect of stopping the processes.
  if (!isInterrupted) throw error
} finally {
  await stage.end()
}
