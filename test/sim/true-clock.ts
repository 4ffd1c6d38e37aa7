import { Failure } from './failure.ts'

/** Wall-clock time at the start of the simulation. */
export const WALL_CLOCK_MS = 1_700_000_000_000

/**
 * How far a decree's timestamp may exceed the upper bound that `TrueClock` computes. This allows for three sources of
 * error: up to a second of clock skew, half a round trip, and a fast monotonic clock.
 */
const TOLERANCE_MS = 1_700
/**
 * The maximum rate at which decree timestamps may advance while they are ahead of the members' wall clocks. Nominally
 * they advance at half speed, but the node's monotonic clock may itself run fast.
 */
const SLOWED = 0.7

/**
 * Computes the latest valid timestamp for a decree. A timestamp may only be as far ahead as a majority of the members'
 * clocks have been. After those clocks are corrected, timestamps may only advance at the rate `SLOWED`.
 */
export class TrueClock {
  #latestMs = 0
  #hasBegun = false
  #lookedAtMs = 0

  /**
   * Updates the upper bound on decree timestamps. A majority of the clocks are ahead by at least `mostAheadMs`, and no
   * clock is ahead by more than `foremostAheadMs`.
   */
  look(nowMs: number, mostAheadMs: number, foremostAheadMs: number): void {
    // A new cluster takes its time from its first leader, whose clock may be the one that is furthest ahead.
    const aheadMs = this.#hasBegun ? mostAheadMs : foremostAheadMs
    const slowMs = this.#latestMs + (nowMs - this.#lookedAtMs) * SLOWED
    this.#latestMs = Math.max(slowMs, WALL_CLOCK_MS + nowMs + aheadMs)
    this.#lookedAtMs = nowMs
  }

  check(slot: number, timeMs: number, beforeMs: number): void {
    this.#hasBegun = true
    if (timeMs <= Math.max(beforeMs, this.#latestMs + TOLERANCE_MS)) return
    const aheadMs = Math.round(timeMs - this.#latestMs)
    throw new Failure('invariants', `the time of slot ${slot} is ${aheadMs} ms ahead of what most clocks have reached`)
  }
}
