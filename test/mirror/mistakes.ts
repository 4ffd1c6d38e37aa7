// An operator makes random mistakes around an archive, and follows the advice of each message. After each mistake, PostgreSQL
// must still have the records that it had, and the view must be right or say otherwise.
import { expect } from 'vitest'
import { PATIENT } from '../support/patience.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { Random } from '../support/random.ts'
import { Mirrors, type Mutation } from './mirrors.ts'
import { type Backup, declarationOf, type Payment, Store } from './mistakes-store.ts'

export const MISTAKES = [
  'renamed key',
  'reused name',
  'reordered parts',
  'removed field',
  'second module',
  'time in seconds',
  'staging copy',
  'empty cluster',
  'Decree restored',
  'Decree restored and back',
  'prefix restored',
  'PostgreSQL restored',
  'PostgreSQL restored and back',
  'PostgreSQL restored, and a staging copy',
  'PostgreSQL restored, and progress deleted',
  'progress deleted',
  'progress restored',
  'changed rows',
  'changed rows during a batch',
  'deleted rows',
  'deleted rows during a batch',
  'erasure',
  'erasure undone',
] as const

export type Mistake = (typeof MISTAKES)[number]

const OLD_MS = Date.UTC(2020, 0)
/** The payments keep their first view, whatever their declaration is called. */
const VIEW = 'ledger.payment'
const ARCHIVE = 'ledger._archive_payment'
const NAMES = ['ann', 'bob', 'eve']

const isDue = ({ at }: Payment) => at < Date.UTC(2021, 0)
const payerOf = (id: number) => NAMES[id % NAMES.length]!

/** What the model knows about the mirror's schema. A dump saves it too. */
interface Schema {
  /** The `World.origin` that the copy belongs to. */
  readonly origin: string
  /** The moves that the schema has had or has accepted as lost, and those of them that were erased. */
  readonly moves: ReadonlySet<number>
  readonly erased: ReadonlySet<number>
  /** Whether rows were deleted for good, or a loss was accepted. */
  readonly isDamaged: boolean
}

/** The payments that PostgreSQL keeps as their only copy, that it has copied from Decree, and that its view shows. */
interface Stored {
  readonly kept: readonly number[]
  readonly copied: readonly number[]
  readonly viewed: readonly number[]
  readonly hasArchive: boolean
}

interface Dump {
  readonly sql: string
  readonly schema: Schema
}

/** Throws if a check fails. */
export async function runMistakes(seed: number, mistakes: readonly Mistake[], mutation?: Mutation): Promise<void> {
  const random = new Random(seed)
  await using postgres = await PostgresServer.start()
  const storage = random.chance(0.3) ? postgres : undefined
  await using production = await Store.create('production', storage)
  await using staging = await Store.create('staging', storage)
  await using own = new Mirrors([production.address], postgres)
  await using other = new Mirrors([staging.address], postgres)
  if (mutation) for (const mirrors of [own, other]) mirrors.mutate(mutation)
  const operator = new Operator(
    random,
    postgres,
    { store: production, mirrors: own },
    { store: staging, mirrors: other },
  )
  try {
    await operator.begin()
    for (const mistake of mistakes) await operator.make(mistake)
    await operator.end()
  } catch (cause) {
    throw new Error(`seed ${seed}: ${(cause as Error).message}\n${operator.trace.slice(-40).join('\n')}`, { cause })
  }
}

interface Site {
  readonly store: Store
  readonly mirrors: Mirrors
}

class Operator {
  readonly trace: string[] = []
  readonly #random: Random
  readonly #postgres: PostgresServer
  readonly #staging: Site
  readonly #backups: Backup[] = []
  readonly #dumps: Dump[] = []
  /** By payment, all its moves in any history. */
  readonly #moves = new Map<number, number[]>()
  /** The payments that were missing when the operator accepted a loss. */
  readonly #givenUp = new Set<number>()
  #site: Site
  #schema: Schema = { origin: '', moves: new Set(), erased: new Set(), isDamaged: false }
  #lastId = 0
  #lastMove = 0
  /** Whether SQL has migrated archived rows. A payment that a restore brings back then differs from its row. */
  #isMigrated = false
  /** Whether the operator has deleted Decree's key since the last run, and whether any key was ever deleted or replaced. */
  #isProgressDeleted = false
  #wasProgressLost = false

  constructor(random: Random, postgres: PostgresServer, production: Site, staging: Site) {
    this.#random = random
    this.#postgres = postgres
    this.#site = production
    this.#staging = staging
  }

  get #store(): Store {
    return this.#site.store
  }

  get #rule(): string[] {
    return ['--archive', this.#store.world.version.name, '--by', 'at', '--older-than', '1h']
  }

  /** The first dump and backup are from before the first batch. */
  async begin(): Promise<void> {
    await this.#store.replace()
    await this.#store.deploy({})
    await this.#work()
    expect(await this.#run('ledger')).toMatchObject({ status: 0 })
    this.#schema = { ...this.#schema, origin: this.#store.world.origin }
    this.#dump()
    await this.#backUp()
    await this.#sync()
  }

  async make(mistake: Mistake): Promise<void> {
    await this.#work()
    if (this.#random.chance(0.4)) await this.#backUp()
    if (this.#random.chance(0.3)) await this.#interruptBatch()
    else if (this.#random.chance(0.5)) await this.#sync()
    if (this.#random.chance(0.4)) this.#dump()
    if (this.#random.chance(0.3)) await this.#backUp()
    this.trace.push(`## ${mistake}`)
    await this.#handlers[mistake]()
    await this.#sync()
  }

  async end(): Promise<void> {
    const { stdout } = await this.#run('ledger', '--verify')
    expect(stdout).toContain('ledger matches the store')
  }

  readonly #handlers: Record<Mistake, () => Promise<unknown>> = {
    'renamed key': () => this.#store.deploy({ name: `payment${++this.#lastId}` }),
    'reused name': async () => {
      await this.#store.deploy({ name: `payment${++this.#lastId}`, reused: this.#store.world.version.name })
      await this.#store.db.run(`put key("journal", 1) {at: ${OLD_MS}};`)
    },
    'reordered parts': async () => {
      await this.#sync()
      const store = this.#store
      const { version, payments } = store.world
      const change = { order: version.order.toReversed() }
      await expect(store.deploy(change)).rejects.toThrow('--allow-layout-change')
      await store.deploy(change, { allowLayoutChange: true, allowUnreadable: true, noteWarnings: false })
      await this.#expectRefusal()
      const live = [...payments.values()].filter(({ move }) => move === undefined)
      for (const payment of live) await store.db.delete(store.keyOf(payment, version))
      await store.write(live)
    },
    'removed field': () => this.#store.deploy({ declaresNote: !this.#store.world.version.declaresNote }),
    'second module': async () => {
      await this.#sync()
      const { modules } = this.#store.admin
      const key = declarationOf({ ...this.#store.world.version, name: 'payment' })
      const deploy = (more: string) =>
        modules.deploy(`module audit; ${key} ${more} export program nothing() {}`, PATIENT)
      await expect(deploy('index all of payment(at) count();')).rejects.toThrow('--allow-partial-indexes')
      await deploy('')
      await this.#run('audit')
      if (this.#isComplete('audit'))
        expect(this.#rowsIn('audit.payment'), 'the second view').toEqual(this.#expectedRows())
      expect((await this.#run('audit', ...this.#rule.with(1, 'payment'))).stderr).toContain('only one archive')
      await modules.remove('audit', PATIENT)
      this.#postgres.query('DROP SCHEMA audit CASCADE')
    },
    'time in seconds': async () => {
      await this.#sync()
      const payment = this.#newPayment(this.#random.pick([0, Math.floor(Date.now() / 1_000)]))
      await this.#store.write([payment])
      const { stdout } = await this.#run('ledger', ...this.#rule)
      expect((await this.#store.liveIds()).has(payment.id), 'the new payment stays in Decree').toBe(true)
      expect(stdout).toContain('before 1980')
      await this.#store.write([], [payment])
    },
    'staging copy': async () => {
      const production = this.#site
      this.#site = this.#staging
      await this.#store.restore(this.#random.pick(this.#backups.filter(({ kind }) => kind === 'file')))
      await this.#work()
      await (this.#random.chance(0.5) ? this.#sync() : this.#expectRefusal())
      this.#site = production
    },
    'empty cluster': async () => {
      const backup = await this.#backUp()
      await this.#store.replace()
      await this.#store.deploy({})
      await (this.#random.chance(0.5) ? this.#sync() : this.#expectRefusal())
      await this.#store.restore(backup)
    },
    'Decree restored': () => this.#store.restore(this.#random.pick(this.#backups)),
    'Decree restored and back': async () => {
      const earlier = this.#random.pick(this.#backups)
      const latest = await this.#backUp()
      await this.#store.restore(earlier)
      await this.#work()
      await this.#sync()
      await this.#store.restore(latest)
    },
    'prefix restored': async () => {
      await this.#sync()
      const store = this.#store
      const usable = this.#backups.filter(
        ({ kind, world }) => kind === 'file' && world.version.order === store.world.version.order,
      )
      if (usable.length === 0) return
      const { content, world } = this.#random.pick(usable)
      await store.admin.restorePrefix(content, 'payment/', { ...PATIENT, confirm: () => true })
      // A payment that the archive has is simply deleted again.
      const isArchived = ({ id }: Payment) => this.#isShown(store.world.payments.get(id))
      store.note([...world.payments.values()].filter((payment) => payment.move === undefined && !isArchived(payment)))
    },
    'PostgreSQL restored': async () => this.#load(this.#random.pick(this.#dumps)),
    'PostgreSQL restored and back': async () => {
      await this.#sync()
      const earlier = this.#random.pick(this.#dumps)
      const latest = this.#dump()
      this.#load(earlier)
      if (this.#lostIds().length > 0) await this.#expectRefusal()
      this.#load(latest)
    },
    'PostgreSQL restored, and a staging copy': async () => {
      this.#load(this.#random.pick(this.#dumps))
      await this.#handlers['staging copy']()
    },
    'PostgreSQL restored, and progress deleted': async () => {
      await this.#sync()
      this.#dump()
      await this.#work()
      await this.#sync()
      // With the first dump, neither side would have any trace of an archive.
      this.#load(this.#random.pick(this.#dumps.slice(1)))
      await this.#deleteProgress()
    },
    'progress deleted': () => this.#loseProgress(() => this.#deleteProgress()),
    'progress restored': async () => {
      await this.#sync()
      const { db } = this.#store
      const saved = await db.run('return [[k, v] for k, v in scan "archive-progress/"];')
      await this.#work()
      await (this.#random.chance(0.5) ? this.#sync() : this.#interruptBatch())
      await this.#loseProgress(() => db.run('for p in $saved { put (p[0]) p[1]; }', { saved: saved.value }))
    },
    'changed rows during a batch': async () => {
      await this.#sync()
      await this.#work()
      await this.#interruptBatch()
      const version = ++this.#lastId
      const migration = `UPDATE ${ARCHIVE} SET value = value || '{"version": ${version}}'`
      expect(() => this.#postgres.query(migration), 'a migration that misses a batch').toThrow('a batch has yet')
      if (this.#postgres.query(`SET decree.mirror = 'on'; ${migration}`).endsWith(' 0')) return
      this.#isMigrated = true
      expect(await this.#run('ledger', '--accept-changes'), 'a migration that has missed a batch').toMatchObject({
        status: 5,
      })
    },
    'deleted rows during a batch': async () => {
      await (this.#random.chance(0.5) ? this.#handlers['prefix restored']() : this.#sync())
      await this.#work()
      await this.#interruptBatch()
      this.#postgres.query(`DELETE FROM ${ARCHIVE} WHERE (parts ->> 'id')::int % 2 = ${this.#random.below(2)}`)
      this.#schema = { ...this.#schema, isDamaged: true }
    },
    'changed rows': async () => {
      const isDeliberate = this.#random.chance(0.3)
      const change = isDeliberate ? `value || '{"version": ${++this.#lastId}}'` : `value || '{"at": 1}'`
      await this.#damage(`UPDATE ${ARCHIVE} SET value = ${change}`, isDeliberate)
      if (isDeliberate) this.#isMigrated = true
    },
    'deleted rows': async () => {
      const isForGood = this.#random.chance(0.3)
      await this.#damage(`DELETE FROM ${ARCHIVE}`, isForGood)
      if (isForGood) this.#schema = { ...this.#schema, isDamaged: true }
    },
    erasure: async () => {
      if (!this.#hasPendingBatch()) await this.#sync()
      await this.#erase(this.#random.pick(NAMES))
    },
    'erasure undone': async () => {
      await this.#sync()
      const payer = this.#random.pick(NAMES)
      const dump = this.#dump()
      if ((await this.#erase(payer)) === 0) return
      this.#load(dump)
      await this.#expectRefusal()
      await this.#erase(payer, '--accept-changes')
    },
  }

  /** Returns the number of erased records. */
  async #erase(payer: string, ...options: string[]): Promise<number> {
    const store = this.#store
    const live = [...store.world.payments.values()].filter((each) => each.payer === payer && each.move === undefined)
    await store.write([], live)
    // After a migration in SQL, Decree also keeps the restored copies of archived payments.
    for await (const { key } of store.db.scan('payment/')) if (key.includes(`/${payer}/`)) await store.db.delete(key)
    const erase = ['--erase', store.world.version.name, '--where', `parts ->> 'payer' = '${payer}'`, '--yes']
    const { stdout } = await this.#run('ledger', ...erase, ...options)
    expect(stdout).toContain('erased')
    expect(this.#postgres.dump('--schema', 'ledger'), 'the schema after an erasure').not.toMatch(
      new RegExp(`\\b${payer}\\b`),
    )
    const moves = [...this.#moves].flatMap(([id, moves]) => (payerOf(id) === payer ? moves : []))
    this.#schema = { ...this.#schema, erased: new Set([...this.#schema.erased, ...moves]) }
    return Number.parseInt(stdout, 10)
  }

  #newPayment(at: number): Payment {
    const id = ++this.#lastId
    return { id, payer: payerOf(id), payee: `shop${this.#random.below(3)}`, at }
  }

  /** Adds payments that are due and one that is not, and may cancel a recent one. */
  async #work(): Promise<void> {
    const due = Array.from({ length: 1 + this.#random.below(4) }, () => this.#newPayment(OLD_MS + this.#lastId))
    const recent = [...this.#store.world.payments.values()].filter((payment) => !isDue(payment))
    const cancelled = recent.length > 0 && this.#random.chance(0.5) ? [this.#random.pick(recent)] : []
    await this.#store.write([...due, this.#newPayment(Date.now())], cancelled)
  }

  async #backUp(): Promise<Backup> {
    const backup = await this.#store.backUp(this.#backups.length > 0 && this.#random.chance(0.3) ? 'snapshot' : 'file')
    this.trace.push(`backup ${this.#backups.push(backup)}: ${backup.kind}`)
    return backup
  }

  #dump() {
    const dump = { sql: this.#postgres.dump('--schema', 'ledger'), schema: this.#schema }
    this.trace.push(`dump ${this.#dumps.push(dump)}`)
    return dump
  }

  #load(dump: Dump): void {
    this.trace.push(`loading dump ${this.#dumps.indexOf(dump) + 1}`)
    this.#postgres.query(`DROP SCHEMA ledger CASCADE; ${dump.sql}`)
    this.#schema = dump.schema
  }

  async #interruptBatch(): Promise<void> {
    this.trace.push('interrupted batch')
    await this.#site.mirrors.interruptBatch('ledger', 'payment', this.#rule)
    await this.#noteMoves()
  }

  async #deleteProgress(): Promise<void> {
    await this.#store.db.run('delete scan "archive-progress/";')
    this.#isProgressDeleted = true
    this.#wasProgressLost = true
  }

  /** If only Decree's key is lost, the view keeps all its rows, and the operator can dismiss the doubt. */
  async #loseProgress(lose: () => Promise<unknown>): Promise<void> {
    const wasComplete = this.#isComplete('ledger')
    await lose()
    this.#wasProgressLost = true
    await this.#expectRefusal()
    await this.#sync()
    if (!wasComplete) return
    expect(this.#rowsIn(VIEW), 'the rows after the loss of the key').toEqual(this.#expectedRows())
    this.#postgres.query(
      'UPDATE ledger._archives SET doubt = NULL; UPDATE ledger._set_aside SET batch = 0 WHERE batch IS NULL',
    )
  }

  #hasPendingBatch(): boolean {
    return this.#postgres.query('SELECT count(*) FROM ledger._moving') !== '0'
  }

  /** Decree remembers the outcome of only its last batch. A later one that has only repeats is not a move in the model. */
  async #hasOutdatedBatch(): Promise<boolean> {
    const [pending] = this.#lines(`SELECT batch::json #>> '{to,batch}' FROM ledger._moving`)
    const progress = (await this.#store.db.get('archive-progress/ledger/payment')) as { batch: number } | null
    return pending !== undefined && progress !== null && progress.batch > Number(pending)
  }

  /** Damages some rows. Nothing may pass that on to the view until the operator has repaired or accepted it. */
  async #damage(statement: string, isFinal: boolean): Promise<void> {
    await this.#sync()
    const rows = this.#rowsIn(VIEW)
    const triggers = !isFinal && this.#random.chance(0.5) ? "SET decree.mirror = 'on';" : ''
    const damaged =
      this.#postgres.query(`DROP TABLE IF EXISTS saved; CREATE TABLE saved AS TABLE ${ARCHIVE}; ${triggers}
      ${statement} WHERE (parts ->> 'id')::int % 2 = ${this.#random.below(2)}`)
    if (damaged.endsWith(' 0')) return
    expect((await this.#run('ledger', '--verify')).stdout, 'the report on damaged rows').toContain('Repair the archive')
    expect(await this.#run('ledger', '--rebuild'), 'a rebuild from damaged rows').toMatchObject({ status: 1 })
    expect(this.#rowsIn(VIEW)).toEqual(rows)
    if (!isFinal) this.#postgres.query(`DELETE FROM ${ARCHIVE}; INSERT INTO ${ARCHIVE} TABLE saved`)
  }

  async #run(module: string, ...options: string[]) {
    const result = await this.#site.mirrors.onceHere(module, ...options)
    this.trace.push(`$ mirror ${module} ${options.join(' ')}\n${result.stderr}${result.stdout}`.trim())
    return result
  }

  /** The data of the schema, without the random keys of `pg_dump`. */
  #contents(): string {
    return this.#postgres
      .dump('--schema', 'ledger')
      .split('\n')
      .filter((line) => !line.startsWith('\\'))
      .sort()
      .join('\n')
  }

  async #expectRefusal(): Promise<void> {
    const before = this.#contents()
    expect(await this.#run('ledger', ...this.#rule), 'a run that should stop').toMatchObject({ status: 1 })
    expect(this.#contents()).toBe(before)
  }

  /** Runs the mirror, follows its advice until it continues, and checks the result. */
  async #sync(): Promise<void> {
    const { world } = this.#store
    const had = this.#storedIds()
    const lost = this.#lostIds()
    const mayLose =
      this.#schema.isDamaged || this.#wasProgressLost || lost.length > 0 || (await this.#hasOutdatedBatch())
    const rowsBefore = this.#keysInViews()
    let options: string[] = []
    let announced: number | undefined
    const before = this.#contents()
    for (let attempts = 0; ; attempts += 1) {
      const { status, stderr } = await this.#run('ledger', ...this.#rule, ...options)
      if (attempts === 0 && world.origin !== this.#schema.origin)
        expect(status, 'the status for another history').toBe(1)
      if (status !== 1) break
      expect(this.#contents(), 'the schema after a refusal').toBe(before)
      // Only a reload should need a confirmation after these mistakes.
      const advised = /run the mirror with (.*)|would remove (\d+).*add --yes/.exec(stderr)
      expect([advised !== null, attempts < 5], 'the advice leads to an end').toEqual([true, true])
      options = advised![2] ? [...options, '--yes'] : advised![1]!.split(' ')
      if (advised![2]) announced = Number(advised![2])
      if (this.#isProgressDeleted && stderr.includes('add --accept-loss')) options = ['--reload', '--accept-loss']
    }
    // A field that is only removed needs no migration, so the operator dismisses that doubt.
    const dismissal = `UPDATE ledger._archives SET doubt = NULL WHERE doubt ~ '^[^;]* may need a migration in SQL$'`
    if (options.includes('--accept-changes') && this.#postgres.query(dismissal) !== 'UPDATE 0')
      await this.#run('ledger', ...this.#rule)
    if (announced !== undefined) {
      const after = this.#keysInViews()
      expect(announced, 'the announced removals').toBe(rowsBefore.filter((key) => !after.includes(key)).length)
    }
    if (options.includes('--accept-loss')) {
      expect(mayLose, 'a loss is possible').toBe(true)
      const settled = lost.map((id) => world.payments.get(id)!.move!)
      this.#schema = { ...this.#schema, moves: new Set([...this.#schema.moves, ...settled]), isDamaged: true }
    }
    this.#schema = { ...this.#schema, origin: world.origin }
    await this.#noteMoves()
    this.#isProgressDeleted = false
    await this.#check(had, options.includes('--reload'))
  }

  async #check(had: Stored, hasReloaded: boolean): Promise<void> {
    const { payments, version } = this.#store.world
    const { kept, copied } = this.#storedIds()
    const isWanted = (id: number) => this.#isShown(payments.get(id)) && !this.#givenUp.has(id)
    const needed = [
      ...had.kept,
      ...[...had.copied, ...had.viewed].filter((id) => (hasReloaded && had.hasArchive) || isWanted(id)),
    ]
    expect(
      needed.filter((id) => !kept.includes(id) && !copied.includes(id)),
      'the records that PostgreSQL has lost',
    ).toEqual([])
    const rows = this.#rowsIn(VIEW)
    const expected = this.#expectedRows()
    for (const { id } of payments.values()) if (!kept.includes(id) && !copied.includes(id)) this.#givenUp.add(id)
    if (this.#isComplete('ledger')) expect(rows, 'the rows of a complete view').toEqual(expected)
    else expect(this.#schema.isDamaged || this.#isMigrated, 'a reason for an incomplete view').toBe(true)
    const live = await this.#store.liveIds()
    expect(
      expected.filter((row) => live.has(Number.parseInt(row, 10)) && !rows.includes(row)),
      'the missing live rows',
    ).toEqual([])
    if (!this.#isMigrated && !this.#schema.isDamaged)
      expect(
        [...live].filter((id) => isDue(payments.get(id)!)),
        'the due payments in Decree',
      ).toEqual([])
    const notes = this.#postgres.query(`SELECT count(*) FROM ${VIEW} v WHERE v::text LIKE '%private%'`)
    expect(Number(notes), 'the rows that show the note').toBe(version.declaresNote ? rows.length : 0)
  }

  /** Records the payments that have left Decree. */
  async #noteMoves(): Promise<void> {
    const live = await this.#store.liveIds()
    const gone = [...this.#store.world.payments.values()].filter(({ id, move }) => move === undefined && !live.has(id))
    const moved = gone.map((payment) => ({ ...payment, move: ++this.#lastMove }))
    for (const { id, move } of moved) this.#moves.set(id, [...(this.#moves.get(id) ?? []), move])
    this.#store.note(moved)
    this.#schema = { ...this.#schema, moves: new Set([...this.#schema.moves, ...moved.map(({ move }) => move)]) }
  }

  #isShown(payment: Payment | undefined): boolean {
    return payment !== undefined && !this.#schema.erased.has(payment.move ?? 0)
  }

  /** The payments that this history has moved to a schema that has been restored since. */
  #lostIds(): number[] {
    const payments = [...this.#store.world.payments.values()]
    return payments.flatMap(({ id, move }) => (move === undefined || this.#schema.moves.has(move) ? [] : id))
  }

  #expectedRows(): string[] {
    const shown = [...this.#store.world.payments.values()].filter((payment) => this.#isShown(payment))
    return shown.sort((a, b) => a.id - b.id).map(({ id, payer, payee, at }) => [id, payer, payee, at].join('|'))
  }

  #lines(query: string): string[] {
    return this.#postgres.query(query).split('\n').filter(Boolean)
  }

  #rowsIn(view: string): string[] {
    return this.#lines(`SELECT id, payer, payee, at FROM ${view} ORDER BY id`)
  }

  #isComplete(schema: string): boolean {
    return this.#postgres.query(`SELECT complete FROM ${schema}._status`) === 't'
  }

  #keysInViews(): string[] {
    const tables = this.#lines(`SELECT tablename FROM pg_tables WHERE schemaname = 'ledger' AND tablename ~ '^_typed_'`)
    return this.#lines(tables.map((table) => `SELECT '${table}', _key FROM ledger.${table}`).join(' UNION ALL '))
  }

  #storedIds(): Stored {
    const hasArchive = this.#postgres.query(`SELECT to_regclass('${ARCHIVE}') IS NOT NULL`) === 't'
    const ids = (table: string) => `SELECT (parts ->> 'id')::int FROM ledger.${table}`
    const kept = [ids('_set_aside'), ...(hasArchive ? [ids('_archive_payment')] : [])].join(' UNION ')
    const lists = `ARRAY(${kept}) AS kept, ARRAY(${ids('_raw_payment')}) AS copied, ARRAY(SELECT id FROM ${VIEW}) AS viewed`
    return { ...JSON.parse(this.#postgres.query(`SELECT to_json(s) FROM (SELECT ${lists}) s`)), hasArchive }
  }
}
