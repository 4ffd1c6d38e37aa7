import { DecreeError } from '../../errors.ts'

/** A shorter time without a leader is an ordinary failover, in ms. */
const FAILOVER_MS = 3_000
/** Interval at which the node is asked whether somebody leads again, in ms. */
const ASK_MS = 250
/** When clients should try again, in ms. */
const RETRY_MS = 1_000

/**
 * Remembers that nobody leads, because no majority of the nodes runs. Requests are then refused at once, instead of at their
 * deadline.
 */
export class Outage {
  #sinceMs: number | null = null
  #timer: NodeJS.Timeout | undefined

  /**
   * A call that began at `startMs` has got no answer. `isLeaderless` asks the node whether it knows of no leader. All times are those
   * of `performance.now()`.
   */
  async noticed(startMs: number, isLeaderless: () => Promise<boolean>): Promise<void> {
    if (this.#sinceMs !== null || !(await isLeaderless())) return
    this.#sinceMs ??= startMs
    this.#askAgain(isLeaderless)
  }

  /** Throws `unreachable` if nobody has led for as long as the call may wait. So no request fails that would have waited long enough. */
  check(timeoutMs: number): void {
    if (this.#sinceMs === null || performance.now() - this.#sinceMs < Math.max(timeoutMs, FAILOVER_MS)) return
    const message = 'no node leads, because a majority of the nodes is down or cut off; the request had no effect'
    throw new DecreeError('unreachable', message, { retryAfterMs: RETRY_MS })
  }

  close(): void {
    clearTimeout(this.#timer)
  }

  #askAgain(isLeaderless: () => Promise<boolean>): void {
    clearTimeout(this.#timer)
    this.#timer = setTimeout(async () => {
      if (await isLeaderless()) this.#askAgain(isLeaderless)
      else this.#sinceMs = null
    }, ASK_MS)
    this.#timer.unref()
  }
}
