import { type Config, majority, type NodeId } from '../core/types.ts'

/**
 * Maximum round-trip time of a clock sample, in ms. Slower ping responses are ignored, because their clock readings are
 * too imprecise.
 */
const ROUND_TRIP_MS_MAX = 500
/** How long a sample of a peer's clock remains valid, in ms. */
const SAMPLE_AGE_MS_MAX = 5_000
/** If this node's clock differs from the majority's by more than this many ms, the majority's time is used. */
const CLOCK_SKEW_MS_MAX = 1_000

interface ClockSample {
  /** The peer's wall clock minus our monotonic clock. This offset stays valid even if our own wall clock jumps. */
  readonly baseMs: number
  /** When the ping response arrived, on this node's monotonic clock. */
  readonly atMs: number
}

/**
 * The clock that a leader uses.
 *
 * We periodically compare the local wall clock with the majority time, which is the latest time that a majority of the
 * members' clocks have reached (roughly the median). If the two are within a second of each other, we set the cluster
 * clock to the local wall clock's time. Otherwise, we set it to the majority time.
 *
 * Between comparisons, the cluster clock advances with the monotonic clock, so a wall clock jump is detected before it
 * can affect a decree.
 */
export class MajorityClock {
  readonly #id: NodeId
  readonly #wallClockMs: () => number
  readonly #samples = new Map<NodeId, ClockSample>()
  /** Add this to monotonic time to get cluster time. Null if too few members have reported their clocks. */
  #baseMs: number | null = null
  #aheadMs = 0
  /** The offset from monotonic time to wall-clock time, as measured by the first call to `readInitial`. */
  #firstMs: number | null = null

  constructor(id: NodeId, wallClockMs: () => number) {
    this.#id = id
    this.#wallClockMs = wallClockMs
  }

  /** Records a peer's clock reading, taken from its ping response. */
  recordSample(from: NodeId, clockMs: number, roundTripMs: number, nowMs: number): void {
    if (roundTripMs > ROUND_TRIP_MS_MAX) return
    this.#samples.set(from, { baseMs: clockMs + roundTripMs / 2 - nowMs, atMs: nowMs })
  }

  /**
   * Recomputes the cluster time by comparing this node's clock with its peers' clocks. Call this about every half
   * second, and after each ping response.
   */
  compareClocks(config: Config, nowMs: number): void {
    const ownMs = this.#wallClockMs() - nowMs
    const others = config.members.flatMap(({ id }) => {
      const sample = this.#samples.get(id)
      return id === this.#id || sample === undefined || nowMs - sample.atMs > SAMPLE_AGE_MS_MAX
        ? []
        : [sample.baseMs - ownMs]
    })
    // Find the highest timestamp that a majority of the clocks have reached, as an offset from this node's clock.
    const most = [0, ...others].sort((a, b) => b - a)[majority(config) - 1]
    if (most === undefined) {
      this.#baseMs = null
      return
    }
    this.#aheadMs = -most
    const correctionMs = Math.abs(most) > CLOCK_SKEW_MS_MAX ? most : 0
    this.#baseMs = ownMs + correctionMs
  }

  /** Returns the cluster time in ms since 1970, or null if too few members have reported their clocks. */
  read(nowMs: number): number | null {
    return this.#baseMs === null ? null : Math.floor(this.#baseMs + nowMs)
  }

  /**
   * Returns the time for a new cluster's first decrees, in ms since 1970.
   *
   * Until other members report their clocks, a jump in our wall clock would go unnoticed. So we read the wall clock
   * only once, and use the monotonic clock to measure the time since that reading.
   */
  readInitial(nowMs: number): number {
    this.#firstMs ??= this.#wallClockMs() - nowMs
    return Math.floor(this.#firstMs + nowMs)
  }

  /** How far this node's clock is ahead of the majority's time, in ms; 0 if the difference is at most a second. */
  get aheadMs(): number {
    return Math.abs(this.#aheadMs) > CLOCK_SKEW_MS_MAX ? Math.round(this.#aheadMs) : 0
  }
}
