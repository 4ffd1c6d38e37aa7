/** A monotonic clock that measures how long work takes, in ms. The simulator supplies a deterministic one. */
export type WorkClock = () => number

/** The real process clock, even if a test fakes `performance`. */
export const WORK_CLOCK: WorkClock = performance.now.bind(performance)

/**
 * Limits the time spent on one kind of work per event loop turn, so that the node stays responsive to heartbeats and
 * votes. The caller does the work in small steps and calls `charge` after each step. Steps are never interrupted, so
 * the last one may exceed the budget. A fresh budget always allows at least one step.
 */
export class TimeBudget {
  readonly #msMax: number
  readonly #clock: WorkClock
  #spentMs = 0
  #sinceMs = 0
  /** The duration of the step that was charged last. */
  stepMs = 0

  constructor(msMax: number, clock: WorkClock = WORK_CLOCK) {
    this.#msMax = msMax
    this.#clock = clock
  }

  /** Whether the budget is used up. If it is, the remaining work must wait for the next event loop turn. */
  get isSpent(): boolean {
    return this.#spentMs >= this.#msMax
  }

  /** Whether more than twice the budget has been spent. This happens only if a single step takes a long time. */
  get isOverdrawn(): boolean {
    return this.#spentMs > 2 * this.#msMax
  }

  /** Makes the whole budget available again, and starts measuring. */
  renew(): this {
    this.#spentMs = 0
    this.resume()
    return this
  }

  /** Call this when the work continues after a pause, so that the pause is not charged to the budget. */
  resume(): void {
    this.#sinceMs = this.#clock()
  }

  /** Charges the budget for the step that just finished. Returns whether the budget is now spent. */
  charge(): boolean {
    const nowMs = this.#clock()
    this.stepMs = nowMs - this.#sinceMs
    this.#spentMs += this.stepMs
    this.#sinceMs = nowMs
    return this.isSpent
  }

  /**
   * Forgets any time spent beyond the budget. Unlike `renew`, this does not make more time available: a budget that is
   * used up stays used up.
   */
  forgiveOverdraft(): void {
    this.#spentMs = Math.min(this.#spentMs, this.#msMax)
  }
}
