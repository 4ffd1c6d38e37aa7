import { Worker } from 'node:worker_threads'
import { DELETED_ON_FULL_DISK, FILE_DAMAGED, STATE_LOSS_FAULTS } from './damage-faults.ts'
import { FAULTS } from './faults.ts'
import type { RunResult } from './run.ts'
import { RARE_WITNESSES, type RareWitnessName } from './witness.ts'
import type { Job, Report } from './worker.ts'

export interface SeriesOptions {
  readonly from: number
  readonly seeds: number
  readonly size: 3 | 5
  readonly workers: number
  /** No new seed is started after this many ms. Infinity means no limit. */
  readonly msMax: number
  /** The series ends after this number of failures. */
  readonly failuresMax: number
  readonly onProgress: (series: Series) => void
}

export type RunFailure = Extract<Report, { type: 'failed' }>

/** The accumulated results of a series of runs. */
export class Series {
  readonly failures: RunFailure[] = []
  /** How often each kind of fault was injected. Every kind is listed, even if no run enabled it. */
  readonly faults = new Map<string, number>(
    [...FAULTS, ...STATE_LOSS_FAULTS, FILE_DAMAGED, DELETED_ON_FULL_DISK].map(({ name }) => [name, 0]),
  )
  readonly witnesses = new Map<string, number>()
  /** For each rare coverage event, the seeds that produced it. */
  readonly rareSeeds = new Map<RareWitnessName, number[]>(RARE_WITNESSES.map((name) => [name, []]))
  /** The event log hash of each run, by seed. */
  readonly hashes = new Map<number, string>()
  /** The seeds for which a history checker was inconclusive. */
  readonly undecided: number[] = []
  runs = 0
  simulatedMs = 0
  events = 0
  committed = 0
  slots = 0

  add(report: Report): void {
    if (report.type === 'failed') this.failures.push(report)
    else this.#addResult(report.result)
  }

  /** Coverage gaps: things that should have happened during the series but did not. Empty if there are none. */
  get gaps(): readonly string[] {
    const gaps: string[] = []
    for (const [name, times] of this.faults) if (times === 0) gaps.push(`the fault "${name}" was never injected`)
    for (const [name, times] of this.witnesses) if (times === 0) gaps.push(`never happened: ${name}`)
    if (this.undecided.length > this.runs * UNDECIDED_MAX) gaps.push(`${this.undecided.length} histories are undecided`)
    if (this.committed < this.runs * COMMITTED_MIN) gaps.push(`only ${this.committed} transactions were committed`)
    return gaps
  }

  #addResult({ seed, hash, simulatedMs, events, committed, slots, isUndecided, faults, witnesses }: RunResult): void {
    this.runs += 1
    if (isUndecided) this.undecided.push(seed)
    this.hashes.set(seed, hash)
    this.simulatedMs += simulatedMs
    this.events += events
    this.committed += committed
    this.slots += slots
    for (const [name, times] of faults) this.faults.set(name, (this.faults.get(name) ?? 0) + times)
    for (const [name, times] of witnesses) this.witnesses.set(name, (this.witnesses.get(name) ?? 0) + times)
    for (const [name, seeds] of this.rareSeeds) if (witnesses.has(name)) seeds.push(seed)
  }
}

/** The maximum fraction of runs in which a history checker may be inconclusive. */
const UNDECIDED_MAX = 0.01

/** The smallest acceptable mean number of committed transactions per run. */
const COMMITTED_MIN = 30

/** The size of a worker's young generation. Most objects in a run are short-lived, so a larger size saves GC time. */
const YOUNG_GENERATION_MB = 192

/** Starts a thread that runs `script`, which is a build of worker.ts. */
export function startWorker(script: string | URL): Worker {
  return new Worker(script, { resourceLimits: { maxYoungGenerationSizeMb: YOUNG_GENERATION_MB } })
}

/** Runs the seeds in parallel on a pool of workers. */
export async function runSeries(options: SeriesOptions): Promise<Series> {
  const { from, seeds, size, workers, msMax, failuresMax, onProgress } = options
  const series = new Series()
  const began = performance.now()
  let next = from
  const work = (worker: Worker): Promise<void> =>
    new Promise((resolve, reject) => {
      const give = (): void => {
        const isOver =
          next >= from + seeds || series.failures.length >= failuresMax || performance.now() - began >= msMax
        if (isOver) return resolve()
        worker.postMessage({ seed: next, size } satisfies Job)
        next += 1
      }
      worker.on('message', (report: Report) => {
        series.add(report)
        onProgress(series)
        give()
      })
      worker.on('error', reject)
      give()
    })
  const all = Array.from({ length: Math.min(workers, seeds) }, () =>
    startWorker(new URL('./worker.js', import.meta.url)),
  )
  try {
    await Promise.all(all.map(work))
    return series
  } finally {
    await Promise.all(all.map((worker) => worker.terminate()))
  }
}
