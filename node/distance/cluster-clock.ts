import { type Config, majority, type NodeId } from '../core/types.ts'

/**
 * Responses with a longer round trip, in ms, are ignored, because the estimate of the peer's clock would be too
 * imprecise.
 */
const ROUND_TRIP_MS_MAX = 500
/** How long a peer's response is used, in ms. */
const FRESH_MS = 5_000
/** If this node's clock differs from the majority's by more than this many ms, the majority's time is used. */
const CLOCK_OFF_MS_MAX = 1_000

interface ClockSample {
  /**
   * The peer's clock minus this node's monotonic time, so that it stays valid if this node's clock jumps; null if the
   * peer's software does not send its clock.
   */
  readonly baseMs: number | null
  /** Monotonic time of the response. */
  readonly atMs: number
}

/**
 * The clock that a leader uses. It follows the local clock if that is within a second of the majority's time, and the
 * majority's time otherwise. Between comparisons it advances by monotonic time only, so that a jump of the wall clock
 * is detected before it affects a decree.
 */
export class ClusterClock {
  readonly #id: NodeId
  readonly #wallClockMs: () => number
  readonly #samples = new Map<NodeId, ClockSample>()
  /** Cluster time minus monotonic time, as of the last comparison; null if too few members have responded. */
  #baseMs: number | null = null
  #aheadMs = 0
  /** This node's clock minus monotonic time, from the first call of `begin`. */
  #firstMs: number | null = null
  /** When all clocks were last advanced, in monotonic time. */
  #advancedAtMs = Number.NEGATIVE_INFINITY

  constructor(id: NodeId, wallClockMs: () => number) {
    this.#id = id
    this.#wallClockMs = wallClockMs
  }

  /**
   * Records a peer's response. `clockMs` is the peer's clock when it responded, about `roundTripMs` / 2 ago, or 0 if
   * its version does not send it.
   */
  recordSample(from: NodeId, clockMs: number, roundTripMs: number, nowMs: number): void {
    if (roundTripMs > ROUND_TRIP_MS_MAX || nowMs - roundTripMs <= this.#advancedAtMs) return
    this.#samples.set(from, { baseMs: clockMs === 0 ? null : clockMs + roundTripMs / 2 - nowMs, atMs: nowMs })
  }

  /** Compares the clocks. To be called about every half second, and after each response from a peer. */
  compareClocks(config: Config, nowMs: number): void {
    const ownMs = this.#wallClockMs() - nowMs
    const others = config.members.flatMap(({ id }) => {
      const heard = this.#samples.get(id)
      return id === this.#id || heard === undefined || nowMs - heard.atMs > FRESH_MS
        ? []
        : [heard.baseMs === null ? 0 : heard.baseMs - ownMs]
    })
    // The latest time that a majority of the members has reached, relative to this node's clock.
    const most = [0, ...others].sort((a, b) => b - a)[majority(config) - 1]
    if (most === undefined) {
      this.#baseMs = null
      return
    }
    this.#aheadMs = -most
    const correctionMs = Math.abs(most) > CLOCK_OFF_MS_MAX ? most : 0
    this.#baseMs = ownMs + correctionMs
  }

  /** Milliseconds since 1970; null if too few members have responded. */
  read(nowMs: number): number | null {
    return this.#baseMs === null ? null : Math.floor(this.#baseMs + nowMs)
  }

  /**
   * The time for the first decrees of a new cluster, in ms since 1970, from this node's clock. The clock is read only
   * once, so that a later jump does not get into the decrees before other members have responded.
   */
  begin(nowMs: number): number {
    this.#firstMs ??= this.#wallClockMs() - nowMs
    return Math.floor(this.#firstMs + nowMs)
  }

  /** Records that all nodes' clocks were deliberately advanced by `ms`. */
  advance(ms: number, nowMs: number): void {
    this.#advancedAtMs = nowMs
    for (const [id, { baseMs, atMs }] of this.#samples) {
      this.#samples.set(id, { baseMs: baseMs === null ? null : baseMs + ms, atMs })
    }
    if (this.#baseMs !== null) this.#baseMs += ms
    if (this.#firstMs !== null) this.#firstMs += ms
  }

  /** By how many ms this node's clock is ahead of most members' clocks; 0 while the difference is within a second. */
  get aheadMs(): number {
    return Math.abs(this.#aheadMs) > CLOCK_OFF_MS_MAX ? Math.round(this.#aheadMs) : 0
  }
}
