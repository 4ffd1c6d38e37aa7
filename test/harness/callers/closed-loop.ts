/**
 * Runs concurrent callers that each repeat `call` until it resolves with false. `call` receives the caller's 0-based
 * index. If it throws, only that caller stops, but the returned promise rejects immediately.
 */
export async function closedLoop(callers: number, call: (caller: number) => Promise<boolean>): Promise<void> {
  await Promise.all(
    Array.from({ length: callers }, async (_, caller) => {
      let shouldContinue = true
      while (shouldContinue) shouldContinue = await call(caller)
    }),
  )
}
