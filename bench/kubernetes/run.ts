#!/usr/bin/env node
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Command } from 'commander'
import { exitWithUsage, parseArguments } from '../../client/cli/usage.ts'
import { Kubernetes } from '../../test/harness/kubernetes/cluster.ts'
import { STORES } from '../../test/harness/kubernetes/store.ts'
import { listOf, number, oneOf, parseDirectory, parseOutput, wholeNumber } from '../../test/harness/option-values.ts'
import { asMarkdown, asText, machineLine } from '../../test/harness/page.ts'
import { stopSignal, unlessStopped } from '../../test/support/stop-signal.ts'
import { type EnduranceOptions, FAULT_NAMES, runEnduranceTest } from './endurance.ts'
import type { Outcome, StartCluster } from './outcome.ts'
import { compareSpeed, type SpeedOptions, WORKLOAD_NAMES } from './speed.ts'

interface OutputPaths {
  /** The path of the Markdown report, without the file extension. */
  readonly output?: string
  /** A directory for the output of all processes. */
  readonly logs?: string
}

interface Job extends OutputPaths {
  run(start: StartCluster, stop: AbortSignal): Promise<Outcome>
}

const args = process.argv.slice(2)
// Exit explicitly, so that pending requests cannot keep the process alive after an aborted run.
process.exit(await main(await parseJob().catch(exitWithUsage)))

/**
 * Runs the job and returns the exit status: 0 on success, 1 if a check or a process failed. Usage errors exit with 2.
 */
async function main({ run, output, logs }: Job): Promise<number> {
  const stop = stopSignal()
  const clusters = new Map<string, Promise<Kubernetes>>()
  let version = ''
  const start: StartCluster = async (options) => {
    reportProgress(`starting Kubernetes on ${options.store}`)
    const starting = Kubernetes.start(options)
    clusters.set(options.store, starting)
    const cluster = await starting
    version = (await cluster.client().send<{ readonly gitVersion: string }>('GET', '/version')).gitVersion
    stop.throwIfAborted()
    return cluster
  }
  try {
    const { problems, ...outcome } = await unlessStopped(stop, run(start, stop))
    const command = `Command: \`npm run bench -- kubernetes ${args.join(' ')}\``
    const facts = [command, `Machine: ${machineLine()}`, `Kubernetes: ${version}`, ...outcome.facts]
    const page = { ...outcome, facts, notes: [...outcome.notes, ...problems.map((problem) => `**${problem}**`)] }
    process.stdout.write(`${asText(page)}\n`)
    if (output !== undefined) writeFileSync(`${output}.md`, asMarkdown(page))
    return problems.length === 0 ? 0 : 1
  } finally {
    for (const [store, starting] of clusters) {
      // Ignore a startup error here. `start` has already thrown it, and the failed cluster has cleaned up after itself.
      const cluster = await starting.catch(() => null)
      await cluster?.stop()
      if (logs === undefined) continue
      mkdirSync(join(logs, store), { recursive: true })
      cluster?.saveLogs(join(logs, store))
    }
  }
}

function reportProgress(line: string): void {
  process.stderr.write(`${line}\n`)
}

/** Parses the command line. Throws `UsageError` for invalid arguments and for `--help`. */
async function parseJob(): Promise<Job> {
  let job: Job | undefined
  const program = new Command('npm run bench -- kubernetes').description(
    'Runs kube-apiserver on loopback addresses. The executables come from the directory KUBERNETES_BIN or from PATH. Otherwise micromamba installs them.',
  )
  program
    .command('speed')
    .description('measures requests to kube-apiserver on Decree and on etcd in turn')
    .option('--workloads <list>', 'what to measure', listOf(oneOf(WORKLOAD_NAMES)), WORKLOAD_NAMES)
    .option('--seconds <seconds>', 'duration of each measurement', number(0.1, 60), 5)
    .option('--warm-up <seconds>', 'warm-up before each measurement', number(0, 60), 2)
    .option('--rounds <count>', 'number of rounds', wholeNumber(1, 10), 3)
    .option(
      '--callers <count>',
      'number of callers that create or update objects concurrently',
      wholeNumber(1, 256),
      16,
    )
    .option('--objects <count>', 'number of objects in each list', wholeNumber(1, 50_000), 2_000)
    .action((options: SpeedOptions & OutputPaths) => {
      job = { ...options, run: (start, stop) => compareSpeed(options, start, stop, reportProgress) }
    })
  program
    .command('endurance')
    .description('checks writes, watches and controllers on two API servers while nodes are killed and cut off')
    .option('--store <name>', STORES.join(' or '), oneOf(STORES), 'decree')
    .option('--minutes <count>', 'duration of the load, with one fault per minute', wholeNumber(1, 600), 15)
    .option('--objects <count>', 'number of objects: half configmaps, half events', wholeNumber(16, 200_000), 20_000)
    .option('--rate <count>', 'maximum changes per second', wholeNumber(1, 10_000), 100)
    .option('--faults <list>', `faults to cycle through: ${FAULT_NAMES.join(',')}`, listOf(oneOf(FAULT_NAMES)), [
      'kill',
      'partition',
    ])
    .action((options: EnduranceOptions & OutputPaths) => {
      job = { ...options, run: (start) => runEnduranceTest(options, start, reportProgress) }
    })
  for (const command of program.commands) {
    command
      .option('--output <name>', 'also writes the report to <name>.md', parseOutput)
      .option('--logs <directory>', 'saves the output of all processes in this directory', parseDirectory)
  }
  await parseArguments(program, args)
  return job ?? program.help({ error: true })
}
