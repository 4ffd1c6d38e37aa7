import { addCallerStack } from './caller-stack.ts'
import { DecreeError } from './errors.ts'
import { TIMER_MS_MAX, within } from './session/deadline.ts'

/** Counts the calls in progress, so that a connection can close after the last one. */
export class InProgress {
  #count = 0
  #isClosing = false
  /** Called when the last call in progress finishes. */
  readonly #idleCallbacks: (() => void)[] = []

  /** Runs `call` and counts it as in progress until it settles. On failure, adds the caller's stack to the error. */
  async track<T>(call: () => Promise<T>): Promise<T> {
    if (this.#isClosing) throw new DecreeError('closed', 'the connection is closing')
    this.#count += 1
    try {
      return await call()
    } catch (error) {
      throw await addCallerStack(error)
    } finally {
      this.#count -= 1
      if (this.#count === 0) for (const idle of this.#idleCallbacks.splice(0)) idle()
    }
  }

  /** Rejects new calls, and waits up to `timeoutMs` for those in progress. */
  async end(timeoutMs: number): Promise<void> {
    this.#isClosing = true
    if (this.#count === 0) return
    const idle = new Promise<void>((resolve) => {
      this.#idleCallbacks.push(resolve)
    })
    await within(Math.min(timeoutMs, TIMER_MS_MAX), idle)
  }
}
