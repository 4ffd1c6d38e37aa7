import { signal } from '@preact/signals'

/** Before a query is repeated, it rests this many times as long as it took. */
const REST_FACTOR = 10
const REST_MS_MIN = 500
/** A longer step has waited, for example during an outage. Waiting does not count as work. */
const STEP_MS_MAX = 50

/** Yields a partial result after each request, and returns the complete one. */
export type Steps<T> = AsyncGenerator<T, T, undefined>

/** A query of many requests. It advances only while it is shown, and is repeated when its data has changed. */
export class LiveQuery<T> {
  /** Null until the first response. A complete result stays until the next one is complete. */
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

  /** Returns the time that the steps took, in ms. */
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
