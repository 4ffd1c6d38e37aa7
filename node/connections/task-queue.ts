/** The time budget per event loop turn for starting deferrable tasks, in ms. */
const TURN_BUDGET_MS = 10

/**
 * Runs tasks in order, spending only a few milliseconds on them per event loop turn. A task starts immediately if there
 * is time left. Otherwise it waits for a later turn, so that timers and other messages are handled in between.
 */
export class TaskQueue {
  readonly #waiting: (() => void)[] = []
  /** When the first task of the current event loop turn started, or null if none has started yet. */
  #begunAtMs: number | null = null

  run(begin: () => void): void {
    if (this.#begunAtMs === null) {
      this.#begunAtMs = performance.now()
      setImmediate(() => this.#startNextTurn())
    }
    if (this.#waiting.length > 0 || isOverBudget(this.#begunAtMs)) this.#waiting.push(begin)
    else begin()
  }

  #startNextTurn(): void {
    this.#begunAtMs = null
    if (this.#waiting.length === 0) return
    this.#begunAtMs = performance.now()
    setImmediate(() => this.#startNextTurn())
    this.#drain(this.#begunAtMs)
  }

  #drain(begunAtMs: number): void {
    this.#waiting.shift()?.()
    if (this.#waiting.length === 0) return
    // A task does most of its work in promise callbacks, so let those run before we check the time budget. A `nextTick`
    // scheduled from a microtask fires only after all other microtasks have run.
    queueMicrotask(() => {
      process.nextTick(() => {
        if (!isOverBudget(begunAtMs)) this.#drain(begunAtMs)
      })
    })
  }
}

function isOverBudget(begunAtMs: number): boolean {
  return performance.now() - begunAtMs >= TURN_BUDGET_MS
}
