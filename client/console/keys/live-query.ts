import { signal } from '@preact/signals'

/** The pause before a query is repeated, as a multiple of the query's running time. */
const COOLDOWN_FACTOR = 10
const COOLDOWN_MS_MIN = 500
/**
 * Caps each request's contribution to a query's measured running time, in ms. Slow queries are refreshed less often, so
 * without the cap, one stalled request could delay the next refresh for too long.
 */
const STEP_MS_MAX = 50

/** A running query. It yields a partial result after each request, and finally returns the complete result. */
export type Steps<T> = AsyncGenerator<T, T, undefined>

/** Keeps a query's result up to date while it is on screen. */
export class LiveQuery<T> {
  /**
   * The query's result, or null until the first response. During a refresh, the old result stays visible until the new
   * one is complete.
   */
  readonly result = signal<T | null>(null)
  readonly isComplete = signal(false)
  readonly problem = signal<unknown>(null)
  readonly #start: () => Steps<T>
  #steps: Steps<T> | null = null
  #viewers = 0
  #isStale = true
  #isBusy = false
  #endCooldown = () => {}

  constructor(start: () => Steps<T>) {
    this.#start = start
  }

  /** Keeps the query running until the returned function is called. */
  show(): () => void {
    this.#viewers += 1
    this.#run()
    return () => {
      this.#viewers -= 1
    }
  }

  refresh(): void {
    this.#isStale = true
    this.#run()
  }

  /** Cuts short the pause between runs. Call this when the user is waiting for a refresh. */
  skipCooldown(): void {
    this.#endCooldown()
  }

  async #run(): Promise<void> {
    if (this.#isBusy || this.#viewers === 0) return
    if (this.#steps === null) {
      if (!this.#isStale) return
      this.#isStale = false
      this.#steps = this.#start()
    }
    this.#isBusy = true
    let cooldownMs = COOLDOWN_MS_MIN
    try {
      const workMs = await this.#advance(this.#steps)
      if (this.#steps === null) cooldownMs = Math.max(cooldownMs, COOLDOWN_FACTOR * workMs)
    } catch (problem) {
      this.problem.value = problem
      this.#steps = null
    }
    await new Promise<void>((resolve) => {
      this.#endCooldown = resolve
      setTimeout(resolve, cooldownMs)
    })
    this.#isBusy = false
    this.#run()
  }

  /**
   * Runs the query until it finishes or is no longer displayed. Returns the time spent, counting at most `STEP_MS_MAX`
   * per request.
   */
  async #advance(steps: Steps<T>): Promise<number> {
    let workMs = 0
    while (this.#steps !== null && this.#viewers > 0) {
      const startMs = performance.now()
      const { done, value } = await steps.next()
      workMs += Math.min(performance.now() - startMs, STEP_MS_MAX)
      this.problem.value = null
      if (done || !this.isComplete.peek()) this.result.value = value
      if (!done) continue
      this.isComplete.value = true
      this.#steps = null
    }
    return workMs
  }
}
