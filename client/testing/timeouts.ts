import { onTestFinished, vi } from 'vitest'
import { LIMITS } from '../limits.ts'
import type { Behaviour } from './fake-server.ts'
import type { Store } from './store.ts'

let skippedMs = 0

/**
 * Makes pending calls time out, by moving `performance.now()` forward by the default timeout. The clock is restored
 * when the test ends.
 *
 * Use this if a request must reach the server before it times out. On a busy machine, a short timeout could expire
 * before the request is sent.
 */
export function expireCalls(): void {
  if (skippedMs === 0) {
    const realNow = performance.now.bind(performance)
    const clock = vi.spyOn(performance, 'now').mockImplementation(() => realNow() + skippedMs)
    onTestFinished(() => {
      clock.mockRestore()
      skippedMs = 0
    })
  }
  skippedMs += LIMITS.timeoutMs
}

/** Returns a request handler that executes every program, but makes writes time out instead of answering them. */
export function timeOutWrites(store: Store): Behaviour {
  return (received) => {
    const response = store.execute(received)
    const { kind } = received.request
    if (kind?.$case === 'program' && kind.value.text.includes('put')) expireCalls()
    else received.reply(response)
  }
}
