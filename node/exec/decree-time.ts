/** When decree time is ahead of the members' clocks, it runs at this fraction of normal speed. */
const SLOWDOWN_FACTOR = 0.5
/**
 * Decree time is reported as ahead only if it leads the members' clocks by more than this many ms. Normal clock skew is
 * smaller.
 */
const AHEAD_MS_MIN = 1_000

/**
 * Decree time is the time that `now()` returns to programs. It never goes backwards. If a faulty clock has pushed
 * decree time ahead of the members' clocks, it runs at half speed until they catch up. It is slowed rather than stopped
 * so that expiry keeps working in the meantime.
 */
export class DecreeTime {
  /** The latest timestamp that `next` has returned or that this node has seen in a decree. */
  #lastMs = 0
  /** The monotonic time that corresponds to `#lastMs`. */
  #sinceMs = 0

  /**
   * Records the timestamp of a decree. Every node calls this, since any node may become the next leader. `nowMs` is the
   * monotonic time.
   */
  observe(timeMs: number, nowMs: number): void {
    if (timeMs <= this.#lastMs) return
    this.#lastMs = timeMs
    this.#sinceMs = nowMs
  }

  /**
   * Returns the current decree time, which is never earlier than `lastMs`. `clockMs` is the time according to the
   * members' clocks, or null if this node does not know it yet.
   */
  next(lastMs: number, clockMs: number | null, nowMs: number): number {
    this.observe(lastMs, nowMs)
    if (clockMs !== null && clockMs >= this.#lastMs) {
      this.observe(clockMs, nowMs)
      return clockMs
    }
    const stepMs = this.#stepMs(nowMs)
    this.#lastMs += stepMs
    this.#sinceMs += stepMs / SLOWDOWN_FACTOR
    return this.#lastMs
  }

  /**
   * Returns how far decree time is ahead of the members' clocks, in ms. Returns 0 if the difference is at most a second
   * or `clockMs` is null.
   */
  aheadMs(clockMs: number | null, nowMs: number): number {
    const aheadMs = clockMs === null ? 0 : this.#lastMs + this.#stepMs(nowMs) - clockMs
    return aheadMs > AHEAD_MS_MIN ? Math.round(aheadMs) : 0
  }

  /** How far decree time has advanced since `#sinceMs` when running at half speed. */
  #stepMs(nowMs: number): number {
    return Math.floor(Math.max(0, nowMs - this.#sinceMs) * SLOWDOWN_FACTOR)
  }
}
