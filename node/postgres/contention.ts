/** The number of batches that are serialized after the first conflict, and after repeated conflicts. */
const SPAN_MIN = 8
const SPAN_MAX = 512

/**
 * Decides whether batches are serialized with those of other servers from their first attempt. A conflict forces a
 * batch to run again, so waiting is cheaper while conflicts are frequent. Running without serialization is retried
 * periodically.
 */
export class Contention {
  #span = SPAN_MIN / 2
  /** The number of batches still to be serialized. */
  #left = 0

  get isHigh(): boolean {
    return this.#left > 0
  }

  conflicted(): void {
    this.#span = Math.min(SPAN_MAX, this.#span * 2)
    this.#left = this.#span
  }

  committed(): void {
    if (this.#left > 0) this.#left -= 1
    else this.#span = Math.max(SPAN_MIN / 2, this.#span / 2)
  }
}
