import { AsyncLocalStorage } from 'node:async_hooks'

/**
 * Warns once if a `transact` callback uses a collection from `db.collection`, because calls on such a collection bypass
 * the transaction. This is not an error, since some applications bypass the transaction on purpose.
 *
 * Detection relies on `AsyncLocalStorage`. In Node.js versions below 24, that API slows down every promise in the
 * process. Detection is therefore enabled only while a `transact` callback runs, and only if the connection has
 * collections.
 */
export class UntrackedUse {
  readonly #context = new AsyncLocalStorage<{ isRunning: boolean }>()
  #state: 'no collections' | 'watching' | 'warned' = 'no collections'
  #running = 0

  /** Starts looking for calls that bypass a transaction. Called when the connection creates a collection. */
  startWatching(): void {
    if (this.#state === 'no collections') this.#state = 'watching'
  }

  /** Runs a transaction callback. */
  run<T>(work: () => T | Promise<T>): T | Promise<T> {
    return this.#state === 'watching' ? this.#runWatched(work) : work()
  }

  /** Called whenever a collection from `db.collection` is used. Warns if that happens inside a `transact` callback. */
  check(prefix: string): void {
    if (this.#state !== 'watching' || !this.#context.getStore()?.isRunning) return
    this.#state = 'warned'
    const problem = `the collection ${JSON.stringify(prefix)} is used inside transact, but is not part of the transaction`
    process.emitWarning(`${problem}; use tx.collection(…) instead`, 'DecreeWarning')
  }

  async #runWatched<T>(work: () => T | Promise<T>): Promise<T> {
    // A timer started by `work` inherits its async context, even if it fires after `work` has finished. Without
    // `isRunning`, the timer would still appear to be inside the transaction.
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
