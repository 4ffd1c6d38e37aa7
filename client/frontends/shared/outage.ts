import { DecreeError } from '../../errors.ts'

/** A leaderless period shorter than this counts as an ordinary failover rather than an outage. */
const FAILOVER_MS = 3_000
/** How often the node is polled for a new leader, in ms. */
const POLL_INTERVAL_MS = 250
/** The retry delay suggested to clients during an outage, in ms. */
const RETRY_MS = 1_000

/**
 * Tracks outages: periods when too few nodes are running to elect a leader. During an outage, requests fail immediately
 * instead of waiting until their deadline.
 */
export class Outage {
  #sinceMs: number | null = null
  #timer: NodeJS.Timeout | undefined

  /**
   * Handles a call that timed out. If there is no leader, records an outage and backdates it to `startMs`, the call's
   * start time from `performance.now()`.
   */
  async onCallTimeout(startMs: number, isLeaderless: () => Promise<boolean>): Promise<void> {
    if (this.#sinceMs !== null || !(await isLeaderless())) return
    this.#sinceMs ??= startMs
    this.#schedulePoll(isLeaderless)
  }

  /** Throws `unreachable` if the current outage has lasted longer than both `timeoutMs` and a normal failover. */
  check(timeoutMs: number): void {
    if (this.#sinceMs === null || performance.now() - this.#sinceMs < Math.max(timeoutMs, FAILOVER_MS)) return
    const message = 'there is no leader, because a majority of the nodes is down or cut off; the request had no effect'
    throw new DecreeError('unreachable', message, { retryAfterMs: RETRY_MS })
  }

  close(): void {
    clearTimeout(this.#timer)
  }

  #schedulePoll(isLeaderless: () => Promise<boolean>): void {
    clearTimeout(this.#timer)
    this.#timer = setTimeout(async () => {
      if (await isLeaderless()) this.#schedulePoll(isLeaderless)
      else this.#sinceMs = null
    }, POLL_INTERVAL_MS)
    this.#timer.unref()
  }
}
