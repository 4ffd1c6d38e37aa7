import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { appendFileSync, chownSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePort } from '../../proto/testing/addresses.ts'
import { killAndWait, stopOnError } from './commands.ts'
import { waitFor } from './wait.ts'

/** Debian installs each PostgreSQL version in a subdirectory of this path. */
export const VERSIONS = '/usr/lib/postgresql'
/** The name of both the system account that runs PostgreSQL and the database superuser. */
export const USER = 'postgres'

/** A dedicated PostgreSQL server for tests, on a loopback address. It can be killed and restarted with its data. */
export class PostgresServer implements AsyncDisposable {
  readonly port: number
  /** The directory of PostgreSQL's programs. */
  readonly bin: string
  /** Accepts the settings that Decree would reject. */
  readonly #query: string
  readonly #directory: string
  readonly #ids: { readonly uid: number; readonly gid: number } | Record<string, never>
  #process: ChildProcess | null = null

  /** If `primary` is given, the new server is its standby. `bin` is the directory of PostgreSQL's programs. */
  static async start(settings = '', primary?: PostgresServer, bin = newestBin()): Promise<PostgresServer> {
    const server = new PostgresServer(await freePort('127.0.0.1'), settings, primary, bin)
    await stopOnError(server, () => server.start())
    return server
  }

  private constructor(port: number, settings: string, primary: PostgresServer | undefined, bin: string) {
    this.bin = bin
    this.#query = settings.includes('fsync = off') ? '?fsync=off' : ''
    this.port = port
    this.#directory = mkdtempSync(join(tmpdir(), 'decree-postgres-'))
    // PostgreSQL refuses to run as root.
    this.#ids = process.getuid?.() === 0 ? idsOf(USER) : {}
    if ('uid' in this.#ids) chownSync(this.#directory, this.#ids.uid ?? 0, this.#ids.gid ?? 0)
    const run = (program: string, options: readonly string[]) =>
      execFileSync(join(this.bin, program), ['--pgdata', this.data, '--username', USER, '--no-sync', ...options], {
        ...this.#ids,
        cwd: this.#directory,
        stdio: 'pipe',
      })
    if (primary === undefined) {
      run('initdb', ['--auth', 'trust', '--encoding', 'UTF8', '--locale', 'C'])
      const trusted = ['all', 'replication'].map((database) => `host ${database} all 127.0.0.0/8 trust\n`)
      writeFileSync(join(this.data, 'pg_hba.conf'), `host all asker 127.0.0.0/8 scram-sha-256\n${trusted.join('')}`)
    } else {
      const place = ['--host', '127.0.0.1', '--port', String(primary.port)]
      run('pg_basebackup', [...place, '--checkpoint', 'fast', '--write-recovery-conf'])
    }
    appendFileSync(
      join(this.data, 'postgresql.conf'),
      `listen_addresses = '127.0.0.1'\nport = ${port}\nunix_socket_directories = ''\nshared_buffers = 64MB\n${settings}\n`,
    )
  }

  /** The id of the main process, or undefined if it is not running. */
  get pid(): number | undefined {
    return this.#process?.pid
  }

  get data(): string {
    return join(this.#directory, 'data')
  }

  url(database = 'postgres', user = USER): string {
    return this.#libpqUrl(database, user) + this.#query
  }

  #libpqUrl(database = 'postgres', user = USER): string {
    return `postgres://${user}@127.0.0.1:${this.port}/${database}`
  }

  /** Runs statements with `psql`, and returns its output. */
  query(sql: string, database = 'postgres'): string {
    const options = ['--no-psqlrc', '--tuples-only', '--no-align', '--set', 'ON_ERROR_STOP=1']
    return execFileSync(join(this.bin, 'psql'), [this.#libpqUrl(database), ...options], {
      encoding: 'utf8',
      stdio: 'pipe',
      input: sql,
    }).trim()
  }

  /** Returns an SQL dump that `query` can load into another server. */
  dump(...options: string[]): string {
    return this.dumpDatabase('postgres', ...options)
  }

  dumpDatabase(database: string, ...options: string[]): string {
    return execFileSync(join(this.bin, 'pg_dump'), [...options, this.#libpqUrl(database)], {
      encoding: 'utf8',
      stdio: 'pipe',
    })
  }

  /** Enables TLS with the given certificate and key files. */
  enableTls(cert: string, key: string): void {
    for (const [file, name] of [
      [cert, 'server.crt'],
      [key, 'server.key'],
    ] as const) {
      const own = join(this.data, name)
      writeFileSync(own, readFileSync(file), { mode: 0o600 })
      if ('uid' in this.#ids) chownSync(own, this.#ids.uid ?? 0, this.#ids.gid ?? 0)
    }
    this.query('ALTER SYSTEM SET ssl = on')
    this.query('SELECT pg_reload_conf()')
  }

  /** Starts the server with its existing data directory, and resolves when it accepts connections. */
  async start(): Promise<void> {
    await waitFor('PostgreSQL to accept connections', () => {
      // Spawn the server if it is not running. This may take several attempts, because a new server exits immediately
      // if a killed server's child processes are still using the data directory.
      if (this.#process === null || this.#process.exitCode !== null) this.#process = this.#spawn()
      return this.query('SELECT 1') === '1'
    })
  }

  #spawn(): ChildProcess {
    const options = { ...this.#ids, cwd: this.#directory, stdio: 'ignore' } as const
    return spawn(join(this.bin, 'postgres'), ['-D', this.data], options)
  }

  /** Kills the server to simulate a crash. Its child processes exit on their own. */
  async kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    const server = this.#process
    this.#process = null
    await killAndWait(server, signal)
  }

  async stop(): Promise<void> {
    await this.kill('SIGQUIT')
    rmSync(this.#directory, { recursive: true, force: true, maxRetries: 10 })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }
}

function newestBin(): string {
  const [version = ''] = readdirSync(VERSIONS).sort((a, b) => Number(b) - Number(a))
  return join(VERSIONS, version, 'bin')
}

export function idsOf(user: string): { readonly uid: number; readonly gid: number } {
  const id = (flag: string): number => Number(execFileSync('id', [flag, user], { encoding: 'utf8' }))
  return { uid: id('-u'), gid: id('-g') }
}
