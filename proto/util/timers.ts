/**
 * Timers that keep in-process nodes running while a test uses fake timers.
 *
 * Work that needs no delay, such as delivering a message, always uses the real `setImmediate`. However, a test may want
 * to trigger a timeout by advancing the fake clock. So while timers are faked, each timeout is set on both clocks, and
 * the first to fire wins.
 */

const real = { setTimeout, clearTimeout, now: performance.now.bind(performance) }

/** The real `setImmediate`, even if a test fakes it. */
const immediate = setImmediate

export { immediate as setImmediate }

/** Yields to the event loop, so that other callbacks can run before the returned promise resolves. */
export function nextTurn(): Promise<void> {
  return new Promise((resolve) => {
    immediate(resolve)
  })
}

export const nextTick = process.nextTick.bind(process)

/** Calls `run` once after `ms` milliseconds. Returns a function that cancels the timer. */
export function later(run: () => void, ms: number): () => void {
  const first = () => {
    cancel()
    run()
  }
  const timer = real.setTimeout(first, ms)
  const faked = setTimeout === real.setTimeout ? undefined : setTimeout(first, ms)
  const cancel = () => {
    real.clearTimeout(timer)
    if (faked !== undefined) clearTimeout(faked)
  }
  return cancel
}

/**
 * A reusable timer that also measures elapsed time. In tests, an alarm follows the fake clock only if fake timers were
 * active when the alarm was created.
 */
export class Alarm {
  readonly #run: () => void
  readonly #faked = setTimeout === real.setTimeout ? null : { setTimeout, clearTimeout }
  #timer: NodeJS.Timeout | undefined
  #fakedTimer: NodeJS.Timeout | undefined
  #nowMs = 0
  #realMs = real.now()
  #fakedMs = performance.now()

  constructor(run: () => void) {
    this.#run = () => {
      // Avoid a needless `clearTimeout` call for a timer that has already fired.
      if (this.#faked === null) this.#timer = undefined
      this.clear()
      run()
    }
  }

  /** Milliseconds since the alarm was created. */
  nowMs(): number {
    const realMs = real.now()
    const fakedMs = this.#faked === null ? this.#fakedMs : performance.now()
    this.#nowMs += Math.max(realMs - this.#realMs, fakedMs - this.#fakedMs)
    this.#realMs = realMs
    this.#fakedMs = fakedMs
    return this.#nowMs
  }

  /** Schedules `run` once after `ms` milliseconds, replacing any pending timer. */
  set(ms: number): void {
    this.clear()
    this.#timer = real.setTimeout(this.#run, ms)
    this.#fakedTimer = this.#faked?.setTimeout(this.#run, ms)
  }

  clear(): void {
    if (this.#timer === undefined) return
    real.clearTimeout(this.#timer)
    this.#faked?.clearTimeout(this.#fakedTimer)
    this.#timer = undefined
  }
}
