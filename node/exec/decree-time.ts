/** Speed of the decrees' time, relative to the clocks, while it is ahead of them. */
const SLOWED = 0.5
/** Threshold for reporting the time as ahead, ms. Correct clocks differ by less. */
const AHEAD_MS_MIN = 1_000

/**
 * The time of decrees, which `now()` returns. It never goes backwards. If a faulty clock has put it ahead of the
 * clocks, it runs at half speed until they catch up. Stopping it instead would keep anything from expiring in the
 * meantime.
 */
export class DecreeTime {
  /** The latest time returned or seen in a decree. */
  #lastMs = 0
  /** The monotonic time that corresponds to `#lastMs`. */
  #sinceMs = 0

  /** Reports the time of a decree. All nodes call it, since any of them may lead next. `nowMs`: the monotonic time. */
  saw(timeMs: number, nowMs: number): void {
    if (timeMs <= this.#lastMs) return
    this.#lastMs = timeMs
    this.#sinceMs = nowMs
  }

  /**
   * Returns the current time, never earlier than `lastMs`. `clockMs` is the time according to the clocks, or null if
   * this node does not know it yet.
   */
  next(lastMs: number, clockMs: number | null, nowMs: number): number {
    this.saw(lastMs, nowMs)
    if (clockMs !== null && clockMs >= this.#lastMs) {
      this.saw(clockMs, nowMs)
      return clockMs
    }
    const stepMs = this.#stepMs(nowMs)
    this.#lastMs += stepMs
    this.#sinceMs += stepMs / SLOWED
    return this.#lastMs
  }

  /** By how many ms the time is ahead of the clocks; 0 while that is at most a second, or if `clockMs` is null. */
  aheadMs(clockMs: number | null, nowMs: number): number {
    const aheadMs = clockMs === null ? 0 : this.#lastMs + this.#stepMs(nowMs) - clockMs
    return aheadMs > AHEAD_MS_MIN ? Math.round(aheadMs) : 0
  }

  /** How far the time has advanced since `#sinceMs`, at the reduced speed. */
  #stepMs(nowMs: number): number {
    return Math.floor(Math.max(0, nowMs - this.#sinceMs) * SLOWED)
  }
}
