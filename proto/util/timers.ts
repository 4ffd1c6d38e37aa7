/**
 * Timers for what must go on while a test fakes those of its process: the nodes that run inside it. Their messages take no
 * time, so they come by the real `setImmediate`. What takes time ends by the real clock or by the faked one, whichever is
 * first, so that a test can also let time pass.
 */

const real = { setTimeout, clearTimeout, now: performance.now.bind(performance) }

/** That of the process, even if a test fakes it. */
const immediate = setImmediate

export { immediate as setImmediate }

/** Resolves in a later turn of the event loop, so that other work is done in between. */
export function nextTurn(): Promise<void> {
  return new Promise((resolve) => {
    immediate(resolve)
  })
}

export const nextTick = process.nextTick.bind(process)

/** Calls `run` once after `ms` milliseconds. Returns a function that prevents it. */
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

/** A timer that is set again and again, with a clock. It follows faked time only if that was faked when it was created. */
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
      // To clear a timer that has fired takes time, too.
      if (this.#faked === null) this.#timer = undefined
      this.clear()
      run()
    }
  }

  /** Milliseconds since it was created. */
  nowMs(): number {
    const realMs = real.now()
    const fakedMs = this.#faked === null ? this.#fakedMs : performance.now()
    this.#nowMs += Math.max(realMs - this.#realMs, fakedMs - this.#fakedMs)
    this.#realMs = realMs
    this.#fakedMs = fakedMs
    return this.#nowMs
  }

  /** Calls `run` once after `ms` milliseconds, instead of at the time that was set before. */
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
