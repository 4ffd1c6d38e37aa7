// A ledger whose module changes at random, and the states that it has had. Its transactions run one at a time.
import { isDeepStrictEqual } from 'node:util'
import type { Client } from 'pg'
import { administer } from '../../client/admin.ts'
import { type Database, key } from '../../client/index.ts'
import { PATIENT } from '../support/patience.ts'
import type { Random } from '../support/random.ts'

const ACCOUNTS = 4
/** The columns that every version has. They must be right even while the status says that the copy is incomplete. */
const STABLE_COLUMNS = ['id', 'currency', 'cents', 'at', 'value']
/** Entries with this time are due for the archive immediately. */
const OLD_MS = Date.UTC(2020, 0)

type Row = Readonly<Record<string, string | number>>

interface Version {
  readonly currencies: readonly string[]
  /** The optional fields of an entry, with their types. */
  readonly fields: Readonly<Record<string, 'int' | 'float'>>
  /** Each is a key declaration. Transfers write to the last one. */
  readonly fees: readonly string[]
}

export interface State {
  readonly version: Version
  /** By key, the row that the key's view should have, whether the record is live or archived. */
  readonly rows: ReadonlyMap<string, Row>
}

/** Writes the given keys, unless one of `required` is absent, which means that it has been archived. */
const WRITE = `for k in $required { if !(exists k) { abort "archived"; } }
  for write in $writes { if write[1] == null { delete (write[0]); } else { put (write[0]) write[1]; } }`

export class LedgerModel {
  state: State = { version: { currencies: ['EUR'], fields: {}, fees: ['fee'] }, rows: new Map() }
  readonly #servers: readonly string[]
  readonly #random: Random
  readonly #history: { readonly revision: number; readonly state: State }[] = []
  #lastId = 0

  constructor(servers: readonly string[], random: Random) {
    this.#servers = servers
    this.#random = random
  }

  /** Records that the store has had `state` since `revision`. */
  reach(revision: number, state: State): void {
    this.state = state
    this.#history.push({ revision, state })
  }

  async deploy(change: Partial<Version> = {}): Promise<void> {
    const version = { ...this.state.version, ...change }
    const currency = ['XXX', ...version.currencies].map((name) => `"${name}"`).join(' | ')
    const fields = Object.entries(version.fields).map(([name, type]) => `, ${name}: ${type}?`)
    const source = `module bank; key account("account", id: int): int;
      key entry("entry", currency: ${currency}, id: int): {cents: int, at: int${fields.join('')}};
      ${version.fees.map((name) => `key ${name}("${name}", id: int): int;`).join(' ')} export program nothing() {}`
    await administer(this.#servers).modules.deploy(source, { ...PATIENT, force: true, noteWarnings: false })
    this.state = { ...this.state, version }
  }

  addCurrency = () => this.deploy({ currencies: [...this.state.version.currencies, `C${++this.#lastId}`] })
  addKey = () => this.deploy({ fees: [...this.state.version.fees.slice(-1), `fee${++this.#lastId}`] })

  /** Adds a field, turns an int into a float, or removes a field. */
  changeField(): Promise<void> {
    const { fields } = this.state.version
    const name = this.#random.pick([...Object.keys(fields), `f${++this.#lastId}`])
    const { [name]: type, ...others } = fields
    return this.deploy({ fields: type === 'float' ? others : { ...others, [name]: type ? 'float' : 'int' } })
  }

  /** Makes a transfer, or corrects or cancels a recent one. The archive may be moving that one at the same time. */
  async transact(db: Database): Promise<void> {
    const random = this.#random
    const { version, rows } = this.state
    const recent = [...rows.keys()].filter((name) => name.startsWith('entry/')).slice(-40)
    const existing = recent.length > 0 && random.chance(0.4) ? random.pick(recent) : undefined
    const old = rows.get(existing ?? '')
    const id = ++this.#lastId
    const fresh = { currency: version.currencies.at(-1) ?? '', id, at: random.chance(0.7) ? OLD_MS : Date.now() }
    const cents = old && random.chance(0.5) ? 0 : 1 + random.below(99)
    const account = random.below(ACCOUNTS)
    const balance = Number(rows.get(key('account', account))?.value ?? 0) + cents - Number(old?.cents ?? 0)
    await this.#write(db, existing ? [existing] : [], [
      [
        existing ?? key('entry', fresh.currency, id),
        cents === 0 ? null : { ...(old ?? fresh), ...this.#fields(), cents },
      ],
      [key('account', account), { id: account, value: balance }],
      [key(version.fees.at(-1) ?? '', id), { id, value: 1 }],
    ])
  }

  #fields(): Row {
    const valueFor = (type: string) => this.#random.below(9) + (type === 'float' ? 0.5 : 0)
    return Object.fromEntries(Object.entries(this.state.version.fields).map(([name, type]) => [name, valueFor(type)]))
  }

  /** In one transaction, fills the fields of the entries that are not due, and moves the older fees to the newest key. */
  async migrate(db: Database): Promise<void> {
    const newest = this.state.version.fees.at(-1) ?? ''
    const writes = [...this.state.rows].flatMap(([name, row]): [string, Row | null][] => {
      if (name.startsWith('entry/')) return row.at === OLD_MS ? [] : [[name, { ...row, ...this.#fields() }]]
      if (!name.startsWith('fee') || name.startsWith(`${newest}/`)) return []
      return [
        [name, null],
        [key(newest, row.id ?? 0), row],
      ]
    })
    await this.#write(db, [], writes.slice(-500))
  }

  async #write(db: Database, required: string[], changes: readonly (readonly [string, Row | null])[]): Promise<void> {
    const stored = ({ id, currency, ...fields }: Row) => fields.value ?? fields
    const writes = changes.map(([name, row]) => [name, row && stored(row)])
    const result = await db.run(WRITE, { required, writes }, PATIENT)
    if (result.status !== 'committed') return
    const rows = new Map(this.state.rows)
    for (const [name, row] of changes) row === null ? rows.delete(name) : rows.set(name, row)
    this.reach(Number(result.revision), { ...this.state, rows })
  }

  /** Throws unless one snapshot of all views shows the state that the status names. Returns the status. */
  async audit(sql: Client): Promise<{ readonly revision: number; readonly complete: boolean }> {
    const found = await sql.query(`SELECT viewname FROM pg_views WHERE schemaname = 'bank' AND viewname !~ '^_'`)
    const views: string[] = found.rows.map(({ viewname }) => viewname)
    if (views.length === 0) return { revision: 0, complete: false }
    const contents = views.map(
      (view) => `(SELECT coalesce(jsonb_agg(t ORDER BY id), '[]') FROM bank.${view} t) AS ${view}`,
    )
    const [status] = (await sql.query(`SELECT revision::float8, complete, ${contents.join()} FROM bank._status`)).rows
    if (status.revision === null) return { revision: 0, complete: false }
    const state = this.#history.findLast(({ revision }) => revision <= status.revision)?.state
    // The column of a removed field becomes NULL, at some time after the deployment.
    const isCurrent = (name: string) => name in this.state.version.fields
    const declared = status.complete ? Object.keys(state?.version.fields ?? {}).filter(isCurrent) : []
    for (const view of views) {
      // The view of a removed key becomes empty, at some time after the deployment.
      if (view.startsWith('fee') && status[view].length === 0 && !this.state.version.fees.includes(view)) continue
      const columns = [...STABLE_COLUMNS, ...declared].filter((name) => name in (status[view][0] ?? { id: 0 }))
      const textOf = (row: Row) => columns.map((name) => `${name}=${row[name] ?? null}`).join(' ')
      const actual: string[] = status[view].map(textOf)
      const rows = [...(state?.rows ?? [])].flatMap(([name, row]) => (name.startsWith(`${view}/`) ? [row] : []))
      const expected = rows.sort((a, b) => Number(a.id) - Number(b.id)).map(textOf)
      if (isDeepStrictEqual(actual, expected)) continue
      const except = (some: string[], others: string[]) => some.filter((row) => !others.includes(row)).slice(0, 5)
      throw new Error(
        `at revision ${status.revision}, ${view} has ${actual.length} of ${expected.length} rows; ` +
          `it lacks [${except(expected, actual)}], and should not have [${except(actual, expected)}]`,
      )
    }
    return status
  }
}
