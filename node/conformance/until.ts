import { AssertionError } from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'

/** The timeout for each wait. It is much longer than a correct implementation needs, even on a busy machine. */
const WAIT_MS_MAX = 10_000
const POLL_MS = 5

/** Polls until `condition` returns true. On timeout, rejects with an error that includes `message`. */
export async function until(condition: () => boolean, message: string): Promise<void> {
  for (const endMs = performance.now() + WAIT_MS_MAX; !condition(); await pause(POLL_MS)) {
    if (performance.now() > endMs) throw new AssertionError({ message: `after ${WAIT_MS_MAX / 1_000} s, ${message}` })
  }
}

/** Resolves with the result of `work`. On timeout, rejects with an error that includes `message`. */
export async function withTimeout<T>(work: Promise<T>, message: string): Promise<T> {
  let isOver = false
  const over = (): void => {
    isOver = true
  }
  work.then(over, over)
  await until(() => isOver, message)
  return work
}
