/** A slow batch does not shrink below this size, because a busy cluster makes every batch slow. */
const KEYS_USUAL_MIN = 64
/** The same bound for the passes that only list or count keys. */
const READ_KEYS_USUAL_MIN = 256
const KEYS_MAX = 1_000
/** A batch may take this many times as long as the fastest one, whose time is mostly a round trip. */
const SLOWDOWN_MAX = 1.5
const STEP = 1.1
/** The step after a batch has failed. Batches still grow, in case the later entries are smaller. */
const CAREFUL_STEP = 1.02

/** Sizes a migration's batches so that they fit the limits, and delay any other clients by only a few milliseconds. */
export class BatchSize {
  readonly #usualMin: number
  #keys: number
  #step = STEP
  #wasBusy = true
  #fastestMs = Number.POSITIVE_INFINITY

  /** `pass` is the migration's pass. All except `visit` only read. */
  constructor(pass = 'visit') {
    this.#usualMin = pass === 'visit' ? KEYS_USUAL_MIN : READ_KEYS_USUAL_MIN
    this.#keys = this.#usualMin
  }

  get keys(): number {
    return Math.floor(this.#keys)
  }

  succeeded(tookMs: number, isBusy: boolean): void {
    if (isBusy && !this.#wasBusy) this.#keys = Math.min(this.#keys, this.#usualMin)
    this.#wasBusy = isBusy
    this.#fastestMs = Math.min(this.#fastestMs, tookMs)
    const isSlow = isBusy && tookMs > SLOWDOWN_MAX * this.#fastestMs && this.#keys > this.#usualMin
    this.#keys = isSlow ? this.#keys / this.#step : Math.min(KEYS_MAX, this.#keys * this.#step)
  }

  /** Records that a batch succeeded only after it was reduced to `keys`. */
  shrunkTo(keys: number): void {
    this.#keys = keys
    this.#step = CAREFUL_STEP
  }
}
