import { Worker } from 'node:worker_threads'
import { type ParseJob, type ParseOutcome, parseShape } from '../../lang/index.ts'
import { workerScript } from '../shared/worker-script.ts'

/**
 * The parser thread's heap limit, which is several times what the largest program needs. Exceeding it kills the thread
 * but not the process.
 */
const HEAP_MIB_MAX = 1024
/** A thread that has had only background jobs exits after this long without one, to free its memory. */
const IDLE_MS_MAX = 5_000

type ParseCallback = (outcome: ParseOutcome | null) => void

/**
 * Parses large programs in a worker thread, so that parsing does not block the event loop. The input is a program's
 * shape, which is its text with the literals replaced by placeholders.
 *
 * The first job waits about 0.2 s for the thread to start. The thread does not keep the process alive, and is restarted
 * after a crash.
 */
export class Parser {
  readonly #onDeath: (error: unknown) => void
  /** The URL of the worker script. Null if the script is missing, in which case parsing runs on the calling thread. */
  readonly #script = workerScript('parser/worker')
  #worker: Worker | null = null
  /** The callback of the current job. */
  #done: ParseCallback | null = null
  #hasServedRequests = false
  #idleTimer: NodeJS.Timeout | undefined

  /** `onDeath` is called with the reason if the thread dies. */
  constructor(onDeath: (error: unknown) => void) {
    this.#onDeath = onDeath
  }

  /**
   * Starts a parse job. Only one job may run at a time. `done` is called asynchronously with the outcome, or with null
   * if the thread dies. Closing the parser cancels the job without calling `done`.
   */
  parse(job: ParseJob, done: ParseCallback): void {
    if (this.#done !== null) throw new Error('a parser was given a second job')
    this.#done = done
    this.#hasServedRequests ||= job.isBackground !== true
    clearTimeout(this.#idleTimer)
    if (this.#script === null) {
      setImmediate(() => {
        if (this.#done === done) this.#finish(parseShape(job))
      })
      return
    }
    this.#worker ??= this.#start(this.#script)
    this.#worker.postMessage(job)
  }

  /** Cancels the current job and terminates the thread. The next job that needs the thread restarts it. */
  async close(): Promise<void> {
    const worker = this.#worker
    this.#worker = null
    this.#done = null
    clearTimeout(this.#idleTimer)
    await worker?.terminate()
  }

  #start(script: URL): Worker {
    const worker = new Worker(script, {
      // Do not inherit this process's Node.js flags, because some flags are invalid for a worker.
      execArgv: [],
      // Give the worker its own output streams. Otherwise Node.js would make stdout non-blocking, not just for this
      // process but for every process that shares the same stdout.
      stdout: true,
      stderr: true,
      resourceLimits: { maxOldGenerationSizeMb: HEAP_MIB_MAX },
    })
    let why: unknown
    worker.on('message', (outcome: ParseOutcome) => {
      if (worker === this.#worker) this.#finish(outcome)
    })
    worker.on('error', (error) => {
      why = error
    })
    worker.on('exit', (code) => {
      if (worker !== this.#worker) return
      this.#worker = null
      this.#onDeath(why ?? new Error(`it exited with code ${code}`))
      this.#finish(null)
    })
    // Call `unref` last, because adding a listener would undo its effect.
    worker.unref()
    return worker
  }

  #finish(outcome: ParseOutcome | null): void {
    const done = this.#done
    this.#done = null
    clearTimeout(this.#idleTimer)
    if (!this.#hasServedRequests) this.#idleTimer = setTimeout(() => void this.close(), IDLE_MS_MAX).unref()
    done?.(outcome)
  }
}
