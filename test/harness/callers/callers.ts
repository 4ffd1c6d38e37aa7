import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { killAndWait } from '../../support/commands.ts'
import { Keys } from './keys.ts'
import { Ledger } from './ledger.ts'
import type { Load, LoadSample, ProcessIndex, Task, WatchSample } from './load.ts'
import { concatenate } from './numbers-log.ts'
import type { Reply, Request, Setup } from './process.ts'

const WORKER_SCRIPT = fileURLToPath(new URL('./process.js', import.meta.url))

export interface ProcessOptions {
  /** How many processes the callers are spread over. Default: 1. */
  readonly processes?: number
  /** Rejects when the callers cannot continue because a server has exited. */
  readonly died?: Promise<never> | undefined
  /**
   * Called with the pid of each load process before it connects, so that a simulated network can identify the
   * connections of that process.
   */
  readonly onFork?: (pid: number) => void
}

/**
 * Generates load from child processes. Each caller makes its next call only after the previous one has returned. Every
 * response is checked.
 */
export class Callers {
  /** Number of failed calls by error code. */
  readonly failures = new Map<string, number>()
  /** Number of failed writes that may have taken effect. */
  unknownOutcomes = 0
  readonly #workers: readonly Worker[]
  readonly #keys: Keys
  readonly #ledger: Ledger

  static async start(setup: Setup, { processes = 1, died, onFork }: ProcessOptions = {}): Promise<Callers> {
    const callers = new Callers(new Keys(setup.keys), processes, died)
    for (const { pid } of callers.#workers) if (pid !== undefined) onFork?.(pid)
    try {
      await Promise.all(callers.#workers.map((worker, index) => worker.open(setup, { index, of: processes })))
      return callers
    } catch (error) {
      await callers.end()
      throw error
    }
  }

  private constructor(keys: Keys, processes: number, died: Promise<never> | undefined) {
    this.#keys = keys
    this.#ledger = new Ledger(keys.count, (key) => keys.firstNumber(key))
    this.#workers = Array.from({ length: processes }, () => new Worker(died))
  }

  /** Writes the initial value of each key. */
  async fill(): Promise<void> {
    await Promise.all(this.#workers.map((worker) => worker.call('fill', this.#keys.count)))
  }

  async start(task: Task): Promise<void> {
    await Promise.all(this.#workers.map((worker) => worker.call('start', task)))
  }

  async look(): Promise<LoadSample> {
    const looks = await Promise.all(this.#workers.map((worker) => worker.call('look')))
    return {
      latenciesMs: concatenate(looks.map(({ latenciesMs }) => latenciesMs)),
      times: concatenate(looks.map(({ times }) => times)),
      processorUs: looks.reduce((sum, { processorUs }) => sum + processorUs, 0),
    }
  }

  /** Stops the callers and checks their responses. Throws an Error if the responses are inconsistent. */
  async stop(): Promise<void> {
    for (const { operations, unknownWrites, failures } of await Promise.all(
      this.#workers.map((worker) => worker.call('stop')),
    )) {
      this.#ledger.add(operations)
      for (let n = 0; n + 1 < unknownWrites.length; n += 2) {
        this.#ledger.maybeWrote(unknownWrites[n] ?? 0, unknownWrites[n + 1] ?? 0)
      }
      this.unknownOutcomes += unknownWrites.length / 2
      for (const [code, count] of failures) this.failures.set(code, (this.failures.get(code) ?? 0) + count)
    }
    this.#ledger.check()
  }

  /** Reads back the keys whose index is below `to`. Throws an Error if an acknowledged write is missing. */
  async verify(): Promise<void> {
    const to = this.#keys.count
    const bounds = this.#workers.map((_, n) => Math.floor((to * n) / this.#workers.length))
    const numbers = await Promise.all(
      this.#workers.map((worker, n) => worker.call('readBack', bounds[n] ?? 0, bounds[n + 1] ?? to)),
    )
    concatenate(numbers).forEach((number, key) => {
      this.#ledger.checkFinalValue(key, number)
    })
  }

  /** Makes each process acquire a separate lock, over the connection that its callers use. */
  async lock(ttlMs: number): Promise<void> {
    await Promise.all(this.#workers.map((worker) => worker.call('lock', ttlMs)))
  }

  /** Releases the locks, and returns how many of them had been lost. */
  async unlock(): Promise<number> {
    const kept = await Promise.all(this.#workers.map((worker) => worker.call('unlock')))
    return kept.filter((wasKept) => !wasKept).length
  }

  /** Starts `count` watches, all in the first child process. */
  async watch(count: number): Promise<void> {
    await this.#workers[0]?.call('watch', count)
  }

  async lookAtWatches(): Promise<WatchSample> {
    const [first] = this.#workers
    if (first === undefined) throw new Error('There is no load process to run the watches.')
    return first.call('lookAtWatches')
  }

  /** Stops the load processes. Safe to call more than once. */
  async end(): Promise<void> {
    await Promise.all(this.#workers.map((worker) => worker.end()))
  }
}

/** A child process that generates load. It handles one request from the parent at a time. */
class Worker {
  readonly #child: ChildProcess
  readonly #failure: Promise<never>

  constructor(died: Promise<never> | undefined) {
    // Use a separate process group, so that Ctrl-C reaches only the parent, which then stops the child.
    this.#child = fork(WORKER_SCRIPT, { serialization: 'advanced', detached: true })
    const ended = new Promise<never>((_, reject) => {
      this.#child.once('error', reject)
      this.#child.once('exit', (status, signal) => {
        reject(new Error(`A load process exited unexpectedly (${signal ?? `status ${status}`}).`))
      })
    })
    this.#failure = died === undefined ? ended : Promise.race([ended, died])
    this.#failure.catch(() => {})
  }

  get pid(): number | undefined {
    return this.#child.pid
  }

  async open(setup: Setup, place: ProcessIndex): Promise<void> {
    await this.#request({ setup, place })
  }

  async call<M extends keyof Load>(method: M, ...args: Parameters<Load[M]>): Promise<Awaited<ReturnType<Load[M]>>> {
    return (await this.#request({ method, args })) as Awaited<ReturnType<Load[M]>>
  }

  end(): Promise<void> {
    return killAndWait(this.#child)
  }

  async #request(request: Request): Promise<unknown> {
    const replied = once(this.#child, 'message')
    this.#child.send(request)
    const [reply] = (await Promise.race([replied, this.#failure])) as [Reply]
    if ('error' in reply) throw new Error(reply.error)
    return reply.answer
  }
}
