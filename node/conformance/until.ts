import { AssertionError } from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'

/** The timeout for each wait. It is much longer than a correct implementation needs, even on a busy machine. */
const WAIT_MS_MAX = 10_000
const POLL_MS = 5

/** Polls until `isSo` returns true, and rejects on timeout. `otherwise` is the error message. */
export async function until(isSo: () => boolean, otherwise: string): Promise<void> {
  for (const endMs = performance.now() + WAIT_MS_MAX; !isSo(); await pause(POLL_MS)) {
    if (performance.now() > endMs) throw new AssertionError({ message: `after ${WAIT_MS_MAX / 1_000} s, ${otherwise}` })
  }
}

/** Resolves with the result of `work`, or rejects on timeout. `otherwise` is the error message. */
export async function inTime<T>(work: Promise<T>, otherwise: string): Promise<T> {
  let isOver = false
  const over = (): void => {
    isOver = true
  }
  work.then(over, over)
  await until(() => isOver, otherwise)
  return work
}
