/**
 * Bounds on the number of batches that run under an exclusive lock after a conflict. The number starts at the minimum
 * and grows with repeated conflicts.
 */
const LOCKED_BATCHES_MIN = 8
const LOCKED_BATCHES_MAX = 512

/**
 * Decides whether a batch should take the exclusive lock on its first attempt. Batches that hold the lock run one at a
 * time, across all servers. A conflict forces a batch to run again, so waiting for the lock is cheaper while conflicts
 * are frequent. Periodically, a batch tries running without the lock again.
 */
export class Contention {
  #span = LOCKED_BATCHES_MIN / 2
  /** How many more batches will take the exclusive lock before one tries to run without it. */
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
