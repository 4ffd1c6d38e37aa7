import { availableParallelism } from 'node:os'
import { Command, InvalidArgumentError, Option } from 'commander'
import { exitOnOutputError } from '../../client/cli/output-errors.ts'
import { Failure } from './failure.ts'
import { run } from './run.ts'
import { runSeries, type Series } from './series.ts'

/**
 * Coverage gaps count as errors only if at least this many seeds were run. With fewer seeds, some faults and events may
 * be missed by chance.
 */
const COVERAGE_SEEDS_MIN = 300

interface CliOptions {
  readonly seeds: number
  readonly from: number
  readonly nodes: '3' | '5'
  readonly minutes: number
  readonly workers: number
  readonly trace?: number
  readonly mutants?: string | true
  readonly hashes: boolean
  readonly record: boolean
}

const command = new Command('sim')
  .description('Runs clusters of real Decree nodes in simulated time, with faults determined by a seed.')
  .option('--seeds <count>', 'how many seeds to run', parseWholeNumber, 1000)
  .option('--from <seed>', 'the first seed', parseWholeNumber, 1)
  .addOption(new Option('--nodes <count>', 'nodes per cluster').choices(['3', '5']).default('3'))
  .option('--minutes <minutes>', 'start no new seeds after this many minutes', Number, Number.POSITIVE_INFINITY)
  .option('--workers <count>', 'number of worker threads', parseWholeNumber, availableParallelism())
  .option('--trace <seed>', 'run one seed and print everything that happens', parseWholeNumber)
  .option(
    '--mutants [text]',
    'inject deliberate bugs one at a time (those whose name contains the text), and fail unless each is detected',
  )
  .option('--record', 'with --mutants, save the seed that detects each mutant', false)
  .option('--hashes', "print only the hash of each seed's event log", false)
  .allowExcessArguments(false)
command.exitOverride((error) => process.exit(error.exitCode === 0 ? 0 : 2))
command.parse()
const options = command.opts<CliOptions>()
const size = options.nodes === '3' ? 3 : 5

exitOnOutputError()
if (options.mutants !== undefined) process.exitCode = (await huntMutants(options.mutants)) ? 0 : 1
else if (options.trace !== undefined) process.exitCode = (await trace(options.trace)) ? 0 : 1
else process.exitCode = (await runSeeds()) ? 0 : 1

/**
 * Runs the mutation tests or traces one mutant, and returns true on success. `hunt.ts` is imported lazily, so that other
 * runs do not load the TypeScript compiler.
 */
async function huntMutants(which: string | true): Promise<boolean> {
  const { hunt, traceMutant } = await import('./hunt.ts')
  const text = which === true ? '' : which
  return options.trace === undefined ? hunt(text, options) : traceMutant(text, options.trace)
}

async function runSeeds(): Promise<boolean> {
  const began = performance.now()
  const isQuiet = options.hashes
  const series = await runSeries({
    from: options.from,
    seeds: options.seeds,
    size,
    workers: options.workers,
    msMax: options.minutes * 60_000,
    failuresMax: 5,
    onProgress: (so) => {
      if (!isQuiet && process.stderr.isTTY && so.runs % 10 === 0) {
        process.stderr.write(`\r${so.runs} of ${options.seeds} seeds, ${so.failures.length} failed `)
      }
    },
  })
  const seconds = (performance.now() - began) / 1000
  if (options.hashes)
    for (const [seed, hash] of [...series.hashes].sort(([a], [b]) => a - b)) printLine(`${seed} ${hash}`)
  else report(series, seconds)
  return series.failures.length === 0 && (isQuiet || !hasCoverageGaps(series))
}

function hasCoverageGaps(series: Series): boolean {
  return series.runs >= COVERAGE_SEEDS_MIN && series.gaps.length > 0
}

function report(series: Series, seconds: number): void {
  if (process.stderr.isTTY) process.stderr.write('\r')
  const { runs, committed, slots, simulatedMs, events } = series
  printLine(
    `${runs} seeds of ${size} nodes passed in ${seconds.toFixed(0)} s (${(runs / seconds).toFixed(1)} per second)`,
  )
  printLine(`${(simulatedMs / 3_600_000).toFixed(1)} simulated hours, ${events} events, ${slots} slots`)
  printLine(`${committed} transactions were acknowledged as committed`)
  printLine(`faults: ${formatCounts(series.faults)}`)
  printLine(`witnesses: ${formatCounts(series.witnesses)}`)
  for (const [name, seeds] of series.rareSeeds)
    if (seeds.length > 0) printLine(`${name}: seeds ${seeds.slice(0, 10).join(', ')}`)
  if (series.undecided.length > 0) printLine(`undecided histories: seeds ${series.undecided.join(', ')}`)
  for (const { seed, checker, message } of series.failures) {
    printLine(`seed ${seed} FAILED (${checker}): ${message.slice(0, 2000)}`)
    printLine(`  replay: npm run sim -- --nodes ${size} --trace ${seed}`)
  }
  if (hasCoverageGaps(series)) for (const gap of series.gaps) printLine(`COVERAGE GAP: ${gap}`)
}

async function trace(seed: number): Promise<boolean> {
  try {
    const { hash, committed } = await run(seed, size, printLine)
    printLine(`seed ${seed} passed: ${committed} committed, hash ${hash}`)
    return true
  } catch (thrown) {
    if (!(thrown instanceof Failure)) throw thrown
    printLine(`seed ${seed} FAILED (${thrown.checker}): ${thrown.message}`)
    return false
  }
}

function formatCounts(named: ReadonlyMap<string, number>): string {
  return [...named].map(([name, times]) => `${name} ${times}`).join(', ')
}

function printLine(line: string): void {
  process.stdout.write(`${line}\n`)
}

function parseWholeNumber(text: string): number {
  if (!/^\d+$/.test(text)) throw new InvalidArgumentError('it must be a whole number.')
  return Number(text)
}
