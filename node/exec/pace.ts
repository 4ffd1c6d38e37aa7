/**
 * Estimates how long requests wait for their responses. Over each period of 100 ms, it measures the time per response
 * and the peak number of requests in progress. A request's expected wait is the time per response multiplied by the
 * number of requests ahead of it. That number is capped at the measured peak: many requests that share a decree take
 * hardly longer than a single request, so a few slow responses cannot be extrapolated to many.
 *
 * The estimate applies to one ballot. A new leader assumes no wait until its first measurement.
 */
export class Pace {
  /** Milliseconds per response in the last period; 0 before the first measurement. */
  #msEach = 0
  /** Maximum number of requests in progress in the last period. */
  #crowd = 0
  /** Counters for the current measurement period. */
  #ms = 0
  #answered = 0
  #most = 0
  /** Time of the latest response, or of the first request after an idle period. */
  #sinceMs: number

  constructor(nowMs: number) {
    this.#sinceMs = nowMs
  }

  /** Call when a request arrives and no other request is in progress. */
  begin(nowMs: number): void {
    this.#sinceMs = nowMs
  }

  /** Records that `count` requests were answered at `nowMs`, and that `underWay` requests are still in progress. */
  answered(count: number, underWay: number, nowMs: number): void {
    if (count === 0) return
    this.#ms += Math.min(nowMs - this.#sinceMs, STALL_MS_MAX)
    this.#sinceMs = nowMs
    this.#answered += count
    this.#most = Math.max(this.#most, count + underWay)
    if (this.#ms < COUNTED_MS) return
    this.#msEach = this.#ms / this.#answered
    this.#crowd = this.#most
    this.#ms = 0
    this.#answered = 0
    this.#most = 0
  }

  /** Returns the expected time to answer the given number of requests, in ms; 0 if unknown. */
  expectedMs(requests: number): number {
    return Math.min(requests, this.#crowd) * this.#msEach
  }
}

/**
 * Length of a measurement period. A shorter period would be inaccurate, because the times passed to the executor may
 * lag by a tick, and one decree may answer many requests at once.
 */
const COUNTED_MS = 100

/**
 * A gap between two responses counts as at most this many ms in the wait estimate. A stall is usually over by the time
 * it is measured, and one slow response says little about the next.
 */
const STALL_MS_MAX = 500
