import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdirSync, openSync, readFileSync, renameSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import { fileURLToPath } from 'node:url'
import { newSecret, START_TOKEN_VARIABLE } from '../../proto/util/secret.ts'
import { credentialsOf } from '../access.ts'

/** How long three new nodes may take to find each other and elect a leader, in milliseconds. */
export const START_MS_MAX = 20_000

/** How long a server may take to stop before it is killed, in milliseconds. */
const STOP_MS_MAX = 5_000

/** How many lines of output to show when a server dies. */
const RECENT_OUTPUT_LINES = 15

/** When a server starts, its log file is rotated if it exceeds this size. Only one old log is kept. */
const LOG_BYTES_MAX = 10 * 1024 * 1024

export interface LocalServer {
  /** `host:port` */
  readonly address: string
  /** The data directory, or null to keep the data in memory. */
  readonly dataDirectory: string | null
  /** `host:port` to serve HTTP on, or null to disable HTTP. */
  readonly http: string | null
}

/**
 * The command that started this process, for use in messages: `npm start` in a source checkout, otherwise
 * `decree-start`.
 */
export const START_COMMAND = process.env.npm_lifecycle_event === 'start' ? 'npm start --' : 'decree-start'

/** Manages server processes on this machine. The servers exit when this process exits, even if it is killed. */
export class LocalServers {
  /** The secret of every server's `admin-token`. */
  readonly #token = newSecret()
  /** An administrator's credentials, which are valid whether or not the cluster has tokens. */
  readonly credentials = credentialsOf({ token: this.#token })
  readonly #running = new Map<string, ChildProcess>()
  readonly #recentOutput = new Map<string, string>()
  /** For each server, the offset in the log file at which the output of the current run begins. */
  readonly #logStartOffsets = new Map<string, number>()
  readonly #onDeath: (server: LocalServer, why: string) => void
  #stopping = false

  /** `onDeath` is called when a server exits unexpectedly, i.e. not because of `stop` or `kill`. */
  constructor(onDeath: (server: LocalServer, why: string) => void) {
    this.#onDeath = onDeath
  }

  start(server: LocalServer, all: readonly LocalServer[]): void {
    const { address, dataDirectory, http } = server
    const program = fileURLToPath(new URL('../../node/main.js', import.meta.url))
    const args = ['--my-ip', address, '--node-ips', ...all.map((each) => each.address), '--exit-with-stdin']
    const data = dataDirectory === null ? ['--memory'] : ['--data-dir', dataDirectory]
    const web = http === null ? [] : ['--http', http]
    const log = dataDirectory === null ? undefined : openLog(dataDirectory)
    const output = log?.descriptor ?? ('pipe' as const)
    // `detached` gives the server its own process group, which shields it from Ctrl-C at the prompt. The server still
    // cannot outlive this process, because `--exit-with-stdin` makes it exit when our pipe closes.
    const child = spawn(process.execPath, [program, ...args, ...data, ...web], {
      detached: true,
      env: { ...process.env, [START_TOKEN_VARIABLE]: this.#token },
      stdio: ['pipe', output, output],
    })
    if (log !== undefined) {
      closeSync(log.descriptor)
      this.#logStartOffsets.set(address, log.bytes)
    }
    const onOutput = (chunk: Buffer) => {
      const words = (this.#recentOutput.get(address) ?? '') + chunk.toString()
      this.#recentOutput.set(address, words.split('\n').slice(-RECENT_OUTPUT_LINES).join('\n'))
    }
    child.stdout?.on('data', onOutput)
    child.stderr?.on('data', onOutput)
    // Ignore errors from writing to a server that has just exited.
    child.stdin?.on('error', () => {})
    child.on('error', (error) => this.#onExit(server, error.message))
    // The `exit` event can fire before the server's final output has been read, so listen for `close` instead.
    child.on('close', (code, signal) =>
      this.#onExit(server, signal === null ? `exit status ${code}` : `signal ${signal}`),
    )
    this.#running.set(address, child)
  }

  isRunning({ address }: LocalServer): boolean {
    return this.#running.has(address)
  }

  /** Kills a server with SIGKILL, and waits until it has exited. */
  async kill({ address }: LocalServer): Promise<void> {
    const child = this.#running.get(address)
    this.#running.delete(address)
    if (child?.kill('SIGKILL')) await once(child, 'close')
  }

  /** The last lines that a server has printed since it was started. */
  recentOutput({ address, dataDirectory }: LocalServer): string {
    if (dataDirectory === null) return (this.#recentOutput.get(address) ?? '').trim()
    try {
      const logged = readFileSync(logFiles(dataDirectory)[0]).subarray(this.#logStartOffsets.get(address) ?? 0)
      return logged.toString().trim().split('\n').slice(-RECENT_OUTPUT_LINES).join('\n')
    } catch {
      return ''
    }
  }

  /** Stops all servers and waits for them to exit. Kills those that take too long. */
  async stop(): Promise<void> {
    this.#stopping = true
    await Promise.all(
      [...this.#running.values()].map(async (child) => {
        const ended = once(child, 'close')
        child.kill('SIGTERM')
        const timer = setTimeout(() => child.kill('SIGKILL'), STOP_MS_MAX)
        await ended
        clearTimeout(timer)
      }),
    )
  }

  #onExit(server: LocalServer, why: string): void {
    if (!this.#running.delete(server.address) || this.#stopping) return
    this.#onDeath(server, why)
  }
}

/** Returns a server's current and rotated log files, which are next to its data directory. */
export function logFiles(dataDirectory: string): readonly [present: string, older: string] {
  return [`${dataDirectory}.log`, `${dataDirectory}.old.log`]
}

/** Opens a server's log in append mode, so that a restart does not erase the reason for the previous exit. */
function openLog(dataDirectory: string): { readonly descriptor: number; readonly bytes: number } {
  const [file, older] = logFiles(dataDirectory)
  mkdirSync(dirname(file), { recursive: true })
  const bytes = statSync(file, { throwIfNoEntry: false })?.size ?? 0
  if (bytes > LOG_BYTES_MAX) renameSync(file, older)
  return { descriptor: openSync(file, 'a'), bytes: bytes > LOG_BYTES_MAX ? 0 : bytes }
}
