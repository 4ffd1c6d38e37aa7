import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Worker } from 'node:worker_threads'
import { Command } from 'commander'
import { exitOnOutputError } from '../../client/cli/output-errors.ts'
import { MUTANTS } from './mutants.ts'
import type { Outcome } from './run.ts'
import { WITNESSES } from './witnesses.ts'
import type { Job } from './worker.ts'

/** A series of this many seeds must reach every witness. */
const COVERAGE_SEEDS_MIN = 100
const FAILURES_MAX = 5

const command = new Command('life')
  .description('Simulates a store with its backups, rollbacks and restores, and checks them against a model.')
  .option('--seeds <count>', 'how many seeds to run', Number, 200)
  .option('--from <seed>', 'the first seed', Number, 1)
  .option('--workers <count>', 'number of worker threads', Number, availableParallelism())
  .option('--trace <seed>', 'run one seed and print what happens', Number)
  .option('--mutants [text]', 'fail unless the seeds detect each deliberate bug whose name contains the text')
  .option('--hashes', "print the hash of each seed's log", false)
  .allowExcessArguments(false)
const options = command
  .parse()
  .opts<{ seeds: number; from: number; workers: number; trace?: number; mutants?: string | true; hashes: boolean }>()

const printLine = (line: string) => void process.stdout.write(`${line}\n`)

/** Runs the jobs on several threads, until `onOutcome` returns false. */
async function runJobs(script: URL, jobs: readonly Job[], onOutcome: (outcome: Outcome) => boolean): Promise<void> {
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
  await Promise.all(Array.from({ length: options.workers }, work))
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

const seeds =
  options.trace === undefined ? Array.from({ length: options.seeds }, (_, n) => options.from + n) : [options.trace]
const isTraced = options.trace !== undefined

async function runSeeds(): Promise<boolean> {
  const beganMs = performance.now()
  const counts = new Map(WITNESSES.map((name) => [name, 0]))
  let passed = 0
  let failed = 0
  const jobs = seeds.map((seed) => ({ seed, isTraced }))
  await runJobs(new URL('worker.js', import.meta.url), jobs, ({ seed, hash, witnesses, failure }) => {
    for (const name of witnesses) counts.set(name, counts.get(name)! + 1)
    if (options.hashes) printLine(`${seed} ${hash}`)
    if (failure === undefined) passed += 1
    else printLine(`seed ${seed} FAILED: ${failure.slice(0, 2_000)}\n  replay: npm run life -- --trace ${seed}`)
    return failure === undefined || ++failed < FAILURES_MAX
  })
  printLine(`${passed} seeds passed in ${Math.round((performance.now() - beganMs) / 1_000)} s`)
  printLine(`witnesses: ${[...counts].map((count) => count.join(' ')).join(', ')}`)
  const gaps = passed < COVERAGE_SEEDS_MIN ? [] : [...counts].filter(([, count]) => count === 0)
  for (const [name] of gaps) printLine(`COVERAGE GAP: ${name}`)
  return failed + gaps.length === 0
}

/** The seeds must pass without mutants, which `runSeeds` shows. */
async function huntMutants(text: string): Promise<boolean> {
  const { buildMutants } = await import('../sim/mutate.ts')
  const mutants = MUTANTS.filter(({ name }) => name.includes(text))
  const { directory, remove } = await buildMutants(process.cwd(), mutants, 'test/life', ['worker.ts'])
  let detected = 0
  for (const [mutant, { name }] of mutants.entries()) {
    let found: Outcome | undefined
    const jobs = seeds.map((seed) => ({ seed, isTraced, mutant }))
    await runJobs(pathToFileURL(join(directory, 'test/life/worker.js')), jobs, (outcome) => {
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

exitOnOutputError()
const { mutants } = options
process.exitCode = (await (mutants === undefined ? runSeeds() : huntMutants(mutants === true ? '' : mutants))) ? 0 : 1
