import { signal } from '@preact/signals'

/** The pause before a query is repeated, as a multiple of the query's running time. */
const REST_FACTOR = 10
const REST_MS_MIN = 500
/**
 * The most that one step adds to a query's running time. A slower step was mostly waiting, for example during an
 * outage.
 */
const STEP_MS_MAX = 50

/** Yields a partial result after each request, and returns the complete one. */
export type Steps<T> = AsyncGenerator<T, T, undefined>

/** A query that takes many requests. It runs only while it is displayed, and is repeated when its data changes. */
export class LiveQuery<T> {
  /**
   * Null until the first response. During a refresh, the previous complete result is kept until the new result is
   * complete.
   */
  readonly result = signal<T | null>(null)
  readonly isComplete = signal(false)
  readonly problem = signal<unknown>(null)
  readonly #start: () => Steps<T>
  #steps: Steps<T> | null = null
  #viewers = 0
  #isStale = true
  #isBusy = false
  #endRest = () => {}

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

  /** Lets the next refresh start immediately, because the user is waiting for it. */
  skipRest(): void {
    this.#endRest()
  }

  async #run(): Promise<void> {
    if (this.#isBusy || this.#viewers === 0) return
    if (this.#steps === null) {
      if (!this.#isStale) return
      this.#isStale = false
      this.#steps = this.#start()
    }
    this.#isBusy = true
    let restMs = REST_MS_MIN
    try {
      const workMs = await this.#advance(this.#steps)
      if (this.#steps === null) restMs = Math.max(restMs, REST_FACTOR * workMs)
    } catch (problem) {
      this.problem.value = problem
      this.#steps = null
    }
    await new Promise<void>((resolve) => {
      this.#endRest = resolve
      setTimeout(resolve, restMs)
    })
    this.#isBusy = false
    this.#run()
  }

  /** Runs steps until the query finishes or is no longer displayed. Returns their running time in ms. */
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
