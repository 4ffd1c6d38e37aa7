/** How long a clock reading can affect other members: they use it for 5 s, and it may also be delayed in transit. */
const REMEMBERED_MS = 6_000

/** The skew of a machine's wall clock. */
export class MachineClock {
  readonly #nowMs: () => number
  /** Called before the skew changes, so that the checker sees the old skew. A node may already have read the clock. */
  readonly #changes: () => void
  #aheadMs = 0
  /** Earlier skews and their end times. */
  readonly #before: { readonly aheadMs: number; readonly untilMs: number }[] = []

  constructor(nowMs: () => number, changes: () => void) {
    this.#nowMs = nowMs
    this.#changes = changes
  }

  get aheadMs(): number {
    return this.#aheadMs
  }

  set aheadMs(ms: number) {
    this.#changes()
    this.#before.push({ aheadMs: this.#aheadMs, untilMs: this.#nowMs() })
    this.#aheadMs = ms
  }

  /** The largest recent skew. Other members may still be using a clock reading taken with that skew. */
  get rememberedMs(): number {
    const sinceMs = this.#nowMs() - REMEMBERED_MS
    const remembered = this.#before.filter(({ untilMs }) => untilMs >= sinceMs)
    return Math.max(this.#aheadMs, ...remembered.map(({ aheadMs }) => aheadMs))
  }
}
