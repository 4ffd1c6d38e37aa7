import { TimeBudget, type WorkClock } from './time-budget.ts'
import { setImmediate } from './timers.ts'

/**
 * Does a slice of some work that costs about `units`, but at least one step, and returns what it cost. To continue, the
 * function must be added again. One unit is the cost of reading or writing a byte of a large message.
 */
export type Slice = (units: number) => number

/** A turn of the event loop ends after this many units, or after this time in ms. */
const UNITS_PER_TURN = 512 * 1024
const TURN_MS_MAX = 5

/**
 * Work for many clients, in slices: one client after the other, and in each turn of the event loop only a bounded amount.
 * So neither many clients nor large messages delay anything else.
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
    // Those that are added again come last.
    for (const slice of this.#waiting) {
      this.#waiting.delete(slice)
      left -= slice(Math.min(left, this.#unitsAtOnce))
      if (this.#budget.charge() || left <= 0) break
    }
    this.#schedule()
  }
}
