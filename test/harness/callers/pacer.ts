/** The minimum time between two checks for waiting callers that are due to run, in ms. */
const TICK_MS = 1

/**
 * Limits the callers to a fixed total rate, with calls evenly spaced in time. A late call starts immediately, but its
 * latency is measured from its scheduled time. A server stall therefore adds latency to every call that was due during
 * the stall, as it would in production.
 */
export class Pacer {
  readonly #intervalMs: number
  #nextMs = performance.now()
  #waiting: ((dueMs: number) => void)[] = []
  #timer: NodeJS.Timeout

  constructor(perSecond: number) {
    this.#intervalMs = 1_000 / perSecond
    this.#timer = setTimeout(() => this.#tick(), TICK_MS)
  }

  /** Waits until the next call is due, and returns the time for which that call was scheduled. */
  turn(): Promise<number> {
    return new Promise((resolve) => this.#waiting.push(resolve))
  }

  /** Releases all waiting callers. */
  stop(): void {
    clearTimeout(this.#timer)
    for (const resolve of this.#waiting.splice(0)) resolve(performance.now())
  }

  #tick(): void {
    const nowMs = performance.now()
    let count = 0
    while (count < this.#waiting.length && this.#nextMs <= nowMs) {
      this.#waiting[count++]?.(this.#nextMs)
      this.#nextMs += this.#intervalMs
    }
    this.#waiting.splice(0, count)
    this.#timer = setTimeout(() => this.#tick(), Math.max(TICK_MS, this.#nextMs - nowMs))
  }
}
