import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { Client } from 'pg'
import type { Database } from '../../client/index.ts'
import { unpackMirror } from '../released/released.ts'
import { Processes } from '../support/cluster.ts'
import { CLIENT, run, runCommand } from '../support/commands.ts'
import type { PostgresServer } from '../support/postgres-server.ts'
import { waitFor } from '../support/wait.ts'

/** Runs `mirror` commands from a cluster to a PostgreSQL server. Each running command has a name. */
export class Mirrors extends Processes {
  /** The database of the commands that start from now on. */
  url: string
  /** Options for Node.js. */
  nodeOptions: readonly string[] = []
  readonly #postgres: PostgresServer

  constructor(servers: readonly string[], postgres: PostgresServer) {
    super(servers)
    this.#postgres = postgres
    this.url = postgres.url()
  }

  start(name: string, module: string, ...options: string[]): void {
    this.run(name, [process.execPath, ...this.nodeOptions, CLIENT, ...this.#arguments(module), ...options])
  }

  once(module: string, ...options: string[]) {
    return run(CLIENT, [...this.#arguments(module), '--once', ...options])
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

  async catchUp(schema: string, db: Database): Promise<void> {
    await this.shows(`SELECT revision >= ${await db.revision()} FROM ${schema}._status`, 't')
  }
}

export async function connectSql(postgres: Pick<PostgresServer, 'url'>): Promise<Client & AsyncDisposable> {
  const client = new Client(postgres.url())
  await client.connect()
  return Object.assign(client, { [Symbol.asyncDispose]: () => client.end() })
}

/** Runs `mirror --once` of release 0.8.0. */
export function runReleasedMirror(mirrors: Mirrors, module: string) {
  const library = unpackMirror('0.8.0', mkdtempSync(join(mirrors.directory, 'released-')))
  const script = `const [library, module, server, url] = process.argv.slice(1)
    const { mirror, clusterOf } = await import(library)
    const source = { module, access: clusterOf({ serverIp: [server] }), timeoutMs: 60000 }
    await mirror({ source, url, once: true, progress: { show() {}, clear() {} }, log() {} })`
  const given = [library, module, ...mirrors.addresses, mirrors.url]
  return runCommand([process.execPath, '--input-type=module', '--eval', script, ...given])
}
