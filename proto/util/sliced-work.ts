import { TimeBudget, type WorkClock } from './time-budget.ts'
import { setImmediate } from './timers.ts'

/**
 * A function that performs part of a larger task. It receives an approximate budget in work units, and returns the
 * number of units that it spent. One unit is the cost of reading or writing one byte of a large message.
 *
 * The function must make progress, however small the budget. If work remains, the function must be queued again with
 * `SlicedWork.add`.
 */
export type Slice = (units: number) => number

/** In each event loop turn, work pauses after this many work units or after `TURN_MS_MAX`, whichever comes first. */
const UNITS_PER_TURN = 512 * 1024
const TURN_MS_MAX = 5

/**
 * Runs work for many clients in round-robin slices. The work per event loop turn is limited, so other tasks are not
 * delayed even when there are many clients or large messages.
 */
export class SlicedWork {
  readonly #unitsPerSlice: number
  readonly #unitsPerTurn: number
  readonly #soon: (run: () => void) => void
  readonly #budget: TimeBudget
  /** The slices waiting to run, in FIFO order. */
  readonly #waiting = new Set<Slice>()
  /** Whether processing of the queue is already scheduled or in progress. */
  #isScheduled = false

  /** `soon` runs a function in a later turn of the event loop. */
  constructor(
    unitsAtOnce = UNITS_PER_TURN,
    unitsPerTurn = UNITS_PER_TURN,
    soon: (run: () => void) => void = setImmediate,
    clock?: WorkClock,
  ) {
    this.#unitsPerSlice = unitsAtOnce
    this.#unitsPerTurn = unitsPerTurn
    this.#soon = soon
    this.#budget = new TimeBudget(TURN_MS_MAX, clock)
  }

  add(slice: Slice): void {
    this.#waiting.add(slice)
    if (!this.#isScheduled) this.#schedule()
  }

  remove(slice: Slice): void {
    this.#waiting.delete(slice)
  }

  /**
   * Runs the slice immediately if there is time left in the current turn of the event loop. The caller must call `add`
   * to queue any remaining work.
   */
  tryNow(slice: Slice): void {
    if (this.#budget.isSpent) return
    this.#budget.resume()
    slice(this.#unitsPerSlice)
    this.#budget.charge()
  }

  #schedule(): void {
    this.#isScheduled = this.#waiting.size > 0
    if (this.#isScheduled) this.#soon(() => this.#runTurn())
  }

  #runTurn(): void {
    let left = this.#unitsPerTurn
    this.#budget.renew()
    // Slices that are added again go to the back of the queue.
    for (const slice of this.#waiting) {
      this.#waiting.delete(slice)
      left -= slice(Math.min(left, this.#unitsPerSlice))
      if (this.#budget.charge() || left <= 0) break
    }
    this.#schedule()
  }
}
