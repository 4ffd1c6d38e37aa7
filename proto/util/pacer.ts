/** By default, work takes a sixth of the time while clients are active. */
const REST_FACTOR = 5
/** By default, the longest rest. It guarantees progress, and keeps the receiver of a snapshot from trying another node. */
const REST_MS_MAX = 250

/**
 * Paces background work that proceeds in short steps. The work rests after a step only if clients have been active since
 * the previous one, so it runs at full speed on an idle cluster.
 */
export class Pacer {
  readonly #restFactor: number
  readonly #restMsMax: number
  #activity: number | undefined

  /** A rest is `restFactor` times as long as the step before it, up to `restMsMax`. */
  constructor(restFactor = REST_FACTOR, restMsMax = REST_MS_MAX) {
    this.#restFactor = restFactor
    this.#restMsMax = restMsMax
  }

  /** Returns how long to rest after a step. `activity` is any number that changes whenever a client is served. */
  restMs(tookMs: number, activity: number): number {
    const isIdle = activity === (this.#activity ?? activity)
    this.#activity = activity
    return isIdle ? 0 : Math.min(this.#restMsMax, this.#restFactor * tookMs)
  }
}
