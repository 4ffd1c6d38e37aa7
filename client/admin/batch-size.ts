/** The bounds on the number of keys in a batch. */
export interface BatchBounds {
  /** The first size. A slow batch does not shrink below it, because a busy cluster makes every batch slow. Default 64. */
  readonly keysUsualMin?: number
  /** Default 1,000. */
  readonly keysMax?: number
}

const KEYS_USUAL_MIN = 64
const KEYS_MAX = 1_000
/** A batch may take this many times as long as the fastest one, whose time is mostly a round trip. */
const SLOWDOWN_MAX = 1.5
/** A slower batch may still grow while its own work is less than this share of the mean duration. */
const WORK_SHARE_MAX = 1 / 3
/** The weight of the latest batch in the mean duration. */
const MEAN_WEIGHT = 1 / 16
/** The estimated time per key may rise by this factor with each batch, in case the later entries are larger. */
const ESTIMATE_DRIFT = 1.01
const STEP = 1.1
/** The step after a batch has failed. Batches still grow, in case the later entries are smaller. */
const CAREFUL_STEP = 1.02

/** Sizes the batches of a bulk command so that they fit the limits, and add little to the latency of other clients. */
export class BatchSize {
  readonly #usualMin: number
  readonly #max: number
  #keys: number
  #step = STEP
  #wasBusy = true
  #fastestMs = Number.POSITIVE_INFINITY
  #meanMs = 0
  /** An upper bound on the work for one key, from the recent batch that waited least. */
  #msPerKey = Number.POSITIVE_INFINITY

  constructor({ keysUsualMin = KEYS_USUAL_MIN, keysMax = KEYS_MAX }: BatchBounds = {}) {
    this.#usualMin = keysUsualMin
    this.#max = keysMax
    this.#keys = keysUsualMin
  }

  get keys(): number {
    return Math.floor(this.#keys)
  }

  /** `count` is the number of keys that the batch has handled. */
  succeeded(count: number, tookMs: number, isBusy: boolean): void {
    if (isBusy && !this.#wasBusy) this.#keys = Math.min(this.#keys, this.#usualMin)
    this.#wasBusy = isBusy
    this.#fastestMs = Math.min(this.#fastestMs, tookMs)
    this.#meanMs += MEAN_WEIGHT * (tookMs - this.#meanMs)
    if (count > 0) this.#msPerKey = Math.min(ESTIMATE_DRIFT * this.#msPerKey, tookMs / count)
    // On a loaded cluster, every call waits for queues and checkpoints. Smaller batches would only wait more often.
    const mostlyWaits = this.#keys * this.#msPerKey < WORK_SHARE_MAX * this.#meanMs
    const isSlow = isBusy && !mostlyWaits && tookMs > SLOWDOWN_MAX * this.#fastestMs && this.#keys > this.#usualMin
    this.#keys = isSlow ? this.#keys / this.#step : Math.min(this.#max, this.#keys * this.#step)
  }

  /** Records that a batch succeeded only after it was reduced to `keys`. */
  shrunkTo(keys: number): void {
    this.#keys = keys
    this.#step = CAREFUL_STEP
  }
}
