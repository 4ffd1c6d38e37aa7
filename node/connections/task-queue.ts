/** The time budget per event loop turn for starting deferrable tasks, in ms. */
const TURN_MS = 10

/**
 * Runs tasks in order. Tasks start immediately until the current event loop turn has spent a few milliseconds on them.
 * The rest wait for later turns, so that timers and other messages are handled in between.
 */
export class TaskQueue {
  readonly #waiting: (() => void)[] = []
  /** When the first task of the current event loop turn started, or null if none has started yet. */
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
    // Most of a task's work runs in promise callbacks, so let those finish before starting the next task. A `nextTick`
    // callback that is scheduled from a microtask runs after all pending microtasks.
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
