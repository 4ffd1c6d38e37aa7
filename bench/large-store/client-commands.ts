import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { text as readAll } from 'node:stream/consumers'
import { memoryOf } from '../../node/runtime/process-memory.ts'
import { CLIENT, killAndWait } from '../../test/support/commands.ts'

const SAMPLE_INTERVAL_MS = 100

/** Runs `decree-client`, passes its progress on to standard error, and samples its memory. */
export class ClientCommands implements AsyncDisposable {
  readonly #running = new Set<ChildProcess>()
  #peakBytes = 0
  readonly #sampling = setInterval(() => {
    for (const { pid = 0 } of this.#running) this.#peakBytes = Math.max(this.#peakBytes, memoryOf(pid)?.ownBytes ?? 0)
  }, SAMPLE_INTERVAL_MS)

  /** `output` rejects unless the command exits with 0, or ends with the signal that it was sent. */
  start(args: readonly string[], script = CLIENT) {
    const child = spawn(process.execPath, [script, ...args], { stdio: ['ignore', 'pipe', 'inherit'] })
    this.#running.add(child)
    const output = Promise.all([once(child, 'exit'), readAll(child.stdout)]).then(([[status, signal], text]) => {
      this.#running.delete(child)
      if (status !== 0 && !(child.killed && status === null))
        throw new Error(`${args.join(' ')} exited with ${status ?? signal}: ${text}`)
      return text
    })
    const stop = (): Promise<string> => {
      child.kill('SIGTERM')
      return output
    }
    return { output, stop }
  }

  /** The most memory that one command has used since the previous call, without mapped files. */
  takePeakBytes(): number {
    const bytes = this.#peakBytes
    this.#peakBytes = 0
    return bytes
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#sampling)
    await Promise.all([...this.#running].map((child) => killAndWait(child)))
  }
}
