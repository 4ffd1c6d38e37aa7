import { parentPort, workerData } from 'node:worker_threads'
import { Failure } from './failure.ts'
import { type RunResult, run } from './run.ts'

/** The data that a worker is created with. */
export interface WorkerData {
  readonly size: 3 | 5
}

/** The result that a worker reports for each seed. */
export type Report =
  | { readonly type: 'passed'; readonly result: RunResult }
  | { readonly type: 'failed'; readonly seed: number; readonly checker: string; readonly message: string }

const { size } = workerData as WorkerData

parentPort?.on('message', async (seed: number) => {
  parentPort?.postMessage(await report(seed))
})

async function report(seed: number): Promise<Report> {
  try {
    return { type: 'passed', result: await run(seed, size) }
  } catch (thrown) {
    if (thrown instanceof Failure) return { type: 'failed', seed, checker: thrown.checker, message: thrown.message }
    // An unexpected error in the simulator or in a node counts as a failure, too.
    const message = thrown instanceof Error ? (thrown.stack ?? thrown.message) : String(thrown)
    return { type: 'failed', seed, checker: 'assertion', message }
  }
}
