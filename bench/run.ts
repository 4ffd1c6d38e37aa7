// Runs one of the benchmarks that share the options in options.ts.

import { writeFileSync } from 'node:fs'
import { constants } from 'node:os'
import { exitWithUsage } from '../client/cli/usage.ts'
import { Keys } from '../test/harness/callers/keys.ts'
import { WORKLOAD_DESCRIPTIONS } from '../test/harness/callers/workloads.ts'
import { asMarkdown, asText, machineLine } from '../test/harness/page.ts'
import { applications } from './applications/rounds.ts'
import { figuresFindings, ratiosOf, ratiosTable, runRounds } from './figures.ts'
import { compareCosts, costsOf } from './guard.ts'
import { idle } from './idle.ts'
import { exampleLedger } from './ledger.ts'
import { LIGHT_LOAD, light } from './light.ts'
import { live } from './live/rounds.ts'
import { modules } from './modules.ts'
import { oneShots } from './one-shots.ts'
import { type Mode, type Options, parseOptions } from './options.ts'
import { drawContention, drawPlot } from './plot.ts'
import { queue } from './queue.ts'
import { asJson, type Findings, markdownPageOf, pageOf, type Report, type ReportProgress } from './report.ts'
import { ROUND_TRIP_MS, scaleOut } from './scale-out.ts'
import { Stage } from './stage.ts'
import { overload, soak } from './steady.ts'
import { watch } from './watch/rounds.ts'

const BENCHMARKS: Readonly<Record<Mode, (stage: Stage, options: Options, say: ReportProgress) => Promise<Findings>>> = {
  rounds,
  soak,
  overload,
  queue,
  oneShots,
  watch,
  http: rounds,
  documents: rounds,
  idle,
  light,
  live,
  modules,
  ledger: exampleLedger,
  applications,
  'scale-out': scaleOut,
}

/**
 * The process exits with status 0 on success, 1 on failure and 2 on a usage error.
 * If a signal interrupts the run, the status is 128 plus the signal's number.
 */
async function main(): Promise<void> {
  const args = process.argv.slice(2)
  const options = await parseOptions(args).catch(exitWithUsage)
  // Setting `TMPDIR` makes every system under test create its data directories inside `dataDir`.
  if (options.dataDir !== undefined) process.env.TMPDIR = options.dataDir
  const stage = new Stage(options)
  let isInterrupted = false
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.once(signal, () => {
      isInterrupted = true
      stage.end().finally(() => process.exit(128 + constants.signals[signal]))
    })
  }
  try {
    const report = await bench(stage, options, ['npm run bench --', ...args].join(' '), reportProgress)
    process.stdout.write(`${options.json ? asJson(report) : asText(pageOf(report))}\n`)
    if (options.output !== undefined) await write(report, options.output)
    if (report.failures.length > 0) process.exitCode = 1
  } catch (error) {
    // Errors after an interrupt are a side effect of stopping the processes.
    if (isInterrupted) return
    process.stderr.write(`The benchmark failed: ${error instanceof Error ? error.message : String(error)}\n`)
    process.exitCode = 1
  } finally {
    await stage.end()
  }
}

/**
 * Runs the benchmark that the options select. Throws an Error if responses are inconsistent or a process exits
 * unexpectedly.
 */
async function bench(stage: Stage, options: Options, command: string, say: ReportProgress): Promise<Report> {
  const findings = await BENCHMARKS[options.mode](stage, options, say)
  return { machine: machineLine(), workload: workloadLine(options), command, figures: [], ratios: [], ...findings }
}

/** Benchmarks every combination of workload, caller count and system. */
async function rounds(stage: Stage, options: Options, say: ReportProgress): Promise<Findings> {
  const contestants = options.mode === 'http' ? await stage.http() : [await stage.decree(), ...(await stage.others())]
  for (const { name, callers } of contestants) {
    say(`filling ${name}`)
    await callers.fill()
  }
  const series = await runRounds(contestants, options, say)
  for (const { name, callers } of contestants) {
    say(`reading everything back: ${name}`)
    await callers.verify()
  }
  const findings = figuresFindings(series, contestants)
  const ratios = ratiosOf(series)
  const compared = compareCosts(options.against ?? [], costsOf(findings.figures))
  const remarks = contestants.flatMap(({ system, remarks: own }) => [`${system.title}.`, ...own])
  return {
    ...findings,
    ratios,
    tables: [...findings.tables, ...(ratios.length === 0 ? [] : [ratiosTable(ratios)])],
    notes: [...new Set([...findings.notes, ...remarks, ...stage.absent, ...compared.all])],
    failures: compared.dearer.map((sentence) => `CPU cost increased by more than 10 %: ${sentence}`),
  }
}

function workloadLine(options: Options): string {
  const { mode, workloads, callers, keys, rows, loadProcesses, warmUp, seconds, watchers } = options
  const times = `${seconds} s measured after ${warmUp} s of warm-up`
  const { valueBytes } = new Keys({ ...options, hasAccounts: false, prefix: '' })
  const values =
    rows === undefined
      ? `${keys} keys of ${valueBytes} bytes`
      : `${keys} documents of ${rows} rows, ${valueBytes} bytes as JSON`
  switch (mode) {
    case 'applications': {
      const scale = (
        ['nodes', 'warehouses', 'items', 'customers', 'tickets', 'roundTrip', 'transferCallers'] as const
      ).map((name) => `${name}: ${options[name]}`)
      return `Application transactions by ${Math.max(...callers)} callers (${scale.join(', ')}); ${options.rounds} rounds of ${times}`
    }
    case 'live':
      return `${keys} live queries on one follower, each reading five records through an index; ${options.rounds} rounds of ${times}`
    case 'queue':
      return 'A queue: each job is pushed and popped, and the backlog stays at 1,000 jobs.'
    case 'oneShots':
      return 'One-shot Execute requests, each of which leaves a record for ten minutes, on 10,000 keys of 1,000 bytes.'
    case 'ledger':
      return `Transfers between ${keys} accounts, by ${Math.max(...callers)} callers in one process; ${options.rounds} rounds of ${times}`
    case 'modules':
      return `Transfers and reads of two of ${keys} accounts, by ${Math.max(...callers)} callers in one process; ${options.rounds} rounds of ${times}`
    case 'scale-out':
      return `Applications with ${Math.max(...callers)} callers each increment counters on three CockroachDB nodes, with a round trip of ${ROUND_TRIP_MS} ms; ${options.rounds} rounds of ${times}`
    case 'light':
      return `${LIGHT_LOAD.rate} rmw transactions per second. ${values}; all processes on one machine; ${times} at full speed`
    case 'idle':
      return `Three new nodes with default settings, no keys and no callers; ${times}`
    case 'watch': {
      const loads = `one watcher with 100 writes/s, then ${watchers} watchers with ${Math.max(...callers)} callers`
      return `Watchers of all keys: ${loads}. ${values}; all processes on one machine; ${times}`
    }
    default: {
      const programs = workloads.map((name) => `${name} ${WORKLOAD_DESCRIPTIONS[name]}`).join('; ')
      const processes = loadProcesses === 1 ? 'one process' : `${loadProcesses} processes`
      return `${programs}. ${values}; servers, and callers in ${processes}, on one machine; ${times}`
    }
  }
}

async function write(report: Report, name: string): Promise<void> {
  // The results are written first, because drawing the plot can fail.
  writeFileSync(`${name}.json`, `${asJson(report)}\n`)
  writeFileSync(`${name}.md`, asMarkdown(markdownPageOf(null, report)))
  // Some benchmarks, such as the soak test, have nothing to plot.
  const { figures, contention } = report
  if (figures.length === 0 && contention === undefined) return
  const plot = `${name}.svg`
  writeFileSync(plot, await (contention === undefined ? drawPlot(figures) : drawContention(contention)))
  writeFileSync(`${name}.md`, asMarkdown(markdownPageOf(plot, report)))
}

/** Progress goes to standard error, so that standard output contains only the results. */
function reportProgress(what: string): void {
  process.stderr.write(`${what}\n`)
}

await main()
