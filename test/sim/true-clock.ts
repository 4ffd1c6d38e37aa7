import { Failure } from './failure.ts'

/** Wall-clock time at the start of the simulation. */
export const WALL_CLOCK_MS = 1_700_000_000_000

/**
 * How far a decree's timestamp may exceed the upper bound that `TrueClock` computes. The tolerance covers three sources
 * of error: up to a second of clock skew, the one-way network delay between nodes, and a monotonic clock that runs
 * fast.
 */
const TOLERANCE_MS = 1_700
/**
 * The fastest that decree timestamps may advance, relative to real time, while they are ahead of the members' wall
 * clocks. The intended rate is 0.5, which lets the wall clocks catch up. The rest is a margin for a monotonic clock
 * that runs fast.
 */
const SLOWED_RATE_MAX = 0.7

/**
 * Computes an upper bound on decree timestamps. Normally, the bound is the latest time that a majority of the members'
 * clocks have reached. If the clocks are set back, the bound does not move back with them, but keeps advancing at the
 * reduced rate `SLOWED_RATE_MAX`.
 */
export class TrueClock {
  #latestMs = 0
  #hasBegun = false
  #updatedAtMs = 0

  /**
   * Updates the upper bound on decree timestamps. A majority of the clocks are ahead by at least `majoritySkewMs`, and
   * no clock is ahead by more than `largestSkewMs`.
   */
  update(nowMs: number, majoritySkewMs: number, largestSkewMs: number): void {
    // Until the first decree, allow for the largest skew of any clock. A new cluster takes its time from its first
    // leader, which could be any node.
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
