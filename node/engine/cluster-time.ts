import type { Distances } from '../distance/index.ts'

/** A period without a leader counts as an outage if it lasts longer than this many ms. Elections are shorter. */
const LEADERLESS_MS_MAX = 1_000
/**
 * The cluster clock may jump forward by this many ms before the jump counts as an outage. Smaller jumps can result from
 * clock corrections or from the permitted clock skew.
 */
const CLOCK_JUMP_MS_MAX = 2_000
/** All nodes detect a clock jump within this many ms. Until then, the uptime that a peer reports cannot be trusted. */
const JUMP_DETECTION_MS = 2_000

/**
 * Tracks the cluster's time and uptime. The time comes from the members' clocks. The uptime is how long the cluster has
 * been available for writes, as far as this node knows. After an outage, the leader suspends key expiry until the
 * cluster has been up long enough for clients to renew their keys.
 *
 * Uptime is measured in ms on the monotonic clock. Every node tracks the uptime, because any node can become the next
 * leader. A node that has just started learns the uptime from its peers.
 */
export class ClusterTime {
  readonly #clock: Distances['clock']
  /** Monotonic time. */
  readonly #nowMs: () => number
  #sinceMs: number
  /** Monotonic time at which the cluster was last known to have a leader. */
  #lastAvailableAtMs = Number.NEGATIVE_INFINITY
  /** Offset of the cluster clock from monotonic time; null if it is not known yet. */
  #clockBaseMs: number | null = null
  #jumpedAtMs = Number.NEGATIVE_INFINITY

  constructor(clock: Distances['clock'], nowMs: () => number) {
    this.#clock = clock
    this.#nowMs = nowMs
    this.#sinceMs = nowMs()
  }

  /**
   * Returns the time according to the members' clocks, in ms since 1970, or null if it is unknown. Set `isNew` if the
   * cluster has no decree yet. This node's own clock then serves as a fallback.
   */
  read(isNew: boolean): number | null {
    const nowMs = this.#nowMs()
    return this.#clock.read(nowMs) ?? (isNew ? this.#clock.readInitial(nowMs) : null)
  }

  /**
   * How far this machine's clock is ahead of the cluster's time, in ms. A difference of up to a second is reported as
   * 0.
   */
  get aheadMs(): number {
    return this.#clock.aheadMs
  }

  /** Call this after deliberately advancing all clocks by `ms`. The skipped time counts as uptime, not as an outage. */
  advance(ms: number): void {
    this.#clock.advance(ms, this.#nowMs())
    this.#sinceMs -= ms
    if (this.#clockBaseMs !== null) this.#clockBaseMs += ms
  }

  /**
   * Call this when the node becomes the leader of a new cluster. It enables key expiry immediately. No grace period is
   * needed, because there are no keys to renew yet.
   */
  onClusterCreated(): void {
    this.#sinceMs = Number.NEGATIVE_INFINITY
    this.#lastAvailableAtMs = this.#nowMs()
  }

  /** Records that the cluster is available. Call this whenever there is evidence that a leader is serving clients. */
  recordAvailable(): void {
    const nowMs = this.#nowMs()
    if (nowMs - this.#lastAvailableAtMs > LEADERLESS_MS_MAX) this.#sinceMs = nowMs
    this.#lastAvailableAtMs = nowMs
  }

  /**
   * Handles a peer's response to a ping that this node sent at `askedAtMs`. `servedMs` is the cluster's uptime
   * according to the peer.
   */
  onPong(servedMs: number, askedAtMs: number): void {
    const nowMs = this.#nowMs()
    // Ignore a late response, because an outage may have occurred while the response was in transit.
    const isLate = nowMs - askedAtMs > LEADERLESS_MS_MAX
    if (servedMs === 0 || isLate || nowMs - this.#lastAvailableAtMs > LEADERLESS_MS_MAX) return
    if (nowMs - this.#jumpedAtMs < JUMP_DETECTION_MS) return
    this.#sinceMs = Math.min(this.#sinceMs, nowMs - servedMs)
  }

  /** How long the cluster has been continuously available for writes, in ms; 0 during an outage. */
  get servedMs(): number {
    const nowMs = this.#nowMs()
    this.#detectClockJump(nowMs)
    return nowMs - this.#lastAvailableAtMs > LEADERLESS_MS_MAX ? 0 : nowMs - this.#sinceMs
  }

  /**
   * Treats a forward jump of the cluster clock as an outage. Such a jump means that the cluster's machines were
   * suspended, because a suspended machine's wall clock advances while its monotonic clock does not.
   */
  #detectClockJump(nowMs: number): void {
    const clockMs = this.#clock.read(nowMs)
    if (clockMs === null) return
    const baseMs = clockMs - nowMs
    if (this.#clockBaseMs !== null && baseMs - this.#clockBaseMs > CLOCK_JUMP_MS_MAX) {
      this.#sinceMs = nowMs
      this.#jumpedAtMs = nowMs
    }
    this.#clockBaseMs = baseMs
  }
}
