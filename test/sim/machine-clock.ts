/**
 * How long a reading of this clock can affect other members. Members remember each reading for 5 s, and we add 1 s for
 * network delay.
 */
const READING_LIFETIME_MS = 6_000

/** The skew of a machine's wall clock. */
export class MachineClock {
  readonly #nowMs: () => number
  /**
   * Called just before the skew changes, so that the timestamp checker can record the old skew. Otherwise the checker
   * could reject a valid decree that was timestamped before the change.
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
