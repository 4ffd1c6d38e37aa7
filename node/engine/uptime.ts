import type { Distances } from '../distance/index.ts'

/** A period without a leader counts as an outage if it lasts longer than this many ms. Elections are shorter. */
const LEADERLESS_MS_MAX = 1_000
/**
 * If the cluster clock jumps forward by more than this, we assume that the machines were suspended and count the gap as
 * an outage. Smaller jumps can come from clock corrections or permitted skew.
 */
const CLOCK_JUMP_MS_MAX = 2_000
/**
 * A clock jump resets the cluster's uptime, but peers may take this long to detect the jump. During that time, we
 * ignore the uptime that they report.
 */
const JUMP_DETECTION_MS = 2_000

type ClusterClock = Pick<Distances['clock'], 'read' | 'readInitial' | 'aheadMs'>

/** The clock of nodes that share a process. They need not compare or extrapolate it, so a test can stop it. */
export function sharedClock(wallClockMs: () => number): ClusterClock {
  return { read: wallClockMs, readInitial: wallClockMs, aheadMs: 0 }
}

/**
 * Tracks the cluster's time and uptime. The time comes from the members' clocks. The uptime is how long the cluster has
 * been accepting writes, in ms on the monotonic clock.
 *
 * Clients cannot renew their keys during an outage, so the leader suspends key expiry for a grace period afterwards.
 * The uptime determines when the grace period is over.
 *
 * Any node may become the leader, so every node tracks the uptime. A newly started node learns the uptime from its
 * peers.
 */
export class Uptime {
  readonly #clock: ClusterClock
  /** Monotonic time. */
  readonly #nowMs: () => number
  #sinceMs: number
  /** Monotonic time at which the cluster was last known to have a leader. */
  #lastAvailableAtMs = Number.NEGATIVE_INFINITY
  /** Offset of the cluster clock from monotonic time; null if it is not known yet. */
  #clockBaseMs: number | null = null
  #jumpedAtMs = Number.NEGATIVE_INFINITY

  constructor(clock: ClusterClock, nowMs: () => number) {
    this.#clock = clock
    this.#nowMs = nowMs
    this.#sinceMs = nowMs()
  }

  /**
   * Returns the time according to the members' clocks, in ms since 1970, or null if it is unknown. A cluster with no
   * decrees yet (`isNew`) falls back on this node's own clock.
   */
  read(isNew: boolean): number | null {
    const nowMs = this.#nowMs()
    return this.#clock.read(nowMs) ?? (isNew ? this.#clock.readInitial(nowMs) : null)
  }

  /** This machine's time minus the cluster's time, in ms. Returns 0 if they differ by at most one second. */
  get aheadMs(): number {
    return this.#clock.aheadMs
  }

  /**
   * Fast-forwards an in-process cluster's time by `ms`. The skipped time counts as uptime rather than as an outage. The
   * caller must already have advanced the shared clock.
   */
  advance(ms: number): void {
    // End a current outage now. Otherwise the next tick would end it, and discard the skipped time.
    this.recordAvailable()
    this.#sinceMs -= ms
    if (this.#clockBaseMs !== null) this.#clockBaseMs += ms
  }

  /**
   * Skips the grace period in which clients can renew their keys after an outage. Called on the leader of a new or newly
   * restored cluster, whose keys no client has been renewing. The period would revive the expired keys of a backup.
   */
  skipGracePeriod(): void {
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
    // Ignore a late response, because there may have been an outage since the peer sent it.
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
   * Treats a forward jump of the cluster clock as an outage. Such a jump occurs when the cluster's machines resume
   * after being suspended.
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
