// A store for `mistakes.ts`, with a model of the payments in its current history.
import { cpSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { administer, type DeployOptions } from '../../client/admin.ts'
import { type Database, key } from '../../client/index.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { connect, PATIENT } from '../support/patience.ts'
import type { PostgresServer } from '../support/postgres-server.ts'

export interface Payment {
  readonly id: number
  readonly payer: string
  readonly payee: string
  readonly at: number
  /** Absent while the payment is in Decree. Otherwise it identifies the move, because another history can repeat that. */
  readonly move?: number | undefined
}

export interface Version {
  /** The declaration's name. */
  readonly name: string
  /** An earlier name, which now belongs to another key. */
  readonly reused?: string
  readonly order: readonly ('payer' | 'payee')[]
  readonly declaresNote: boolean
}

/** What one history of the store contains, whether it is live or archived. */
export interface World {
  /** Changes when a restore or an empty cluster begins a history that no earlier position belongs to. */
  readonly origin: string
  readonly version: Version
  readonly payments: ReadonlyMap<number, Payment>
}

/** A file of `decree-client backup`, or a snapshot of the store's disk or database. */
export interface Backup {
  readonly kind: 'file' | 'snapshot'
  readonly content: string
  readonly world: World
}

export const FIRST_VERSION: Version = { name: 'payment', order: ['payer', 'payee'], declaresNote: true }

export function declarationOf({ name, order, declaresNote }: Version): string {
  return `key ${name}("payment", ${order[0]}: string, ${order[1]}: string, id: int): {at: int${declaresNote ? ', note: string' : ''}};`
}

/** A node marks its directory with a socket, which cannot be copied. */
const isData = (path: string) => !statSync(path).isSocket()

export class Store implements AsyncDisposable {
  world: World = { origin: '', version: FIRST_VERSION, payments: new Map() }
  readonly address: string
  readonly #cluster: ProcessCluster
  /** The server and the database that have the data, unless the node has a disk. */
  readonly #postgres: PostgresServer | undefined
  readonly #name: string
  #db: Database | undefined
  #files = 0

  static async create(name: string, postgres: PostgresServer | undefined): Promise<Store> {
    const [address = ''] = await freeAddresses(1)
    return new Store(name, address, postgres)
  }

  private constructor(name: string, address: string, postgres: PostgresServer | undefined) {
    this.address = address
    this.#name = name
    this.#postgres = postgres
    const store = postgres && { store: postgres.url(name) }
    this.#cluster = new ProcessCluster([address], () => ({ prefix: [], options: [], ...store }))
  }

  get db(): Database {
    return this.#db!
  }

  get admin() {
    return administer(this.address)
  }

  async restart(change: () => unknown): Promise<void> {
    await this.#db?.close()
    await this.#cluster.killAll()
    await change()
    this.#cluster.start(this.address)
    this.#db = await connect(this.address)
    await this.#db.revision()
  }

  /** Starts the store without data, or from a snapshot. */
  async replace(snapshot?: string): Promise<void> {
    const isFirst = this.#db === undefined
    await this.restart(() => {
      this.#postgres?.query(`DROP DATABASE IF EXISTS ${this.#name} WITH (FORCE); CREATE DATABASE ${this.#name}`)
      if (snapshot) this.#postgres?.query(snapshot, this.#name)
      if (this.#postgres) return
      if (!isFirst) this.#cluster.loseDisk(this.address)
      if (snapshot) cpSync(snapshot, this.#cluster.dataDirectory(this.address), { recursive: true })
    })
    this.world = { ...this.world, origin: `${this.#name} ${++this.#files}`, payments: new Map() }
  }

  async backUp(kind: Backup['kind']): Promise<Backup> {
    const { world } = this
    const path = join(this.#cluster.directory, `backup ${++this.#files}`)
    if (kind === 'file') await this.admin.backup(path, PATIENT)
    else if (this.#postgres) return { kind, world, content: this.#postgres.dumpDatabase(this.#name) }
    else
      await this.restart(() =>
        cpSync(this.#cluster.dataDirectory(this.address), path, { recursive: true, filter: isData }),
      )
    return { kind, world, content: path }
  }

  async restore({ kind, content, world }: Backup): Promise<void> {
    await this.replace(kind === 'snapshot' ? content : undefined)
    if (kind === 'file') await this.admin.restore(content, PATIENT)
    // A disk's snapshot continues the history of a mirror that is older than the snapshot.
    this.world = kind === 'snapshot' && !this.#postgres ? world : { ...world, origin: this.world.origin }
  }

  async deploy(change: Partial<Version>, options: DeployOptions = {}): Promise<void> {
    const version = { ...this.world.version, ...change }
    const other = version.reused ? `key ${version.reused}("journal", id: int): {at: int};` : ''
    const source = `module ledger; ${declarationOf(version)} ${other} export program nothing() {}`
    await this.admin.modules.deploy(source, { ...PATIENT, allowBreaking: true, ...options })
    this.world = { ...this.world, version }
  }

  keyOf(payment: Payment, { order } = this.world.version): string {
    return key('payment', ...order.map((part) => payment[part]), payment.id)
  }

  /** Changes the model. */
  note(payments: readonly Payment[], deleted: readonly Payment[] = []): void {
    const all = new Map([...this.world.payments, ...payments.map((payment) => [payment.id, payment] as const)])
    for (const { id } of deleted) all.delete(id)
    this.world = { ...this.world, payments: all }
  }

  async write(payments: readonly Payment[], deleted: readonly Payment[] = []): Promise<void> {
    const puts = payments.map((payment) => [this.keyOf(payment), { at: payment.at, note: 'private' }])
    const text = 'for p in $puts { put (p[0]) p[1]; } for k in $keys { delete k; }'
    await this.db.run(text, { puts, keys: deleted.map((payment) => this.keyOf(payment)) })
    this.note(payments, deleted)
  }

  async liveIds(): Promise<ReadonlySet<number>> {
    const ids = new Set<number>()
    for await (const entry of this.db.scan('payment/')) ids.add(Number(entry.key.split('/').at(-1)))
    return ids
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#db?.close()
    await this.#cluster.stop()
  }
}
