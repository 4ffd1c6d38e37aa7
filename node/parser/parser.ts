import { existsSync } from 'node:fs'
import { Worker } from 'node:worker_threads'
import { type ParseJob, type ParseOutcome, parseInTurns, parseShape } from '../../lang/index.ts'

/**
 * Heap limit of the thread: several times what the largest program needs. If the thread exceeds it, only the thread
 * dies.
 */
const HEAP_MIB_MAX = 1024

type Done = (outcome: ParseOutcome | null) => void

/**
 * Parses the shapes of large programs without blocking the event loop: on this thread, a part in each turn. Invalid ones and
 * those with a very large part are parsed in a thread of their own. That takes 0.2 s to start, which it does with the first job.
 * It does not keep the process alive, and is restarted after it has died.
 */
export class Parser {
  readonly #onDeath: (error: unknown) => void
  /** Null if the script is missing; parsing then runs in this thread. */
  readonly #script = workerScript()
  #worker: Worker | null = null
  /** The callback of the current job. */
  #done: Done | null = null
  /** Whether the thread has the current job. */
  #isInThread = false

  /** `onDeath` is called with the reason if the thread dies. */
  constructor(onDeath: (error: unknown) => void) {
    this.#onDeath = onDeath
  }

  /**
   * Parses one job at a time. `done` is called asynchronously: with null if the thread dies, and not at all if the
   * parser is closed first.
   */
  parse(job: ParseJob, done: Done): void {
    if (this.#done !== null) throw new Error('a parser was given a second job')
    const turns = parseInTurns(job)
    this.#done = done
    this.#isInThread = false
    if (turns === null) return this.#parseInThread(job)
    const turn = () => {
      if (this.#done !== done) return
      const { done: isOver, value } = turns.next()
      if (!isOver) setImmediate(turn)
      // Only the whole program shows what is wrong with it.
      else if (value === null) this.#parseInThread(job)
      else this.#finish(value)
    }
    setImmediate(turn)
  }

  /** Ends what is under way, and the thread. The next job that needs the thread starts it again. */
  async close(): Promise<void> {
    const worker = this.#worker
    this.#worker = null
    this.#done = null
    await worker?.terminate()
  }

  #parseInThread(job: ParseJob): void {
    if (this.#script === null) {
      setImmediate(() => this.#finish(parseShape(job)))
      return
    }
    this.#isInThread = true
    this.#worker ??= this.#start(this.#script)
    this.#worker.postMessage(job)
  }

  #start(script: URL): Worker {
    const worker = new Worker(script, {
      // Do not inherit the options of this process, which may only suit its main script.
      execArgv: [],
      // Otherwise Node makes standard output non-blocking, also for other processes that write to it.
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
      this.#onDeath(why ?? new Error(`it ended with the code ${code}`))
      if (this.#isInThread) this.#finish(null)
    })
    // Last, because adding a listener undoes `unref`.
    worker.unref()
    return worker
  }

  #finish(outcome: ParseOutcome | null): void {
    const done = this.#done
    this.#done = null
    done?.(outcome)
  }
}

/**
 * The compiled script, even if the sources are run directly, because a worker thread cannot load TypeScript. `npm test`
 * and similar commands build it first. Null if the script is missing, as in a program that a bundler has put into one
 * file with `decree/local`.
 */
function workerScript(): URL | null {
  // Some bundlers remove `import.meta`.
  const here: string | undefined = import.meta.url
  if (here === undefined) return null
  const script = new URL(here.endsWith('.ts') ? '../../dist/node/parser/worker.js' : './worker.js', here)
  return existsSync(script) ? script : null
}
