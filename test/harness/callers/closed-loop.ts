/**
 * Runs `callers` loops concurrently. Each loop passes its 0-based index to `call`, and repeats until `call` resolves
 * with false. If `call` throws, the returned promise rejects immediately, but the other loops keep running.
 */
export async function closedLoop(callers: number, call: (caller: number) => Promise<boolean>): Promise<void> {
  await Promise.all(
    Array.from({ length: callers }, async (_, caller) => {
      let shouldContinue = true
      while (shouldContinue) shouldContinue = await call(caller)
    }),
  )
}
