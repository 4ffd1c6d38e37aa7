import { PassThrough } from 'node:stream'
import { text } from 'node:stream/consumers'
import { Client } from 'pg'
import { clientCommand } from '../../client/cli/command.ts'
import type { Database } from '../../client/index.ts'
import { Processes } from '../support/cluster.ts'
import { CLIENT, runCommand } from '../support/commands.ts'
import { PATIENCE_MS } from '../support/patience.ts'
import type { PostgresServer } from '../support/postgres-server.ts'
import { waitFor } from '../support/wait.ts'

export type Mutation = readonly [original: string, replacement: string]

/** Runs `mirror` commands from a cluster to a PostgreSQL server. Each running command has a name. */
export class Mirrors extends Processes {
  /** The database of the commands that start from now on. */
  url: string
  #nodeOptions: readonly string[] = []
  readonly #postgres: PostgresServer

  constructor(servers: readonly string[], postgres: PostgresServer) {
    super(servers)
    this.#postgres = postgres
    this.url = postgres.url()
  }

  /** Replaces a piece of the built code in the commands that start from now on. */
  mutate([original, replacement]: Mutation): void {
    const asUrl = (code: string) => `data:text/javascript,${encodeURIComponent(code)}`
    const hooks = `export async function load(url, context, next) {
      const loaded = await next(url, context)
      return loaded.source ? { ...loaded, source: String(loaded.source).replace(...${JSON.stringify([original, replacement])}) } : loaded
    }`
    this.#nodeOptions = [
      '--import',
      asUrl(`import { register } from 'node:module'; register(${JSON.stringify(asUrl(hooks))})`),
    ]
  }

  start(name: string, module: string, ...options: string[]): void {
    this.run(name, [process.execPath, ...this.#nodeOptions, CLIENT, ...this.#arguments(module), ...options])
  }

  once(module: string, ...options: string[]) {
    return this.untilExit(module, '--once', ...options)
  }

  /** Like `once`, but saves the start of a process, unless the code is mutated. */
  async onceHere(module: string, ...options: string[]) {
    if (this.#nodeOptions.length > 0) return this.once(module, ...options)
    const stdin = new PassThrough().end()
    const stdout = new PassThrough()
    const stderr = new PassThrough()
    const output = Promise.all([text(stdout), text(stderr)])
    const status = await clientCommand([...this.#arguments(module), '--once', ...options], { stdin, stdout, stderr })
    for (const stream of [stdout, stderr]) stream.end()
    const [out, error] = await output
    return { status, stdout: out, stderr: error }
  }

  untilExit(module: string, ...options: string[]) {
    const command = [process.execPath, ...this.#nodeOptions, CLIENT, ...this.#arguments(module), ...options]
    return runCommand(command, { msMax: 2 * PATIENCE_MS })
  }

  #arguments(module: string): string[] {
    return ['--server-ip', this.addresses.join(), 'mirror', module, this.url]
  }

  async prints(name: string, text: string): Promise<void> {
    await Promise.race([waitFor(`${name} to print "${text}"`, () => this.output(name).includes(text)), this.died])
  }

  /** Waits until the query returns `expected`, in the format of `psql`. */
  async shows(query: string, expected: string): Promise<void> {
    await Promise.race([
      waitFor(`${query} to return ${expected}`, () => this.#postgres.query(query) === expected),
      this.died,
    ])
  }

  /** Starts a mirror, and kills it when it waits for a lock on `table`. */
  async killAtLock(table: string, module: string, options: readonly string[]): Promise<void> {
    await using blocker = await connectSql(this.#postgres)
    await blocker.query(`BEGIN; LOCK ${table} IN SHARE MODE`)
    this.start('mirror', module, ...options)
    await this.shows('SELECT count(*) FROM pg_locks WHERE NOT granted', '1')
    await this.kill('mirror')
    await blocker.query('COMMIT')
    const locks = `SELECT count(*) FROM pg_locks JOIN pg_database d ON d.oid = database WHERE datname = 'postgres'`
    await this.shows(`${locks} AND locktype = 'advisory'`, '0')
  }

  /** Kills a mirror when a batch has left Decree, but is not in the archive yet. */
  interruptBatch(module: string, view: string, rule: readonly string[]): Promise<void> {
    return this.killAtLock(`${module}._archive_${view}`, module, rule)
  }

  async catchUp(schema: string, db: Database): Promise<void> {
    await this.shows(`SELECT revision >= ${await db.revision()} FROM ${schema}._status`, 't')
  }
}

export async function connectSql(postgres: Pick<PostgresServer, 'url'>): Promise<Client & AsyncDisposable> {
  const client = new Client(postgres.url())
  await client.connect()
  return Object.assign(client, { [Symbol.asyncDispose]: () => client.end() })
}
