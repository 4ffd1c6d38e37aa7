/**
 * Returns an abort signal that lets the process clean up before it exits. The signal aborts when:
 * - the process is asked to terminate
 * - `msMax` has passed
 * - stdin closes, if `endsWithInput` is set. This is how a process in a network namespace detects that its parent has
 *   exited.
 */
export function stopSignal({
  msMax,
  endsWithInput = false,
}: {
  readonly msMax?: number
  readonly endsWithInput?: boolean
} = {}): AbortSignal {
  const controller = new AbortController()
  const end = () => controller.abort(new Error('stopped'))
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, end)
  if (msMax !== undefined) setTimeout(end, msMax).unref()
  if (endsWithInput) process.stdin.on('end', end).resume().unref()
  return controller.signal
}

/** Returns the result of `work`, or rejects with the signal's reason if the signal fires first. */
export function unlessStopped<T>(stop: AbortSignal, work: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const onStop = () => reject(stop.reason)
    stop.addEventListener('abort', onStop)
    void work.then(resolve, reject).finally(() => stop.removeEventListener('abort', onStop))
  })
}
