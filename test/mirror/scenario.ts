// Runs a mirror through random events, and compares the copy with a model after each transaction.
import { join } from 'node:path'
import type { Client } from 'pg'
import { administer } from '../../client/admin.ts'
import type { Database } from '../../client/index.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { connect, PATIENT } from '../support/patience.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { Random } from '../support/random.ts'
import { Relay } from '../support/relay.ts'
import { leaderOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'
import { LedgerModel } from './ledger-model.ts'
import { connectSql, Mirrors, type Mutation } from './mirrors.ts'

export const EVENTS = [
  'new key',
  'new currency',
  'other fields',
  'migration',
  'mirror killed',
  'second mirror',
  'PostgreSQL killed',
  'PostgreSQL restored',
  'Decree restored',
  'reload',
  'truncation',
] as const

export type Event = (typeof EVENTS)[number]

export interface Scenario {
  readonly seed: number
  readonly events: readonly Event[]
  readonly archives: boolean
  /** With a delay, the cluster has three nodes, of which one follower lags by this long. */
  readonly lagMs?: number
  /** The directory of PostgreSQL's programs. */
  readonly bin?: string
  /** Replaces a piece of the mirror's built code. */
  readonly mutation?: Mutation
}

/** Returns the number of archived records. Throws if a query has seen a state that the store has not had. */
export async function runScenario(scenario: Scenario): Promise<number> {
  await using postgres = await PostgresServer.start('', undefined, scenario.bin)
  await using site = await startSite(scenario.lagMs)
  await using mirrors = new Mirrors(site.addresses, postgres)
  if (scenario.mutation) mirrors.mutate(scenario.mutation)
  await using run = new Run(
    scenario,
    postgres,
    site,
    mirrors,
    await connect(site.addresses),
    await connectSql(postgres),
  )
  try {
    await run.begin()
    for (const event of scenario.events) await run.handle(event)
    return await run.end()
  } catch (cause) {
    const output = mirrors.output('mirror').slice(-2_000)
    throw new Error(`seed ${scenario.seed}, ${run.trace.join(', ')}: ${(cause as Error).message}\n${output}`, { cause })
  }
}

/** A cluster that can be recreated. Its last node is behind a relay if it lags. */
async function startSite(lagMs: number | undefined) {
  const [first = '', second = '', hidden = ''] = await freeAddresses(3)
  const [host = '', port] = hidden.split(':')
  const relay = await Relay.open({ host, port: Number(port) }, 0, 'requests')
  const lagging = `127.0.0.1:${relay.port}`
  const addresses = lagMs === undefined ? [first] : [first, second, lagging]
  const cluster = new ProcessCluster(addresses, (address) => ({
    prefix: [],
    options: ['--rotate', 'off', '--suspect', '3s', ...(address === lagging ? ['--listen', hidden] : [])],
  }))
  const start = async () => {
    relay.switchTo({ host, port: Number(port) })
    for (const address of addresses) cluster.start(address)
    if ((await leaderOf(addresses)) !== first) await administer(addresses).handOff({ to: first, ...PATIENT })
  }
  await start()
  return {
    addresses: addresses.slice(0, 2),
    directory: cluster.directory,
    /** Delays what the other nodes send. A watch that connects later is not delayed, so it sees the lag. */
    lag: () => relay.slowDown(lagMs ?? 0),
    async recreate() {
      await cluster.killAll()
      for (const address of addresses) cluster.loseDisk(address)
      await start()
    },
    [Symbol.asyncDispose]: () => cluster.stop().then(() => relay.close()),
  }
}

type Site = Awaited<ReturnType<typeof startSite>>

class Run {
  readonly trace: Event[] = []
  readonly #options: readonly string[]
  readonly #postgres: PostgresServer
  readonly #site: Site
  readonly #mirrors: Mirrors
  readonly #random: Random
  readonly #model: LedgerModel
  #db: Database
  #sql: Client

  constructor(scenario: Scenario, postgres: PostgresServer, site: Site, mirrors: Mirrors, db: Database, sql: Client) {
    this.#options = scenario.archives ? ['--archive', 'entry', '--by', 'at', '--older-than', '1h'] : []
    this.#postgres = postgres
    this.#site = site
    this.#mirrors = mirrors
    this.#random = new Random(scenario.seed)
    this.#model = new LedgerModel(site.addresses, this.#random.stream('ledger'))
    this.#db = db
    this.#sql = sql
  }

  async begin(): Promise<void> {
    await this.#model.deploy()
    this.#site.lag()
    this.#start()
    await this.#catchUp()
    await this.#archiveMore()
  }

  async handle(event: Event): Promise<void> {
    this.trace.push(event)
    const mirrors = this.#mirrors
    const model = this.#model
    const handlers: Record<Event, () => Promise<unknown>> = {
      'new key': async () => {
        await model.addKey()
        await this.#catchUp()
        // The first record in this currency makes the mirror find the key before the next poll.
        await model.addCurrency()
      },
      'new currency': model.addCurrency,
      'other fields': () => model.changeField().then(() => this.#work()),
      migration: () => model.migrate(this.#db),
      'mirror killed': () => this.#restart(),
      'second mirror': async () => {
        const name = `second ${this.trace.length}`
        this.#start(name)
        await this.#workUntil('the second mirror', () => mirrors.output(name).includes('another mirror is using'))
        await mirrors.kill('mirror')
        await this.#catchUp()
        this.#start()
        await mirrors.kill(name)
      },
      'PostgreSQL killed': async () => {
        await this.#sql.end()
        await this.#postgres.kill('SIGQUIT')
        await model.transact(this.#db)
        await this.#postgres.start()
        this.#sql = await connectSql(this.#postgres)
      },
      'PostgreSQL restored': () => this.#restorePostgres(),
      'Decree restored': () => this.#restoreDecree(),
      reload: () => this.#workDuring(mirrors.once('bank', this.#random.pick(['--reload', '--rebuild'])), 'is current'),
      truncation: () =>
        this.#sql.query(`TRUNCATE bank._${this.#random.pick(['raw', 'typed'])}_entry`).catch(ignoreDeadlock),
    }
    await this.#work()
    await handlers[event]()
    await this.#catchUp()
  }

  async end(): Promise<number> {
    // Until a record needs the latest version, the mirror may not have it, and --verify would report that.
    await this.#model.addCurrency()
    const currency = `"${this.#model.state.version.currencies.at(-1)}"`
    const hasVersion = 'SELECT FROM bank._decree_mirror WHERE strpos(relations, $1) > 0'
    await this.#workUntil('the latest version', async () => (await this.#sql.query(hasVersion, [currency])).rowCount)
    await this.#workDuring(this.#mirrors.once('bank', '--verify'), 'matches the store')
    return this.#archived()
  }

  #start(name = 'mirror'): void {
    this.#mirrors.start(name, 'bank', ...this.#options)
  }

  async #restart(): Promise<void> {
    await this.#mirrors.kill('mirror')
    this.#start()
  }

  async #archived(): Promise<number> {
    return (await this.#sql.query('SELECT coalesce(sum(records), 0)::int AS n FROM bank._archives')).rows[0].n
  }

  async #archiveMore(): Promise<void> {
    const before = await this.#archived()
    if (this.#options.length > 0) await this.#workUntil('a batch', async () => (await this.#archived()) > before)
  }

  /** Runs a few transactions, and checks the copy after each. */
  async #work() {
    for (let left = this.#random.below(3); ; left -= 1) {
      await this.#model.transact(this.#db)
      const status = await this.#model.audit(this.#sql).catch(ignoreDeadlock)
      if (left <= 0 && status !== undefined) return status
    }
  }

  /** Unlike `waitFor` alone, this ends at the first error. */
  async #workUntil(what: string, check: (status: { revision: number; complete: boolean }) => unknown): Promise<void> {
    const attempt = async () => ((await check(await this.#work())) ? 'done' : undefined)
    const outcome = await Promise.race([
      waitFor(what, () => attempt().catch((error: Error) => error)),
      this.#mirrors.died,
    ])
    if (outcome !== 'done') throw outcome
  }

  async #workDuring(command: ReturnType<Mirrors['once']>, expected: string): Promise<void> {
    let output: string | undefined
    void command.then(({ stdout, stderr }) => {
      output = stdout + stderr
    })
    await this.#workUntil('the command', () => output !== undefined)
    if (!output?.includes(expected)) throw new Error(`the command printed: ${output}`)
  }

  /** Waits until the copy is complete, and has a transaction that begins now. */
  async #catchUp(): Promise<void> {
    const current = Number(await this.#db.revision(PATIENT))
    await this.#workUntil('the copy', ({ revision, complete }) => revision > current && complete)
  }

  /** If records were archived since the dump, the mirror must stop, until a newer dump has them. */
  async #restorePostgres(): Promise<void> {
    const dump = () => this.#postgres.dump('--schema', 'bank')
    const load = (sql: string) => this.#postgres.query(`DROP SCHEMA bank CASCADE; ${sql}`)
    await this.#mirrors.kill('mirror')
    const older = dump()
    this.#start()
    await this.#catchUp()
    await this.#archiveMore()
    await this.#archiveMore()
    await this.#mirrors.kill('mirror')
    const newer = dump()
    load(older)
    if (this.#options.length > 0) {
      await this.#workDuring(this.#mirrors.once('bank'), 'the archive of entry lacks')
      load(newer)
    }
    this.#start()
  }

  async #restoreDecree(): Promise<void> {
    const file = join(this.#site.directory, `backup ${this.trace.length}`)
    const { addresses } = this.#site
    const { state } = this.#model
    await administer(addresses).backup(file, PATIENT)
    await this.#mirrors.kill('mirror')
    const running = this.#mirrors.untilExit('bank', ...this.#options)
    await this.#model.addCurrency()
    await this.#catchUp()
    await this.#archiveMore()
    await this.#db.close()
    await this.#site.recreate()
    await administer(addresses).restore(file, PATIENT)
    this.#db = await connect(addresses)
    // A restore skips far more revisions than the archive can have used since.
    const revision = Number(await this.#db.revision(PATIENT)) - 1_000
    this.#model.reach(revision, state)
    this.#site.lag()
    await this.#workDuring(running, 'run the mirror with --reload')
    // The restored module lacks a currency of the rows that the reload sets aside.
    await this.#workDuring(this.#mirrors.once('bank', '--reload', '--yes', '--accept-changes'), 'is current')
    await this.#sql.query(`UPDATE bank._archives SET doubt = NULL WHERE doubt LIKE 'values of currency %'`)
    this.#start()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.#db.close(), this.#sql.end()])
  }
}

/** A statement that locks several tables can meet the mirror's locks in the opposite order. */
function ignoreDeadlock(error: { readonly code?: string }): undefined {
  if (error.code !== '40P01') throw error
}
