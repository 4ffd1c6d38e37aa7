/**
 * After a conflict, the next N batches take the exclusive lock (see `Contention`). N doubles with each further
 * conflict, within these bounds.
 */
const LOCKED_BATCHES_MIN = 8
const LOCKED_BATCHES_MAX = 512

/**
 * Decides whether a batch of transactions should take the exclusive lock up front.
 *
 * Batches on different servers can conflict, and the loser must run again. When that happens often, it is cheaper to
 * run them one at a time under the lock. Every so often, a batch skips the lock to see whether the conflicts have
 * stopped.
 */
export class Contention {
  #span = LOCKED_BATCHES_MIN / 2
  /** The number of upcoming batches that will take the exclusive lock. */
  #left = 0

  get isHigh(): boolean {
    return this.#left > 0
  }

  conflicted(): void {
    this.#span = Math.min(LOCKED_BATCHES_MAX, this.#span * 2)
    this.#left = this.#span
  }

  committed(): void {
    if (this.#left > 0) this.#left -= 1
    else this.#span = Math.max(LOCKED_BATCHES_MIN / 2, this.#span / 2)
  }
}
