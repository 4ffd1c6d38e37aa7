import { Failure } from './failure.ts'

/**
 * Every node must treat a leaderless period longer than this (in ms) as an outage. Nodes may keep following a dead
 * leader for a while, and their clocks may be slow.
 */
const OUTAGE_MS = 3_000
/**
 * A delayed duplicate heartbeat looks like a live leader. Nodes tolerate a gap of this many ms between it and the next
 * leader.
 */
const TOLERANCE_MS = 1_300
/** The highest clock rate of any node. */
const FASTEST = 1.25

/**
 * Tracks how long the cluster has actually had a leader, in simulated time. Checks that clients can renew keys after an
 * outage.
 */
export class TrueUptime {
  readonly #renewalMs: number
  #nowMs = 0
  #sinceMs = Number.NEGATIVE_INFINITY
  #ledAtMs: number | null = null
  #lateMs = 0

  /** See `ExecutorOptions` for the meaning of `renewalMs`. */
  constructor(renewalMs: number) {
    this.#renewalMs = renewalMs
  }

  /** `lateMs` is the maximum delay of a dead leader's heartbeats. */
  look(nowMs: number, lateMs: number): void {
    this.#nowMs = nowMs
    this.#lateMs = lateMs
  }

  /** Called when the first slot is chosen. Until then, clients had nothing to renew. */
  founded(): void {
    this.#sinceMs = Number.NEGATIVE_INFINITY
  }

  /** Records that the cluster has a leader at this time. */
  led(nowMs: number): void {
    if (this.#ledAtMs !== null && nowMs - this.#ledAtMs > OUTAGE_MS + this.#lateMs) this.#sinceMs = nowMs
    this.#ledAtMs = nowMs
  }

  /** Whether clients must still have time to renew their keys. */
  get isRenewing(): boolean {
    return (this.#nowMs - this.#sinceMs + TOLERANCE_MS) * FASTEST < this.#renewalMs
  }

  /** Called for a slot that deletes expired keys. */
  check(slot: number): void {
    if (!this.isRenewing) return
    const ms = Math.round(this.#nowMs - this.#sinceMs)
    throw new Failure('invariants', `slot ${slot} deletes expired keys ${ms} ms after an outage`)
  }
}
