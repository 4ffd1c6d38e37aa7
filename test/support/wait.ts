const PAUSE_MS_MIN = 20
const PAUSE_MS_MAX = 200

/**
 * Polls `check` until it returns a value other than undefined or false, and returns that value. Throws an Error after
 * `timeoutMs` (default 60 s). The Error's `cause` is the last error that `check` threw.
 *
 * We poll every 20 ms, or less often if the check is slow. Otherwise an expensive check, such as starting a process,
 * would take CPU time away from the work that we are waiting for.
 */
export async function waitFor<T>(
  what: string,
  check: () => T | undefined | false | Promise<T | undefined | false>,
  timeoutMs = 60_000,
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
