import { parentPort } from 'node:worker_threads'

export interface Outcome {
  readonly seed: number
  /** A hash of the run's log, which shows that runs are deterministic. */
  readonly hash: string
  readonly witnesses: readonly string[]
  readonly failure?: string | undefined
}

export interface Job {
  readonly seed: number
  readonly isTraced: boolean
  /** The index of a mutant in a build that has them. */
  readonly mutant?: number
}

/** Runs the seeds that the main thread sends. */
export function serveSeeds(run: (seed: number, trace?: (line: string) => void) => Promise<Outcome>): void {
  parentPort?.on('message', async ({ seed, isTraced, mutant }: Job) => {
    Object.assign(globalThis, { activeMutant: mutant })
    parentPort?.postMessage(await run(seed, isTraced ? (line) => parentPort?.postMessage(line) : undefined))
  })
}
