import type { Random } from '../support/random.ts'

// The simulated processes share one thread. Each event belongs to one process, and so do the promise callbacks that follow
// it. This file must not import product code, which would capture the real timers.

/** What the processes of a run share. */
export interface Environment {
  readonly schedule: { readonly now: number; after(delayMs: number, run: () => void): void }
  readonly random: Random
  /** The true time at the start of the run, in ms since 1970. */
  readonly startMs: number
}

let running: Process | undefined

/** Returns the process whose code is running, or undefined outside the simulation. */
export function currentProcess(): Process | undefined {
  return running
}

/** Ends the current event. */
export function leaveProcess(): void {
  running = undefined
}

export class Process {
  readonly name: string
  readonly environment: Environment
  /** The error of the process's wall clock. */
  clockAheadMs = 0
  /** What the operating system would do if the process died. */
  readonly onKill = new Set<() => void>()
  isKilled = false
  /** The events that have waited since `pause`. */
  #deferred: (() => void)[] | undefined
  readonly #bornMs: number

  constructor(name: string, environment: Environment) {
    this.name = name
    this.environment = environment
    this.#bornMs = environment.schedule.now
  }

  get monotonicMs(): number {
    return 100 + this.environment.schedule.now - this.#bornMs
  }

  get wallClockMs(): number {
    return Math.floor(this.environment.startMs + this.environment.schedule.now + this.clockAheadMs)
  }

  /** Runs `act` as an event of this process, unless the process is killed first. */
  after(delayMs: number, act: () => void): void {
    this.environment.schedule.after(delayMs, () => {
      if (this.isKilled) return
      if (this.#deferred !== undefined) return void this.#deferred.push(act)
      running = this
      act()
    })
  }

  /** Runs `act` in this process, and passes its outcome to the calling one. A killed process never responds. */
  run<T>(act: () => T | Promise<T>): Promise<T> {
    const caller = running ?? this
    return new Promise((resolve, reject) =>
      this.after(0, () =>
        Promise.resolve()
          .then(act)
          .then(
            (value) => caller.after(0, () => resolve(value)),
            (error: unknown) => caller.after(0, () => reject(error)),
          ),
      ),
    )
  }

  /** Like SIGSTOP. */
  pause(): void {
    this.#deferred ??= []
  }

  resume(): void {
    const deferred = this.#deferred ?? []
    this.#deferred = undefined
    for (const act of deferred) this.after(0, act)
  }

  kill(): void {
    this.isKilled = true
    for (const act of this.onKill) act()
    this.onKill.clear()
  }
}
