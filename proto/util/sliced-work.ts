import { TimeBudget, type WorkClock } from './time-budget.ts'
import { setImmediate } from './timers.ts'

/**
 * Performs about `units` of work, but at least one step, and returns the actual cost. The function must be added again
 * to continue. One unit is the cost of reading or writing one byte of a large message.
 */
export type Slice = (units: number) => number

/** Yield to the event loop after this many units, or after this many ms. */
const UNITS_PER_TURN = 512 * 1024
const TURN_MS_MAX = 5

/**
 * Runs work for many clients in round-robin slices. The work per turn of the event loop is bounded, so that neither
 * many clients nor large messages delay other tasks.
 */
export class SlicedWork {
  readonly #unitsAtOnce: number
  readonly #unitsPerTurn: number
  readonly #soon: (run: () => void) => void
  readonly #budget: TimeBudget
  /** First in, first out. */
  readonly #waiting = new Set<Slice>()
  /** Whether a turn is scheduled or in progress. */
  #isDue = false

  /** `soon` runs a function in a later turn of the event loop. */
  constructor(
    unitsAtOnce = UNITS_PER_TURN,
    unitsPerTurn = UNITS_PER_TURN,
    soon: (run: () => void) => void = setImmediate,
    clock?: WorkClock,
  ) {
    this.#unitsAtOnce = unitsAtOnce
    this.#unitsPerTurn = unitsPerTurn
    this.#soon = soon
    this.#budget = new TimeBudget(TURN_MS_MAX, clock)
  }

  add(slice: Slice): void {
    this.#waiting.add(slice)
    if (!this.#isDue) this.#schedule()
  }

  remove(slice: Slice): void {
    this.#waiting.delete(slice)
  }

  /** Runs the slice immediately if this turn has time left. The caller must `add` whatever work remains. */
  tryNow(slice: Slice): void {
    if (this.#budget.isSpent) return
    this.#budget.resume()
    slice(this.#unitsAtOnce)
    this.#budget.charge()
  }

  #schedule(): void {
    this.#isDue = this.#waiting.size > 0
    if (this.#isDue) this.#soon(() => this.#turn())
  }

  #turn(): void {
    let left = this.#unitsPerTurn
    this.#budget.renew()
    // Slices that are added again go to the back of the queue.
    for (const slice of this.#waiting) {
      this.#waiting.delete(slice)
      left -= slice(Math.min(left, this.#unitsAtOnce))
      if (this.#budget.charge() || left <= 0) break
    }
    this.#schedule()
  }
}
