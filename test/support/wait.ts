const PAUSE_MS_MIN = 20
const PAUSE_MS_MAX = 200

/**
 * Calls `check` until it returns something other than undefined or false, and returns that. Throws an Error after
 * `timeoutMs` (default 30 s), whose cause is the last error thrown by `check`.
 *
 * Polls every 20 ms, or less often after a slow check. Otherwise, checks that open connections or start processes would
 * take CPU time from the work that they are waiting for.
 */
export async function waitFor<T>(
  what: string,
  check: () => T | undefined | false | Promise<T | undefined | false>,
  timeoutMs = 30_000,
): Promise<T> {
  const deadline = performance.now() + timeoutMs
  let cause: unknown
  for (;;) {
    const beganMs = performance.now()
    try {
      const result = await check()
      if (result !== undefined && result !== false) return result
    } catch (error) {
      cause = error
    }
    if (performance.now() > deadline) throw new Error(`waited ${timeoutMs} ms for ${what}`, { cause })
    const pauseMs = Math.min(PAUSE_MS_MAX, Math.max(PAUSE_MS_MIN, 3 * (performance.now() - beganMs)))
    await new Promise((resolve) => {
      setTimeout(resolve, pauseMs)
    })
  }
}
