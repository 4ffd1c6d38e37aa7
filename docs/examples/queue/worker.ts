/// <reference types="node" />

import { setTimeout as pause } from 'node:timers/promises'
import { inspect } from 'node:util'

/** A third of the reservation in jobs.decree. */
const RENEWAL_MS = 10_000
const PAUSE_AFTER_ERROR_MS = 1_000
const ERROR_LENGTH_MAX = 1_000

type Attempt = { readonly number: number | bigint; readonly attempts: number | bigint }
type CallOptions = { readonly signal: AbortSignal; readonly timeoutMs?: number }
type NoArguments = Record<string, never>

export interface WorkerOptions<Job extends Attempt> {
  /** The generated client of the module that contains jobs.decree. */
  readonly jobs: {
    takeJob(args: NoArguments, options: CallOptions): Promise<Job | null>
    extendJob(args: Attempt, options: CallOptions): Promise<boolean>
    failJob(args: Attempt & { readonly error: string }, options: CallOptions): Promise<unknown>
    finishJob(args: Pick<Attempt, 'number'>, options: CallOptions): Promise<unknown>
  }
  /** The generated live queries of that module. */
  readonly live: { hasDueJob(args: NoArguments, options: CallOptions): AsyncIterable<boolean> }
  /** Does a job, or throws. It should stop when `signal` fires, because the worker then ignores its result. */
  readonly handle: (job: Job, signal: AbortSignal) => Promise<void>
  /** Stops the worker after its current job. */
  readonly signal: AbortSignal
  /** How long a stopping worker waits for its job and for the cluster. The default is 10 seconds. */
  readonly graceMs?: number
  /** How long an attempt may take before it fails. The default is 10 minutes, and the maximum is 24 days. */
  readonly attemptMs?: number
  /** Receives the errors of attempts and of calls to the cluster. The default prints them. */
  readonly onError?: (error: unknown, job?: Job) => void
}

/**
 * Processes one job at a time, and resolves once the worker has stopped. Any number of workers can run concurrently.
 * A worker waits for the end of an outage, and rejects only if the application closes its connection.
 */
export async function work<Job extends Attempt>(options: WorkerOptions<Job>): Promise<void> {
  const { jobs, live, signal, graceMs = 10_000, onError = printError } = options
  const grace = new AbortController()
  let timer: NodeJS.Timeout | undefined
  const beginGrace = () => {
    timer = setTimeout(() => grace.abort(new Error('the worker has stopped')), graceMs)
  }
  signal.addEventListener('abort', beginGrace)
  // Calls outlive `signal`, because a cancelled `takeJob` could reserve a job that no worker runs.
  const patiently = { signal: grace.signal, timeoutMs: Number.POSITIVE_INFINITY }
  try {
    while (!signal.aborted) {
      try {
        const job = await jobs.takeJob({}, patiently)
        if (job !== null) await runAttempt(job, options, patiently)
        else for await (const isDue of live.hasDueJob({}, { signal })) if (isDue) break
      } catch (error) {
        const { code } = error as { readonly code?: string }
        if (code === 'closed') throw error
        if (code === 'cancelled' && signal.aborted) return
        onError(error)
        await pause(PAUSE_AFTER_ERROR_MS)
      }
    }
  } finally {
    signal.removeEventListener('abort', beginGrace)
    clearTimeout(timer)
  }
}

async function runAttempt<Job extends Attempt>(job: Job, options: WorkerOptions<Job>, call: CallOptions) {
  const { jobs, onError = printError } = options
  const { number, attempts } = job
  await handleWhileReserved(job, options, call.signal).then(
    () => jobs.finishJob({ number }, call),
    (error: unknown) => {
      onError(error, job)
      return jobs.failJob({ number, attempts, error: describeError(error) }, call)
    },
  )
}

/** Runs the handler, and renews the reservation. Rejects as soon as the handler's signal fires, even if it hangs. */
async function handleWhileReserved<Job extends Attempt>(job: Job, options: WorkerOptions<Job>, stop: AbortSignal) {
  const { jobs, handle, attemptMs = 600_000, onError = printError } = options
  const { number, attempts } = job
  const attempt = new AbortController()
  const { signal } = attempt
  const renew = async () => {
    const isHeld = await jobs.extendJob({ number, attempts }, { signal: stop, timeoutMs: RENEWAL_MS })
    if (!isHeld) attempt.abort(new Error('the job was cancelled, or another worker has taken it'))
  }
  const renewals = setInterval(() => renew().catch((error) => onError(error, job)), RENEWAL_MS)
  const deadline = setTimeout(() => attempt.abort(new Error(`the attempt took more than ${attemptMs} ms`)), attemptMs)
  const abandon = () => attempt.abort(stop.reason)
  stop.addEventListener('abort', abandon)
  try {
    await new Promise((resolve, reject) => {
      signal.addEventListener('abort', () => reject(signal.reason))
      Promise.resolve(handle(job, signal)).then(resolve, reject)
    })
  } finally {
    stop.removeEventListener('abort', abandon)
    clearInterval(renewals)
    clearTimeout(deadline)
  }
}

function describeError(error: unknown): string {
  const text = error instanceof Error || typeof error === 'string' ? String(error) : inspect(error)
  // Encoding replaces half a surrogate pair, which Decree would reject.
  return Buffer.from(text.slice(0, ERROR_LENGTH_MAX)).toString()
}

function printError(error: unknown, job?: Attempt): void {
  console.error(job === undefined ? 'worker:' : `job ${job.number}, attempt ${job.attempts}:`, error)
}
