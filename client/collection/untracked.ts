import { AsyncLocalStorage } from 'node:async_hooks'

/**
 * Warns once if a `transact` callback uses a database-level collection, whose calls are not part of the transaction. An
 * error would break applications that do so on purpose.
 *
 * Before Node.js 24, an enabled `AsyncLocalStorage` slows down every promise in the process. It is therefore only
 * enabled while such a callback runs, and only for a connection that has collections.
 */
export class UntrackedUse {
  readonly #context = new AsyncLocalStorage<{ isRunning: boolean }>()
  #state: 'no collections' | 'watching' | 'warned' = 'no collections'
  #running = 0

  /** Call this when the connection creates a collection. */
  startWatching(): void {
    if (this.#state === 'no collections') this.#state = 'watching'
  }

  /** Runs a transaction callback. */
  run<T>(work: () => T | Promise<T>): T | Promise<T> {
    return this.#state === 'watching' ? this.#runWatched(work) : work()
  }

  /** Call this whenever a database-level collection is used. */
  check(prefix: string): void {
    if (this.#state !== 'watching' || !this.#context.getStore()?.isRunning) return
    this.#state = 'warned'
    const problem = `the collection ${JSON.stringify(prefix)} is used inside transact, but is not part of the transaction`
    process.emitWarning(`${problem}; use tx.collection(…) instead`, 'DecreeWarning')
  }

  async #runWatched<T>(work: () => T | Promise<T>): Promise<T> {
    // Timers that the function starts inherit its context, and may fire after it has returned.
    const call = { isRunning: true }
    this.#running += 1
    try {
      return await this.#context.run(call, work)
    } finally {
      call.isRunning = false
      this.#running -= 1
      if (this.#running === 0) this.#context.disable()
    }
  }
}
