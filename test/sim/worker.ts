import { parentPort } from 'node:worker_threads'
import { Failure } from './failure.ts'
import { type RunResult, run } from './run.ts'

/** A request to run one seed. */
export interface Job {
  readonly seed: number
  readonly size: 3 | 5
  /** Switches to the mutant with this index, or to the original code if null. See `buildMutants`. */
  readonly mutant?: number | null
}

/** The result that a worker reports for each seed. */
export type Report =
  | { readonly type: 'passed'; readonly result: RunResult }
  | { readonly type: 'failed'; readonly seed: number; readonly checker: string; readonly message: string }

parentPort?.on('message', async (job: Job) => {
  if (job.mutant !== undefined) Object.assign(globalThis, { activeMutant: job.mutant })
  parentPort?.postMessage(await report(job))
})

async function report({ seed, size }: Job): Promise<Report> {
  try {
    return { type: 'passed', result: await run(seed, size) }
  } catch (thrown) {
    if (thrown instanceof Failure) return { type: 'failed', seed, checker: thrown.checker, message: thrown.message }
    // An unexpected error in the simulator or in a node counts as a failure, too.
    const message = thrown instanceof Error ? (thrown.stack ?? thrown.message) : String(thrown)
    return { type: 'failed', seed, checker: 'assertion', message }
  }
}
