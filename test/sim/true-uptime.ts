import { Failure } from './failure.ts'

/**
 * After this many ms without a leader, we expect every node to have noticed the outage. The value is generous, because
 * a node may have a slow clock or keep following a dead leader for a while.
 */
const OUTAGE_MS = 3_000
/**
 * We allow the grace period after an outage to end this many ms early. A delayed heartbeat can make a node start the
 * grace period before the outage is really over.
 */
const TOLERANCE_MS = 1_300
/** The highest clock rate of any node. */
const CLOCK_RATE_MAX = 1.25

/**
 * Tracks how long the cluster has actually had a leader, in simulated time. Checks that no key expires right after an
 * outage, before clients have had time to renew it.
 */
export class TrueUptime {
  readonly #renewalMs: number
  #nowMs = 0
  #sinceMs = Number.NEGATIVE_INFINITY
  #ledAtMs: number | null = null
  #lateMs = 0

  /** `renewalMs` is the grace period after an outage, during which no key may expire. See `ExecutorOptions`. */
  constructor(renewalMs: number) {
    this.#renewalMs = renewalMs
  }

  /** Updates the current time. `lateMs` is the extra delay that the network may add to a heartbeat. */
  update(nowMs: number, lateMs: number): void {
    this.#nowMs = nowMs
    this.#lateMs = lateMs
  }

  /** Called when the first slot is chosen, and when a restore finishes. No client has been renewing such a cluster's keys. */
  skipGracePeriod(): void {
    this.#sinceMs = Number.NEGATIVE_INFINITY
  }

  /** Records that the cluster has a leader at this time. */
  recordLeader(nowMs: number): void {
    if (this.#ledAtMs !== null && nowMs - this.#ledAtMs > OUTAGE_MS + this.#lateMs) this.#sinceMs = nowMs
    this.#ledAtMs = nowMs
  }

  /**
   * Whether the cluster is definitely still in the grace period after an outage. No key may expire during that period.
   */
  get isInGracePeriod(): boolean {
    return (this.#nowMs - this.#sinceMs + TOLERANCE_MS) * CLOCK_RATE_MAX < this.#renewalMs
  }

  /**
   * Call this when the decree in `slot` deletes expired keys. Fails the run if the cluster is still in the grace period
   * after an outage.
   */
  check(slot: number): void {
    if (!this.isInGracePeriod) return
    const ms = Math.round(this.#nowMs - this.#sinceMs)
    throw new Failure('invariants', `slot ${slot} deletes expired keys ${ms} ms after an outage`)
  }
}
