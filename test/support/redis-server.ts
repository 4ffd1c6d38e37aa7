import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createClient } from '@redis/client'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { killAndWait } from './commands.ts'
import { waitFor } from './wait.ts'

/** Settings that make Redis suitable as a node's store. */
export const DURABLE = { appendonly: 'yes', appendfsync: 'always', save: '' } as const

/** A `redis-server` process on a free loopback port, with a dedicated directory. */
export class RedisServer {
  readonly host: string
  readonly port: number
  readonly #directory = mkdtempSync(join(tmpdir(), 'decree-redis-'))
  readonly #settings: Readonly<Record<string, string>>
  #process: ChildProcess | null = null

  /** Starts a server with the given redis.conf settings. */
  static async start(settings: Readonly<Record<string, string>> = DURABLE): Promise<RedisServer> {
    const [address = ''] = await freeAddresses(1)
    const server = new RedisServer(address, settings)
    await server.restart()
    return server
  }

  private constructor(address: string, settings: Readonly<Record<string, string>>) {
    const [host = '', port = ''] = address.split(':')
    this.host = host
    this.port = Number(port)
    this.#settings = settings
  }

  get url(): string {
    return `redis://${this.host}:${this.port}`
  }

  /** Starts the process with its existing data. `settings` are merged into the original settings. */
  async restart(settings: Readonly<Record<string, string>> = {}): Promise<void> {
    const place = { bind: this.host, port: `${this.port}`, dir: this.#directory, logfile: 'redis.log' }
    const all = Object.entries({ ...place, ...this.#settings, ...settings })
    const args = all.flatMap(([name, value]) => [`--${name}`, ...(value === '' ? [''] : value.split(' '))])
    const started = spawn('redis-server', args, { stdio: 'ignore' })
    started.on('error', () => undefined)
    if (started.pid === undefined)
      throw new Error('redis-server is not installed (Debian: apt-get install redis-server)')
    this.#process = started
    const ended = once(started, 'exit').then(() => {
      throw new Error(`redis-server exited during startup: ${readFileSync(join(this.#directory, 'redis.log'), 'utf8')}`)
    })
    const password = this.#settings.requirepass
    const answers = waitFor('Redis to answer', async () => {
      const reply = await this.command('PING').catch((error: Error) => error.message)
      return reply === 'PONG' || (password !== undefined && String(reply).startsWith('NOAUTH'))
    })
    await Promise.race([answers, ended])
    ended.catch(() => undefined)
  }

  /** Sends one command over a separate connection. */
  async command(...command: readonly string[]): Promise<unknown> {
    const client = createClient({ url: this.url, RESP: 2, socket: { reconnectStrategy: false } })
    client.on('error', () => undefined)
    await client.connect()
    try {
      return await client.sendCommand(command)
    } finally {
      client.destroy()
    }
  }

  /** The process id, or undefined if the server has not been started. */
  get pid(): number | undefined {
    return this.#process?.pid
  }

  /** Stops the process gracefully. */
  stop(): Promise<void> {
    // Keep `#process` set, so that `remove` can still kill Redis if SIGTERM has no effect. Redis ignores SIGTERM while
    // it writes its initial append-only file.
    return killAndWait(this.#process, 'SIGTERM')
  }

  kill(): Promise<void> {
    return killAndWait(this.#process)
  }

  /** Suspends or resumes the process. */
  freeze(isFrozen: boolean): void {
    this.#process?.kill(isFrozen ? 'SIGSTOP' : 'SIGCONT')
  }

  /** Kills the process and deletes its data. */
  async remove(): Promise<void> {
    await this.kill()
    rmSync(this.#directory, { recursive: true, force: true })
  }
}
