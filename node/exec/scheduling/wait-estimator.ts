/**
 * Estimates how long a request will wait for its response: the queue length times the average interval between
 * responses. A costly request counts as several requests, one for each of its quanta.
 *
 * A sudden burst of requests adds little waiting time, because the requests are batched. To avoid overestimating, we
 * cap the queue length at its peak in the measured period.
 *
 * A pause, such as a garbage collection, makes one period look very slow. Like CoDel, we therefore use the lowest of
 * several recent estimates, so that only a persistent delay counts.
 */
export class WaitEstimator {
  /** The latest periods, oldest first: the average interval between responses, and the peak of concurrent requests. */
  readonly #periods = Array.from({ length: PERIODS }, () => ({ msPerResponse: 0, peak: 0 }))
  /** Counters for the current measurement period. */
  #ms = 0
  #responded = 0
  #peak = 0
  /** Time of the latest response, or of the first request after an idle period. */
  #sinceMs: number

  constructor(nowMs: number) {
    this.#sinceMs = nowMs
  }

  /** Call when a request arrives and no other request is in progress. */
  begin(nowMs: number): void {
    this.#sinceMs = nowMs
  }

  /** Records the cost of an executed request. Its response counts as the first quantum. */
  executed(quanta: number): void {
    this.#responded += quanta - 1
  }

  /** Records that `count` requests were answered at `nowMs`, and that `underWay` requests are still in progress. */
  responded(count: number, underWay: number, nowMs: number): void {
    if (count === 0) return
    this.#ms += Math.min(nowMs - this.#sinceMs, STALL_MS_MAX)
    this.#sinceMs = nowMs
    this.#responded += count
    this.#peak = Math.max(this.#peak, count + underWay)
    if (this.#ms < PERIOD_MS) return
    this.#periods.shift()
    this.#periods.push({ msPerResponse: this.#ms / this.#responded, peak: this.#peak })
    this.#ms = 0
    this.#responded = 0
    this.#peak = 0
  }

  /** Returns the expected time to answer the given number of requests, in ms; 0 if unknown. */
  expectedMs(requests: number): number {
    let ms = Number.POSITIVE_INFINITY
    for (const { msPerResponse, peak } of this.#periods) ms = Math.min(ms, Math.min(requests, peak) * msPerResponse)
    return ms
  }
}

/**
 * The length of a measurement period. A shorter period would be inaccurate for two reasons: the executor's timestamps
 * can be one tick out of date, and responses come in bursts because one decree answers many requests.
 */
const PERIOD_MS = 100
/** A delay must last for this many periods. A pause can also slow down the period after its own. */
const PERIODS = 3

/** A past stall says little about future waits, so we cap each measured gap between responses at this value. */
const STALL_MS_MAX = 500
