import { setImmediate as turn } from 'node:timers/promises'
import { vi } from 'vitest'

/** Fakes the clocks and timers. An in-process cluster still delivers messages while time stands still. */
export function fakeTime(): void {
  vi.useFakeTimers({
    toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'performance', 'Date'],
  })
}

/** Advances the clock until the promise settles, and returns its result. */
export async function withClockRunning<T>(promise: Promise<T>): Promise<T> {
  let isSettled = false
  const settle = (): void => {
    isSettled = true
  }
  promise.then(settle, settle)
  await until(() => isSettled)
  return promise
}

/** Advances the fake clock by `ms` in small steps, so that messages are delivered between steps. */
export async function advanceClock(ms: number): Promise<void> {
  const endMs = performance.now() + ms
  await until(() => performance.now() >= endMs)
}

/** Advances the clock until the condition holds. */
export async function until(holds: () => boolean): Promise<void> {
  while (!holds()) {
    await turn()
    await vi.advanceTimersByTimeAsync(1)
  }
}
