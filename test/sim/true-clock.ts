import { Failure } from './failure.ts'

/** Wall-clock time at the start of the simulation. */
export const WALL_CLOCK_MS = 1_700_000_000_000

/**
 * The tolerance for checking decree timestamps. It allows for network delay, monotonic clock drift, and up to a second
 * of clock skew.
 */
const TOLERANCE_MS = 1_700
/**
 * When decree timestamps are ahead of the wall clocks, they advance at half speed so that the clocks can catch up. This
 * is the highest rate that we accept: 0.5, plus a margin for clock drift.
 */
const SLOWED_RATE_MAX = 0.7

/**
 * Checks that decree timestamps do not run ahead of the members' median clock.
 *
 * Timestamps never go backward. If the clocks are set back, timestamps advance slowly until the clocks catch up. The
 * check allows for this (see `SLOWED_RATE_MAX`).
 */
export class TrueClock {
  #latestMs = 0
  #hasBegun = false
  #updatedAtMs = 0

  /**
   * Advances the upper bound on decree timestamps. The median clock is `majoritySkewMs` ahead of true time, and no
   * clock is more than `largestSkewMs` ahead.
   */
  update(nowMs: number, majoritySkewMs: number, largestSkewMs: number): void {
    // Until the first decree, allow for the largest skew of any clock. The first timestamp comes from the leader's
    // clock, and any node could be the leader.
    const aheadMs = this.#hasBegun ? majoritySkewMs : largestSkewMs
    const slowMs = this.#latestMs + (nowMs - this.#updatedAtMs) * SLOWED_RATE_MAX
    this.#latestMs = Math.max(slowMs, WALL_CLOCK_MS + nowMs + aheadMs)
    this.#updatedAtMs = nowMs
  }

  check(slot: number, timeMs: number, beforeMs: number): void {
    this.#hasBegun = true
    if (timeMs <= Math.max(beforeMs, this.#latestMs + TOLERANCE_MS)) return
    const aheadMs = Math.round(timeMs - this.#latestMs)
    throw new Failure('invariants', `the time of slot ${slot} is ${aheadMs} ms ahead of what most clocks have reached`)
  }
}
