import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Worker } from 'node:worker_threads'
import { MUTANTS, type Mutant } from './mutants.ts'
import { buildMutants } from './mutate.ts'
import { VARIANT_STEP } from './run.ts'
import { type RunFailure, startWorker } from './series.ts'
import type { Job, Report } from './worker.ts'

/** The project's root directory. It is three levels up, because this file runs from dist/test/sim/. */
const PROJECT = fileURLToPath(new URL('../../../', import.meta.url))
/** Maps the name of each mutant to the seed to try first. */
const SEEDS_FILE = join(PROJECT, 'test/sim/mutant-seeds.json')
/** One in this many attempts uses an unrelated seed, in case the recorded seed's settings no longer expose the bug. */
const UNRELATED_EVERY = 5

export interface HuntOptions {
  readonly workers: number
  /** The maximum number of seeds per mutant. */
  readonly seeds: number
  /** No new seed is started after this many minutes. */
  readonly minutes: number
  /** Whether to save each seed that detects a mutant, as soon as it is found. */
  readonly record: boolean
}

/**
 * Tests the mutants whose names contain `text`, and prints the results. A mutant is detected by a seed that fails with it
 * and passes without it. Returns false if a mutant went undetected, or if a seed failed without any mutant.
 */
export async function hunt(text: string, { workers, seeds, minutes, record }: HuntOptions): Promise<boolean> {
  const mutants = MUTANTS.filter(({ name }) => name.includes(text))
  const recorded = readSeeds()
  const endMs = performance.now() + minutes * 60_000
  // The mutants take turns, so that a hard one does not use up the time of the others.
  const waiting = mutants.map((mutant) => ({ mutant, attempts: 0 }))
  const survivors = new Set(mutants)
  /** The results without a mutant, by cluster size and seed. Many mutants share a seed. */
  const controls = new Map<string, Promise<RunFailure | null>>()
  let isOriginalSound = true
  const { directory, remove } = await buildMutants(PROJECT, mutants)

  const work = async (runner: Runner): Promise<void> => {
    for (let next = waiting.shift(); next !== undefined && performance.now() < endMs; next = waiting.shift()) {
      const { mutant } = next
      const seed = seedToTry(recorded[mutant.name], next.attempts)
      const size = sizeOf(mutant)
      next.attempts += 1
      const failure = await runner.run({ seed, size, mutant: mutants.indexOf(mutant) })
      if (failure !== null && (await passesUnmutated(runner, seed, size))) {
        survivors.delete(mutant)
        if (record) recordSeed(mutant, seed)
        printLine(`${mutant.name}: seed ${seed}, attempt ${next.attempts}, ${describe(failure)}`)
      } else if (next.attempts < seeds) waiting.push(next)
    }
  }
  const passesUnmutated = async (runner: Runner, seed: number, size: 3 | 5): Promise<boolean> => {
    const replay = `--nodes ${size} --trace ${seed}`
    const control = controls.get(replay) ?? runner.run({ seed, size, mutant: null })
    controls.set(replay, control)
    const failure = await control
    if (failure !== null) printLine(`FAILED without a mutant (${replay}): ${describe(failure)}`)
    isOriginalSound &&= failure === null
    return failure === null
  }

  const runners = mutants.slice(0, workers).map(() => new Runner(join(directory, 'test/sim/worker.js')))
  try {
    await Promise.all(runners.map(work))
  } finally {
    await Promise.all(runners.map((runner) => runner.close()))
    remove()
  }
  for (const { name } of survivors) printLine(`${name}: NOT DETECTED`)
  printLine(`${mutants.length - survivors.size} of ${mutants.length} mutants were detected`)
  return mutants.length > 0 && survivors.size === 0 && isOriginalSound
}

/** Prints the trace of a seed with the first mutant whose name contains `text`. Returns whether the seed passed. */
export async function traceMutant(text: string, seed: number): Promise<boolean> {
  const mutant = MUTANTS.find(({ name }) => name.includes(text))
  if (mutant === undefined) throw new Error(`no mutant's name contains "${text}"`)
  const { directory, remove } = await buildMutants(PROJECT, [mutant])
  const args = [join(directory, 'test/sim/main.js'), '--nodes', String(sizeOf(mutant)), '--trace', String(seed)]
  const { status } = spawnSync(process.execPath, args, { stdio: 'inherit' })
  remove()
  return status === 0
}

/**
 * Returns the recorded seed first, and then mostly its variants. A code change can alter a seed's events, but rarely the
 * settings and faults that the bug needs.
 */
function seedToTry(recorded: number | undefined, attempts: number): number {
  if (recorded === undefined) return attempts + 1
  if (attempts > 0 && attempts % UNRELATED_EVERY === 0) return attempts / UNRELATED_EVERY
  return recorded + attempts * VARIANT_STEP
}

/** Runs one seed at a time in a worker thread. */
class Runner {
  readonly #script: string
  #worker: Worker

  constructor(script: string) {
    this.#script = script
    this.#worker = startWorker(script)
  }

  /** Returns null if the seed passes. */
  async run(job: Job): Promise<RunFailure | null> {
    this.#worker.postMessage(job)
    try {
      const [report] = (await once(this.#worker, 'message')) as [Report]
      return report.type === 'failed' ? report : null
    } catch (thrown) {
      // An uncaught error has terminated the thread.
      this.#worker = startWorker(this.#script)
      return { type: 'failed', seed: job.seed, checker: 'assertion', message: String(thrown) }
    }
  }

  async close(): Promise<void> {
    await this.#worker.terminate()
  }
}

function sizeOf({ nodes }: Mutant): 3 | 5 {
  return nodes ?? 3
}

function readSeeds(): Readonly<Record<string, number>> {
  return JSON.parse(readFileSync(SEEDS_FILE, 'utf8'))
}

/** Also drops the seeds of mutants that no longer exist. */
function recordSeed(mutant: Mutant, seed: number): void {
  const names = MUTANTS.map(({ name }) => name)
  writeFileSync(SEEDS_FILE, `${JSON.stringify({ ...readSeeds(), [mutant.name]: seed }, names, 2)}\n`)
}

function describe({ checker, message }: RunFailure): string {
  return `${checker}: ${message.slice(0, 90).replaceAll('\n', ' ')}`
}

function printLine(line: string): void {
  process.stdout.write(`${line}\n`)
}
