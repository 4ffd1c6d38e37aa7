/** While clients are active, background work rests this many times as long as it works. */
const REST_FACTOR = 5
/** By default, the longest rest. It guarantees progress, and keeps the receiver of a snapshot from trying another node. */
const REST_MS_MAX = 250

/**
 * The rule for all background work: proceed in short steps, and rest after a step only if clients have been active
 * since the previous one. The work therefore runs at full speed on an idle cluster, and takes a sixth of the time on a
 * busy one.
 */
export class Pacer {
  readonly #restMsMax: number
  #activity: number | undefined

  constructor(restMsMax = REST_MS_MAX) {
    this.#restMsMax = restMsMax
  }

  /** Returns how long to rest after a step. `activity` is any number that changes whenever a client is served. */
  restMs(tookMs: number, activity: number): number {
    const isIdle = activity === (this.#activity ?? activity)
    this.#activity = activity
    return isIdle ? 0 : Math.min(this.#restMsMax, REST_FACTOR * tookMs)
  }
}
