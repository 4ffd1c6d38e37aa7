import type { ServingLog } from '../../../proto/wire/frontend-options.ts'

const REPEAT_MS = 60_000

/** Returns a function that logs why a client was rejected, at most once a minute for each of a fixed set of reasons. */
export function limitLogger(log: ServingLog, message: string): (why: string) => void {
  const loggedAtMs = new Map<string, number>()
  return (why) => {
    const nowMs = performance.now()
    if (nowMs < (loggedAtMs.get(why) ?? Number.NEGATIVE_INFINITY) + REPEAT_MS) return
    loggedAtMs.set(why, nowMs)
    log.warn({ why }, message)
  }
}
