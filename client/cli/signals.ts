import { rmSync } from 'node:fs'
import type { ReportOnExit } from '../admin/partial-change.ts'
import type { Streams } from './shared-options.ts'

/** The signals that terminate a command. */
export const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

/** Removes the file if a signal terminates the process. Returns a function that unregisters the handlers. */
export function removeOnSignal(path: string): () => void {
  return beforeSignal(() => rmSync(path, { force: true }))
}

/** Prints how far a command has come if a signal terminates the process. */
export function reportOnSignal({ stderr }: Pick<Streams, 'stderr'>): ReportOnExit {
  return (describe) =>
    beforeSignal(() => {
      const text = describe()
      if (text !== undefined) stderr.write(`${stderr.isTTY ? '\n' : ''}interrupted; ${text}\n`)
    })
}

function beforeSignal(act: () => void): () => void {
  const end = (signal: NodeJS.Signals): void => {
    act()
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
