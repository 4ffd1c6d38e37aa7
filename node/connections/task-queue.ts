/** The time budget per event loop turn for starting deferrable tasks, in ms. */
const TURN_MS = 10

/**
 * Runs tasks in order. Tasks start immediately until the current event loop turn has spent a few milliseconds on them.
 * The rest wait for later turns, so that timers and other messages are handled in between.
 */
export class TaskQueue {
  readonly #waiting: (() => void)[] = []
  /** When this turn started its first task; null if it has started none. */
  #begunAtMs: number | null = null

  run(begin: () => void): void {
    if (this.#begunAtMs === null) {
      this.#begunAtMs = performance.now()
      setImmediate(() => this.#next())
    }
    if (this.#waiting.length > 0 || isOver(this.#begunAtMs)) this.#waiting.push(begin)
    else begin()
  }

  #next(): void {
    this.#begunAtMs = null
    if (this.#waiting.length === 0) return
    this.#begunAtMs = performance.now()
    setImmediate(() => this.#next())
    this.#goOn(this.#begunAtMs)
  }

  #goOn(begunAtMs: number): void {
    this.#waiting.shift()?.()
    if (this.#waiting.length === 0) return
    // Run the next task only after the work that this one caused, most of which runs in promise callbacks. A tick
    // requested in a microtask runs after all pending microtasks.
    queueMicrotask(() => {
      process.nextTick(() => {
        if (!isOver(begunAtMs)) this.#goOn(begunAtMs)
      })
    })
  }
}

function isOver(begunAtMs: number): boolean {
  return performance.now() - begunAtMs >= TURN_MS
}
