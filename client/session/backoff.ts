import { LIMITS } from '../limits.ts'
import type { SessionCall } from './call.ts'

/**
 * Schedules retries using capped exponential backoff with jitter. While the leader is unknown, delays stay short and
 * calls are retried one at a time.
 *
 * If a server specifies a retry delay, the call waits for that delay plus up to 50% jitter, even if the leader becomes
 * known sooner.
 */
export class Backoff {
  readonly #wake: (call: SessionCall) => boolean
  readonly #isSearching: () => boolean
  readonly #waiting = new Set<SessionCall>()
  #failuresInARow = 0
  #timer: NodeJS.Timeout | undefined

  /**
   * @param wake Resends a call. Returns false if nothing was sent.
   * @param isSearching Returns true while the leader is unknown.
   */
  constructor(wake: (call: SessionCall) => boolean, isSearching: () => boolean) {
    this.#wake = wake
    this.#isSearching = isSearching
  }

  has(call: SessionCall): boolean {
    return this.#waiting.has(call) || call.pause !== undefined
  }

  add(call: SessionCall): void {
    this.#waiting.add(call)
    this.#start()
  }

  /**
   * Schedules a retry after a server has requested a delay of `ms`. Calls `wake` after that delay plus up to 50%
   * jitter, but never waits longer than `msMax`.
   */
  addWithDelay(call: SessionCall, ms: number, msMax: number, wake: () => void): void {
    this.remove(call)
    const restMs = Math.min(ms * (1 + Math.random() / 2), msMax, RETRY_AFTER_MS_MAX)
    call.pause = setTimeout(() => {
      call.pause = undefined
      wake()
    }, Math.ceil(restMs))
  }

  /** Removes a call that has settled. */
  remove(call: SessionCall): void {
    this.#waiting.delete(call)
    clearTimeout(call.pause)
    call.pause = undefined
  }

  /** Resets the backoff once a request has reached the leader. */
  succeeded(): void {
    this.#failuresInARow = 0
  }

  /**
   * Resends all waiting calls, except those for which a server specified a retry delay. Called when the leader is
   * found.
   */
  wakeAll(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    const calls = [...this.#waiting]
    this.#waiting.clear()
    for (const call of calls) this.#wake(call)
  }

  /** Stops the retry timer. Called once all calls have settled and no more will be added. */
  close(): void {
    clearTimeout(this.#timer)
  }

  #start(): void {
    if (this.#timer !== undefined) return
    const lastMs = this.#isSearching() ? LIMITS.searchLastMs : LIMITS.retryLastMs
    const boundMs = Math.min(LIMITS.retryFirstMs * 2 ** Math.min(this.#failuresInARow++, 10), lastMs)
    this.#timer = setTimeout(() => this.#fire(), boundMs * (0.5 + Math.random() / 2))
  }

  #fire(): void {
    this.#timer = undefined
    if (!this.#isSearching()) return this.wakeAll()
    for (const call of this.#waiting) {
      this.#waiting.delete(call)
      if (this.#wake(call)) break
    }
    if (this.#waiting.size > 0) this.#start()
  }
}

/** The longest retry delay that a server can request. The cap also prevents the delay from overflowing `setTimeout`. */
const RETRY_AFTER_MS_MAX = 60_000
