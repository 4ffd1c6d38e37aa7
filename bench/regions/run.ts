#!/usr/bin/env node
import { writeFileSync } from 'node:fs'
import { loadavg } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { Command, InvalidArgumentError } from 'commander'
import { exitWithUsage, parseArguments } from '../../client/cli/usage.ts'
import { Callers } from '../../test/harness/callers/callers.ts'
import type { Network } from '../../test/harness/network/network.ts'
import { Nodes } from '../../test/harness/network/nodes.ts'
import { isLinux } from '../../test/harness/network/open.ts'
import { ProxyNetwork } from '../../test/harness/network/proxied.ts'
import { number, parseOutput } from '../../test/harness/option-values.ts'
import { asMarkdown, asText } from '../../test/harness/page.ts'
import { stopSignal, unlessStopped } from '../../test/support/stop-signal.ts'
import { measureDistances } from './distances.ts'
import { callersOf, directAddressOf, injectRegionDelays, REGIONS } from './regions.ts'
import { pageOf, type Run } from './report.ts'

/**
 * The warm-up time before network delays are injected, in ms. It lets the callers and servers reach their steady-state
 * performance.
 */
const UNDELAYED_WARM_UP_MS = 6_000
/** The time allowed for the servers to move the leader to the best region before measuring starts, in ms. */
const PLACEMENT_MS_MAX = 25_000
const CALL_MS_MAX = 10_000
/**
 * `placeLeader` gives up after this many handoffs. Two are normally enough, because leadership rotates among the three
 * nodes in a fixed order.
 */
const HANDOFFS_MAX = 10

/** Where to place the leader: a region index, or `nearest` to let the servers choose the region. */
type Placement = number | 'nearest'

interface Options {
  /** The leader placements to measure, in order. */
  readonly leader: readonly Placement[]
  /** Whether to measure the regions one at a time. By default, the callers in all regions run concurrently. */
  readonly alone?: boolean
  /** Whether callers contact the leader directly. Default: they use the node in their region. */
  readonly direct?: boolean
  readonly warmUp: number
  readonly seconds: number
  /** The path of the Markdown report, without the file extension. */
  readonly output?: string
}

const NAMES: readonly string[] = REGIONS.map(({ name }) => name)

const args = process.argv.slice(2)
const options = await parseOptions(args).catch(exitWithUsage)
// Exit explicitly, so that pending operations cannot keep the process alive after an aborted run.
process.exit(isLinux() ? await main() : 2)

/** Runs the benchmark. Exit status: 0 on success, 1 if a counter has the wrong value, 2 for a usage error. */
async function main(): Promise<number> {
  const network = await ProxyNetwork.open(REGIONS.length)
  const nodes = new Nodes(network, [
    '--rotate',
    'off',
    ...(options.leader.includes('nearest') ? ['--leader', 'nearest'] : []),
    ...(options.direct ? [] : ['--forward']),
  ])
  try {
    await unlessStopped(stopSignal(), experiment(network, nodes))
    return 0
  } finally {
    await nodes.stop()
    await network.close()
  }
}

async function experiment(network: Network, nodes: Nodes): Promise<void> {
  process.stderr.write('measuring the network ...\n')
  const distances = await measureDistances(network)
  for (const address of network.addresses) nodes.start(address)
  const runs: Run[] = []
  for (const placement of options.leader) {
    const place = placement === 'nearest' ? 'placed by the servers' : `in ${REGIONS[placement]?.name}`
    process.stderr.write(`leader ${place}: ${options.warmUp} s of warm-up, ${options.seconds} s measured ...\n`)
    runs.push(await run(network, nodes, distances.ownMs, placement))
  }
  const page = pageOf(['npm run bench -- regions', ...args].join(' '), distances, runs)
  process.stdout.write(`${asText(page)}\n`)
  if (options.output !== undefined) writeFileSync(`${options.output}.md`, asMarkdown(page))
}

async function run(network: Network, nodes: Nodes, ownMs: readonly number[], placement: Placement): Promise<Run> {
  // For `nearest`, put the leader in the worst region first, so that the servers have to move it.
  await placeLeader(nodes, network.addresses[placement === 'nearest' ? REGIONS.length - 1 : placement] ?? '')
  const warmUpMs = Math.max(options.warmUp * 1_000, placement === 'nearest' ? PLACEMENT_MS_MAX : 0)
  const all = [...REGIONS.keys()]
  const latenciesMs: Float64Array[] = []
  for (const regions of options.alone ? all.map((n) => [n]) : [all]) {
    const callers = await Promise.all(regions.map((region) => startCaller(network, region)))
    await sleep(UNDELAYED_WARM_UP_MS)
    const mend = injectRegionDelays(network, ownMs)
    await sleep(warmUpMs)
    await Promise.all(callers.map((each) => each.look()))
    await sleep(options.seconds * 1_000)
    for (const look of await Promise.all(callers.map((each) => each.look()))) latenciesMs.push(look.latenciesMs)
    mend()
    for (const each of callers) {
      // `verify` throws if the counter is inconsistent with the responses that the caller received.
      await each.stop()
      await each.verify()
      await each.end()
    }
  }
  const leader = network.addresses.indexOf(nodes.leader ?? '')
  return { leader, isNearest: placement === 'nearest', latenciesMs, load: loadavg()[0] ?? 0 }
}

/** Starts a client process in `region`. The process repeatedly increments its own counter. */
async function startCaller(network: Network, region: number): Promise<Callers> {
  // List the nearest server first, as a user would. Use that server's direct address, so that calls within a region
  // bypass the proxy.
  const addresses = [directAddressOf(network, region), ...network.addresses.filter((_, other) => other !== region)]
  const keys = { keys: 1, valueBytes: 16, hasAccounts: true, prefix: `${REGIONS[region]?.name} ` }
  const setup = { driver: 'decree', addresses, keys, callersMax: 1, timeoutMs: CALL_MS_MAX } as const
  const callers = await Callers.start(setup, { onFork: (pid) => network.started(callersOf(region), pid) })
  await callers.fill()
  await callers.start({ workload: 'increment', callers: 1 })
  return callers
}

/**
 * Forces handoffs until the node at address `wanted` is the leader. Network delays must be disabled, because a leader
 * skips distant nodes when choosing a successor.
 */
async function placeLeader(nodes: Nodes, wanted: string): Promise<void> {
  for (let times = 0; times < HANDOFFS_MAX; times += 1) {
    const leader = await nodes.settled()
    if (leader === wanted) return
    await nodes.shutDown(leader)
    nodes.start(leader)
  }
  throw new Error(`${wanted} is not the leader after ${HANDOFFS_MAX} handoffs`)
}

/** Parses the command line. Throws `UsageError` for invalid arguments and for `--help`. */
async function parseOptions(args: readonly string[]): Promise<Options> {
  const command = new Command('npm run bench -- regions')
    .description(
      'Simulates the three regions of the CASPaxos paper, with a server and a caller in each, and measures how long an increment\n' +
        'takes in each region. An increment is one program, and each caller uses a separate key.',
    )
    .option(
      '--leader <where>',
      `where the leader is: each (in each region in turn), nearest (chosen by the servers), or any of ${NAMES.join(', ')}`,
      parsePlacements,
      REGIONS.map((_, n) => n),
    )
    .option('--alone', 'run the callers of one region at a time')
    .option('--direct', 'callers connect directly to the leader instead of their local node')
    .option('--warm-up <seconds>', 'warm-up time before each run', number(0.1, 3_600), 3)
    .option('--seconds <seconds>', 'measurement time of each run', number(0.1, 3_600), 20)
    .option('--output <file>', 'also write the results to this file, as Markdown', parseOutput)
    .allowExcessArguments(false)
    .action(() => {})
  await parseArguments(command, args)
  return command.opts<Options>()
}

function parsePlacements(text: string): readonly Placement[] {
  if (text === 'nearest') return ['nearest']
  if (text === 'each') return REGIONS.map((_, n) => n)
  const found = NAMES.indexOf(text)
  if (found >= 0) return [found]
  throw new InvalidArgumentError(`choose from each, nearest, ${NAMES.join(', ')}.`)
}
