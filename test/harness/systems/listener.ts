import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { killAndWait } from '../../support/commands.ts'

/** A child process that listens on a local port until it is stopped or its parent exits. */
export interface Listener {
  readonly address: string
  readonly pid: number | undefined
  stop(): Promise<void>
}

/** Starts a script from this directory. The script must print its port, and exit when stdin closes. */
export async function startListener(script: string, ...args: readonly string[]): Promise<Listener> {
  const path = fileURLToPath(new URL(script, import.meta.url))
  const child = spawn(process.execPath, [path, ...args], { stdio: ['pipe', 'pipe', 'inherit'] })
  const [port] = (await once(child.stdout, 'data')) as [Buffer]
  return { address: `127.0.0.1:${String(port).trim()}`, pid: child.pid, stop: () => killAndWait(child) }
}
