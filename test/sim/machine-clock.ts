/** Members remember the time that a peer has reported for 5 s. The extra second allows for network delay. */
const READING_LIFETIME_MS = 6_000

/** The skew of a machine's wall clock. */
export class MachineClock {
  readonly #nowMs: () => number
  /**
   * Called just before the skew changes, so that the simulator can record the old skew. A decree may already carry a
   * timestamp from the old clock, and the checker must allow for it.
   */
  readonly #beforeChange: () => void
  #aheadMs = 0
  /** Earlier skews and their end times. */
  readonly #pastSkews: { readonly aheadMs: number; readonly untilMs: number }[] = []

  constructor(nowMs: () => number, changes: () => void) {
    this.#nowMs = nowMs
    this.#beforeChange = changes
  }

  get aheadMs(): number {
    return this.#aheadMs
  }

  set aheadMs(ms: number) {
    this.#beforeChange()
    this.#pastSkews.push({ aheadMs: this.#aheadMs, untilMs: this.#nowMs() })
    this.#aheadMs = ms
  }

  /**
   * The largest skew during the last `READING_LIFETIME_MS`. Past skews matter because other members may still be using
   * an earlier reading of this clock.
   */
  get recentSkewMsMax(): number {
    const sinceMs = this.#nowMs() - READING_LIFETIME_MS
    const remembered = this.#pastSkews.filter(({ untilMs }) => untilMs >= sinceMs)
    return Math.max(this.#aheadMs, ...remembered.map(({ aheadMs }) => aheadMs))
  }
}
