#!/usr/bin/env node
import { writeFileSync } from 'node:fs'
import { Command, Option } from 'commander'
import { exitWithUsage, parseArguments } from '../../client/cli/usage.ts'
import type { Network } from '../../test/harness/network/network.ts'
import { Nodes } from '../../test/harness/network/nodes.ts'
import {
  addNetworkOptions,
  describeNetwork,
  type NetworkOptions,
  openNetwork,
  runInNetwork,
} from '../../test/harness/network/open.ts'
import { listOf, oneOf, parseOutput, wholeNumber } from '../../test/harness/option-values.ts'
import { asMarkdown, asText, machineLine, type Page } from '../../test/harness/page.ts'
import { etcdVersion } from '../../test/harness/systems/etcd.ts'
import { stopSignal, unlessStopped } from '../../test/support/stop-signal.ts'
import { runWatchers, watchersNotes, watchersTable } from '../watch/faults.ts'
import { runApplication } from './application.ts'
import { type Calls, TrialCallers } from './callers.ts'
import { FAULTS, type Fault, type FaultName, type Role } from './faults.ts'
import { areWithinBounds, formatStep, membershipNotes, membershipTable, runMembers } from './members.ts'
import { formatTrial, type Pass, pageOf } from './report.ts'
import { formatRestart, isWithinBounds, rollingNotes, rollingTable, runRolling } from './rolling.ts'
import { decreeOn, etcdOn, type System } from './systems.ts'
import { runTrial, type Trial } from './trial.ts'

const NODES = 3
/** A generous estimate of one trial's duration, in ms. Used to compute the timeout for the whole run. */
const TRIAL_MS_MAX = 30_000
const START_MS_MAX = 300_000

/** The options of the experiment. */
interface Options extends NetworkOptions {
  readonly tries: number
  readonly faults: readonly FaultName[]
  readonly roles: readonly Role[]
  readonly calls: readonly Calls[]
  readonly compare?: 'etcd'
  readonly compareTries?: number
  /** If set, performs this many rolling restarts under load instead of the fault trials. */
  readonly rolling?: number
  /** If set, measures this many rounds of an application's deployments, restarts and crashes instead. */
  readonly application?: number
  /** If true, performs membership changes under load instead of the fault trials. */
  readonly members?: boolean
  /** If set, skips the fault trials and instead runs this many watchers while nodes are killed. */
  readonly watchers?: number
  /** How long the watcher experiment keeps killing nodes. */
  readonly seconds: number
  /** The path of the Markdown report, without the file extension. */
  readonly output?: string
  /** Additional options for the servers. */
  readonly server: readonly string[]
}

const NAMES = FAULTS.map(({ name }) => name)
const count = wholeNumber(1, 1_000)

const args = process.argv.slice(2)
const options = await parseOptions(args).catch(exitWithUsage)
// Exit explicitly, so that pending operations cannot keep the process alive after an aborted run.
process.exit(await main())

/**
 * Runs the selected experiment and returns the exit status:
 * - 0: success.
 * - 1: a counter, a call history or a watcher's copy of the data was wrong. This status is also used if a restart or
 *   membership change delayed calls for too long.
 * - 2: usage error.
 */
async function main(): Promise<number> {
  const { tries, faults, roles, calls, compare } = options
  if (options.application !== undefined) return application(stopSignal(), options.application)
  if (options.members) return members(stopSignal())
  if (options.watchers !== undefined) return watchers(stopSignal(), options.watchers)
  const trials = tries * faults.length * roles.length * 2 * calls.length * (compare === undefined ? 1 : 2)
  return runInNetwork(options, NODES, args, START_MS_MAX + trials * TRIAL_MS_MAX, () => {
    const stop = stopSignal({ endsWithInput: options.inside !== undefined })
    return options.rolling === undefined ? injectFaults(stop) : rolling(stop, options.rolling)
  })
}

async function injectFaults(stop: AbortSignal): Promise<number> {
  const passes: Pass[] = []
  const notes: string[] = []
  const wantsDisks = options.faults.includes('disk') && process.getuid?.() === 0
  for (const calls of options.calls) {
    passes.push(await runPass(stop, calls, options.tries, (network) => decreeOn(network, options.server, wantsDisks)))
  }
  if (options.compare !== undefined) {
    const version = etcdVersion()
    const { tries, compareTries = tries, inside } = options
    if (version === null) notes.push('etcd is not installed here (Debian: apt-get install etcd-server).')
    else passes.push(await runPass(stop, 'two', compareTries, (net) => etcdOn(version, net, inside !== undefined)))
  }
  printReport(pageOf(reportHeader(describeNetwork(options)), passes, notes))
  return 0
}

/** Runs the rolling restart experiment. Returns exit status 1 if any call failed or took too long, otherwise 0. */
async function rolling(stop: AbortSignal, rounds: number): Promise<number> {
  const network = await openNetwork(options, NODES)
  const nodes = new Nodes(network, options.server)
  try {
    const work = runRolling(nodes, network, rounds, (restart) => reportProgress(formatRestart(restart)))
    const result = await unlessStopped(stop, work)
    const facts = reportHeader(describeNetwork(options))
    printReport({ title: 'Rolling restart', facts, parts: [rollingTable(result)], notes: rollingNotes(result) })
    return isWithinBounds(result) ? 0 : 1
  } finally {
    await nodes.stop()
    await network.close()
  }
}

/**
 * Runs the membership change experiment. Returns exit status 1 if any call failed or returned a wrong result, or if the
 * cluster stalled for too long. Otherwise returns 0.
 */
async function members(stop: AbortSignal): Promise<number> {
  const result = await runMembers(options.server, stop, (step) => reportProgress(formatStep(step)))
  const facts = reportHeader('loopback')
  printReport({
    title: 'Membership changes',
    facts,
    parts: [membershipTable(result)],
    notes: membershipNotes(result),
  })
  return areWithinBounds(result) ? 0 : 1
}

/** Runs the application experiment. Returns exit status 1 if any call failed or took too long, otherwise 0. */
async function application(stop: AbortSignal, rounds: number): Promise<number> {
  const { isWithinBounds, ...report } = await runApplication(rounds, options.server, stop, reportProgress)
  printReport({ title: "An application's longest calls", facts: reportHeader('loopback'), ...report })
  return isWithinBounds ? 0 : 1
}

/** Runs the watcher experiment. Returns exit status 0 if every watcher's copy of the data was correct, otherwise 1. */
async function watchers(stop: AbortSignal, count: number): Promise<number> {
  const { seconds, server } = options
  const result = await runWatchers({ watchers: count, seconds, server }, stop, reportProgress)
  const parts = [watchersTable(result)]
  const notes = watchersNotes(result)
  printReport({ title: 'Watchers while nodes are killed', facts: reportHeader('loopback'), parts, notes })
  return result.problems.length === 0 ? 0 : 1
}

function reportHeader(network: string): readonly string[] {
  // Omit `--inside` from the reported command. The user did not type it: this script adds the option when it reruns
  // itself inside network namespaces.
  const at = args.indexOf('--inside')
  const command = ['npm run bench -- outages', ...(at < 0 ? args : args.toSpliced(at, 2))].join(' ')
  return [`Machine: ${machineLine()}`, `Network: ${network}`, `Command: \`${command}\``]
}

/** Prints a report, and writes it to a file if requested. */
function printReport(page: Page): void {
  process.stdout.write(`${asText(page)}\n`)
  if (options.output !== undefined) writeFileSync(`${options.output}.md`, asMarkdown(page))
}

/** Starts a new cluster, runs all trials on it, and tears it down. */
async function runPass(
  stop: AbortSignal,
  calls: Calls,
  tries: number,
  make: (network: Network) => System,
): Promise<Pass> {
  const network = await openNetwork(options, NODES)
  const system = make(network)
  let callers: TrialCallers | undefined
  const run = async (): Promise<Pass> => {
    await Promise.all(system.nodes.map((node) => system.start(node)))
    await system.waitForLeader()
    callers = await TrialCallers.start(system, network, calls)
    const trials: Trial[] = []
    for (const { fault, role, which } of plan(system, tries)) {
      const trial = await runTrial(system, callers, fault, { role, which })
      trials.push(trial)
      reportProgress(`${system.title}, ${calls === 'one' ? 'one call' : 'two calls'}: ${formatTrial(trial)}`)
    }
    await callers.verify()
    return { system: system.title, calls, trials, skipped: [...skippedBy(system)] }
  }
  try {
    return await unlessStopped(stop, run())
  } finally {
    await callers?.end()
    await system.end()
    await network.close()
  }
}

/**
 * Yields the trials to run. Each fault is injected `tries` times into the leader and `tries` times into a follower. The
 * followers take turns.
 */
function* plan(
  system: System,
  tries: number,
): Iterable<{ readonly fault: Fault; readonly role: Role; readonly which: number }> {
  for (let which = 0; which < tries; which += 1) {
    for (const fault of FAULTS) {
      if (!options.faults.includes(fault.name) || (fault.needs !== undefined && system.cannot.has(fault.needs)))
        continue
      const roles = fault.name === 'nothing' ? (['follower'] as const) : options.roles
      for (const role of roles) yield { fault, role, which }
    }
  }
}

function* skippedBy(system: System): Iterable<string> {
  for (const { name, needs, title } of FAULTS) {
    const why = needs === undefined || !options.faults.includes(name) ? undefined : system.cannot.get(needs)
    if (why !== undefined) yield `${title}: skipped. ${why}`
  }
}

function reportProgress(line: string): void {
  process.stderr.write(`${line}\n`)
}

/** Parses the command line. Throws `UsageError` for invalid arguments and for `--help`. */
async function parseOptions(args: readonly string[]): Promise<Options> {
  const command = new Command('npm run bench -- outages')
    .description(
      'Injects every kind of fault into each of three server processes in turn, and repairs it, while callers\n' +
        'increment counters in closed loops: one pinned to each node, and one that uses all nodes. Reports how long they waited.',
    )
    .option('--tries <count>', 'trials of each fault, on a leader and on a follower', count, 3)
    .option('--faults <list>', `faults to inject: ${NAMES.join(',')}`, listOf(oneOf(NAMES)), NAMES)
    .option(
      '--roles <list>',
      'role of the failing node: leader,follower',
      listOf(oneOf(['leader', 'follower'] as const)),
      ['leader', 'follower'],
    )
    .option(
      '--calls <list>',
      'one: read and write in one program; two: in two calls',
      listOf(oneOf(['one', 'two'] as const)),
      ['one', 'two'],
    )
    .addOption(new Option('--compare <system>', 'also measure this system, if it is installed').choices(['etcd']))
    .addOption(
      new Option('--rolling [rounds]', 'performs a graceful rolling restart under load, instead of injecting faults')
        .argParser(count)
        .preset('3'),
    )
    .addOption(
      new Option(
        '--members',
        'grows a cluster from one node to five, shrinks it to three and replaces its first nodes, under load, instead\n' +
          'of injecting faults; checkers verify the calls',
      ).conflicts('rolling'),
    )
    .addOption(
      new Option(
        '--watchers <count>',
        'kills and restarts nodes while this many watchers copy changes, instead of the usual trials; fails\n' +
          'when a copy differs from the store',
      )
        .argParser(count)
        .conflicts(['rolling', 'members']),
    )
    .addOption(
      new Option(
        '--application [rounds]',
        'calls stored programs during a deployment, a rolling restart and a crash of the leader, instead of the usual trials',
      )
        .argParser(count)
        .preset('3')
        .conflicts(['rolling', 'members', 'watchers']),
    )
    .option('--seconds <seconds>', 'duration of the --watchers run', count, 60)
    .option('--compare-tries <count>', 'trials on the other system (default: --tries)', count)
    .option('--server <options>', 'additional server options, separated by spaces', (text) => text.split(' '), [])
    .option('--output <name>', 'also writes the report to <name>.md', parseOutput)
    .allowExcessArguments(false)
    .action(() => {})
  await parseArguments(addNetworkOptions(command), args)
  return command.opts<Options>()
}
