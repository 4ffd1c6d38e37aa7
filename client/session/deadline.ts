import { DecreeError } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import type { CallOptions } from './call.ts'
import { onAbort } from './cancellation.ts'

/** Maximum delay of Node's timers: 24.8 days. */
export const TIMER_MS_MAX = 2 ** 31 - 1

/** The deadline of a call that makes several requests. Time spent between requests counts towards the timeout. */
export class Deadline {
  readonly timeoutMs: number
  readonly #signal: AbortSignal | undefined
  readonly #endMs: number

  constructor({ timeoutMs = LIMITS.timeoutMs, signal }: CallOptions = {}) {
    this.timeoutMs = timeoutMs
    this.#signal = signal
    this.#endMs = performance.now() + timeoutMs
  }

  /** Returns request options whose timeout is the remaining time. Throws `timeout` if no time remains. */
  options(): CallOptions {
    const timeoutMs = this.#endMs - performance.now()
    if (timeoutMs <= 0) throw this.#timeout()
    return { timeoutMs, signal: this.#signal }
  }

  /**
   * Whether two deadlines are nearly equal and share an abort signal, so that their calls can be batched in one
   * request.
   */
  isNear(other: Deadline): boolean {
    return this.#signal === other.#signal && Math.abs(this.#endMs - other.#endMs) < LIMITS.lastSendMs
  }

  /**
   * Returns the delay before a retry, using exponential backoff with jitter. `conflicts` is the number of consecutive
   * conflicts. The base delay is the observed response time, `responseMs`.
   */
  backoffMs(conflicts: number, responseMs: number): number {
    return Math.min(responseMs * 2 ** conflicts, LIMITS.conflictLastMs, this.timeoutMs / 4) * Math.random()
  }

  /**
   * Whether enough time would remain for another attempt after a pause of `restMs`. An attempt should not start just
   * before the deadline: it could time out, and the caller would not know whether it took effect.
   */
  hasTime(restMs = 0): boolean {
    return performance.now() + restMs + LIMITS.lastSendMs < this.#endMs
  }

  /**
   * Pauses for `restMs` before a retry, then returns true. If the pause would leave no time for the retry, returns
   * false immediately. Rejects with `cancelled` if the abort signal fires.
   */
  async backOff(restMs: number): Promise<boolean> {
    if (!this.hasTime(restMs)) return false
    let timer: NodeJS.Timeout | undefined
    await this.wait(
      () =>
        new Promise<void>((resolve) => {
          timer = setTimeout(resolve, restMs)
        }),
    ).finally(() => clearTimeout(timer))
    return true
  }

  /**
   * Runs `work` and waits for its result. Gives up with `timeout` at the deadline, or with `cancelled` if the abort
   * signal fires. The work itself keeps running. The optional `late` callback can replace either error.
   */
  wait<T>(work: () => T | Promise<T>, late: (error: DecreeError) => DecreeError = (error) => error): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      if (this.#signal?.aborted) return reject(late(this.#cancelled()))
      const release = this.onEnd((error) => reject(late(error)))
      new Promise<T>((begun) => begun(work())).then(resolve, reject).finally(release)
    })
  }

  /**
   * Calls `end` with a `timeout` error at the deadline, or with a `cancelled` error when the signal fires. Returns a
   * function that unregisters the callback.
   */
  onEnd(end: (error: DecreeError) => void): () => void {
    const leftMs = Math.min(Math.max(0, this.#endMs - performance.now()), TIMER_MS_MAX)
    const release = () => {
      clearTimeout(timer)
      forget?.()
    }
    const finish = (error: DecreeError) => {
      release()
      end(error)
    }
    const timer = setTimeout(() => finish(this.#timeout()), leftMs)
    const forget = this.#signal && onAbort(this.#signal, () => finish(this.#cancelled()))
    return release
  }

  #timeout(): DecreeError {
    return new DecreeError('timeout', `not completed within ${this.timeoutMs} ms; it had no effect`)
  }

  #cancelled(): DecreeError {
    return new DecreeError('cancelled', 'the call was cancelled; it had no effect', { cause: this.#signal?.reason })
  }
}

/** The result of `within` if the work takes too long. */
export const LATE = Symbol('late')

/**
 * Returns a function that waits up to `ms` for `work` and resolves with `LATE` on timeout. The function may be called
 * repeatedly, but not concurrently.
 *
 * Use `repeatedlyWithin` instead of `Promise.race` in a loop, because each race would leak a callback on `work`.
 */
export function repeatedlyWithin<T>(work: Promise<T>): (ms: number) => Promise<T | typeof LATE> {
  let isOver = false
  let wake = (): void => {}
  const over = (): void => {
    isOver = true
    wake()
  }
  work.then(over, over)
  return async (ms) => {
    if (isOver) return work
    let timer: NodeJS.Timeout | undefined
    await new Promise<void>((resolve) => {
      wake = resolve
      timer = setTimeout(resolve, ms)
    })
    clearTimeout(timer)
    return isOver ? work : LATE
  }
}

/**
 * Resolves with the result of `work`, or with `LATE` if it takes more than `ms` milliseconds. The work is not
 * cancelled.
 */
export function within<T>(ms: number, work: Promise<T>): Promise<T | typeof LATE> {
  return repeatedlyWithin(work)(ms)
}
