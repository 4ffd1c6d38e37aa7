// The command line of a simulation whose seeds run in worker threads.
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Worker } from 'node:worker_threads'
import { Command } from 'commander'
import { exitOnOutputError } from '../../client/cli/output-errors.ts'
import type { Mutant } from '../sim/mutants.ts'
import type { Job, Outcome } from './seed-worker.ts'

export interface Simulation {
  /** The name of its npm script, and of its directory in test/. The directory's worker.ts calls `serveSeeds`. */
  readonly name: string
  readonly description: string
  readonly witnesses: readonly string[]
  readonly mutants: readonly Mutant[]
}

interface Options {
  readonly seeds: number
  readonly from: number
  readonly workers: number
  readonly trace?: number
  readonly mutants?: string | true
  readonly hashes: boolean
}

/** A series of this many seeds must reach every witness. */
const COVERAGE_SEEDS_MIN = 100
const FAILURES_MAX = 5

const printLine = (line: string) => void process.stdout.write(`${line}\n`)

export async function runCommand(simulation: Simulation): Promise<void> {
  const options = new Command(simulation.name)
    .description(simulation.description)
    .option('--seeds <count>', 'how many seeds to run', Number, 200)
    .option('--from <seed>', 'the first seed', Number, 1)
    .option('--workers <count>', 'number of worker threads', Number, availableParallelism())
    .option('--trace <seed>', 'run one seed and print what happens', Number)
    .option('--mutants [text]', 'fail unless the seeds detect each deliberate bug whose name contains the text')
    .option('--hashes', "print the hash of each seed's log", false)
    .allowExcessArguments(false)
    .parse()
    .opts<Options>()
  exitOnOutputError()
  process.exitCode = (await (options.mutants === undefined ? runSeeds : huntMutants)(simulation, options)) ? 0 : 1
}

function jobsOf({ trace, seeds, from }: Options): readonly Job[] {
  if (trace !== undefined) return [{ seed: trace, isTraced: true }]
  return Array.from({ length: seeds }, (_, n) => ({ seed: from + n, isTraced: false }))
}

/** Runs the jobs on several threads, until `onOutcome` returns false. */
async function runJobs(
  script: URL,
  jobs: readonly Job[],
  workers: number,
  onOutcome: (outcome: Outcome) => boolean,
): Promise<void> {
  const queue = [...jobs]
  const work = async (): Promise<void> => {
    let worker: Worker | undefined
    for (let job = queue.shift(); job !== undefined; job = queue.shift()) {
      worker ??= new Worker(script, { resourceLimits: { maxYoungGenerationSizeMb: 192 } })
      const outcome = await runJob(worker, job)
      if (!onOutcome(outcome)) queue.length = 0
      if (outcome.failure === undefined) continue
      await worker.terminate()
      worker = undefined
    }
    await worker?.terminate()
  }
  await Promise.all(Array.from({ length: workers }, work))
}

function runJob(worker: Worker, job: Job): Promise<Outcome> {
  return new Promise((resolve, reject) => {
    worker.removeAllListeners('message').removeAllListeners('error').on('error', reject)
    worker.on('message', (message: Outcome | string) =>
      typeof message === 'string' ? printLine(message) : resolve(message),
    )
    worker.postMessage(job)
  })
}

async function runSeeds({ name, witnesses: all }: Simulation, options: Options): Promise<boolean> {
  const beganMs = performance.now()
  const counts = new Map(all.map((witness) => [witness, 0]))
  let passed = 0
  let failed = 0
  const script = new URL(`../${name}/worker.js`, import.meta.url)
  await runJobs(script, jobsOf(options), options.workers, ({ seed, hash, witnesses, failure }) => {
    for (const witness of witnesses) counts.set(witness, counts.get(witness)! + 1)
    if (options.hashes) printLine(`${seed} ${hash}`)
    if (failure === undefined) passed += 1
    else printLine(`seed ${seed} FAILED: ${failure.slice(0, 2_000)}\n  replay: npm run ${name} -- --trace ${seed}`)
    return failure === undefined || ++failed < FAILURES_MAX
  })
  printLine(`${passed} seeds passed in ${Math.round((performance.now() - beganMs) / 1_000)} s`)
  printLine(`witnesses: ${[...counts].map((count) => count.join(' ')).join(', ')}`)
  const gaps = passed < COVERAGE_SEEDS_MIN ? [] : [...counts].filter(([, count]) => count === 0)
  for (const [witness] of gaps) printLine(`COVERAGE GAP: ${witness}`)
  return failed + gaps.length === 0
}

/** The seeds must pass without mutants, which `runSeeds` shows. */
async function huntMutants(simulation: Simulation, options: Options): Promise<boolean> {
  const { buildMutants } = await import('../sim/mutate.ts')
  const mutants = simulation.mutants.filter(
    ({ name }) => options.mutants === true || name.includes(options.mutants ?? ''),
  )
  const source = `test/${simulation.name}`
  const { directory, remove } = await buildMutants(process.cwd(), mutants, source, ['worker.ts'])
  let detected = 0
  for (const [mutant, { name }] of mutants.entries()) {
    let found: Outcome | undefined
    const jobs = jobsOf(options).map((job) => ({ ...job, mutant }))
    await runJobs(pathToFileURL(join(directory, source, 'worker.js')), jobs, options.workers, (outcome) => {
      if (outcome.failure !== undefined) found ??= outcome
      return found === undefined
    })
    printLine(found ? `${name}: seed ${found.seed}: ${found.failure?.slice(0, 150)}` : `${name}: SURVIVED`)
    if (found) detected += 1
  }
  remove()
  printLine(`${detected} of ${mutants.length} mutants were detected`)
  return detected === mutants.length && detected > 0
}
