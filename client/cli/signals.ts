import { rmSync } from 'node:fs'

/** The signals that terminate a command. */
export const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

/** Removes the file if a signal terminates the process. Returns a function that unregisters the handlers. */
export function removeOnSignal(path: string): () => void {
  const end = (signal: NodeJS.Signals): void => {
    rmSync(path, { force: true })
    release()
    process.kill(process.pid, signal)
  }
  const release = (): void => {
    for (const signal of SIGNALS) process.off(signal, end)
  }
  for (const signal of SIGNALS) process.on(signal, end)
  return release
}

/**
 * Lets `run` finish its work before a signal terminates the process. If `run` fails, its error propagates instead.
 * Further signals are ignored, because wrappers such as npm repeat them, so `run` must limit the time that it takes.
 */
export async function finishOnSignal(run: (stop: AbortSignal) => Promise<void>): Promise<void> {
  const stop = new AbortController()
  const abort = (signal: NodeJS.Signals): void => stop.abort(signal)
  for (const signal of SIGNALS) process.on(signal, abort)
  try {
    await run(stop.signal)
  } finally {
    for (const signal of SIGNALS) process.off(signal, abort)
  }
  if (stop.signal.aborted) process.kill(process.pid, stop.signal.reason)
}
