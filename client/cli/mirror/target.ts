import type { Client } from 'pg'
import { addressIn } from '../../../node/postgres/address.ts'
import { createClient, loadClient, rejectionToConnect } from '../../../node/postgres/driver.ts'
import {
  describeDatabaseError,
  failureKindOf,
  INSUFFICIENT_PRIVILEGE,
  PostgresRejection,
  sqlStateOf,
} from '../../../node/postgres/failures.ts'
import { invalid } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import { identifier, literal } from './relations.ts'

const DEADLOCK = '40P01'
const WARNING = '01000'
const SCHEMA_BYTES_MAX = 63
const CONNECT_MS_MAX = 5_000
/** A server that does not respond for this long counts as lost. */
const QUERY_MS_MAX = 60_000
/** The same for statements that visit all records. */
export const WHOLE_TABLE_MS_MAX = 6 * 3_600_000
/** Altering a table or view waits for the queries that use it, and later queries wait behind us. So we try briefly. */
const ALTER_LOCK_MS_MAX = 200
/** How often the session leaves its transaction. Only then does it report its writes, which autovacuum depends on. */
const IDLE_INTERVAL_MS = 5_000

/**
 * A reload is one long transaction, so timeouts for reports must not apply. The TCP settings release the lock of a
 * mirror whose machine has failed. The tables' triggers read `decree.mirror`. Row-level security must raise an error instead of hiding rows.
 * All settings are local, because a pooler may lend the session to other clients.
 */
const SETTINGS = `SET LOCAL statement_timeout = 0; SET LOCAL idle_in_transaction_session_timeout = 0; SET LOCAL jit = off;
  SELECT set_config(name, '0', true) FROM pg_settings WHERE name = 'transaction_timeout'; SET CONSTRAINTS ALL IMMEDIATE;
  SET LOCAL tcp_keepalives_idle = 10; SET LOCAL tcp_keepalives_interval = 5; SET LOCAL tcp_keepalives_count = 4;
  SET LOCAL tcp_user_timeout = 30000; SET LOCAL enable_seqscan = off; SET LOCAL decree.mirror = on;
  SET LOCAL client_min_messages = warning; SET LOCAL row_security = off`

/**
 * A connection to the mirror's schema. Its settings and its lock belong to a transaction, so nothing remains in a
 * pooler's session after the connection has closed. Each commit begins the next transaction.
 */
export class Target {
  readonly schema: string
  /** Names the schema and its server, for messages. */
  readonly subject: string
  readonly #client: Client
  readonly #address: string
  readonly #lockId: string
  /** The statements that begin each transaction. */
  #begin: string
  #isLocked = false
  /** Whether no pooler is between us and the server. */
  #isDirect = false
  #idleDueMs = 0

  /** Throws a DecreeError, with the code `unreachable` if a retry may help. Names in statements refer to `schema`. */
  static async open(url: string, schema: string): Promise<Target> {
    if (schema === '' || Buffer.byteLength(schema) > SCHEMA_BYTES_MAX)
      throw invalid(`the name of the schema must have 1 to ${SCHEMA_BYTES_MAX} bytes`)
    const client = await connect(url)
    // The URL may leave the host and the port to the environment.
    const target = new Target(client, `postgres://${client.host}:${client.port}/${client.database}`, schema)
    try {
      await target.query(target.#begin)
      const [backend] = await target.query<{ pid: number }>('SELECT pg_backend_pid() AS pid')
      // A pooler invents the process id that it reports when a client connects.
      target.#isDirect = 'processID' in target.#client && target.#client.processID === backend?.pid
      return target
    } catch (error) {
      await target.close()
      throw error
    }
  }

  private constructor(client: Client, address: string, schema: string) {
    this.#client = client
    this.#address = address
    this.schema = schema
    this.subject = `the schema ${identifier(schema)} in ${address}`
    this.#lockId = `hashtextextended(${literal(`decree mirror ${schema}`)}, 0)`
    this.#begin = `BEGIN ISOLATION LEVEL READ COMMITTED; ${SETTINGS}; SET LOCAL search_path = ${identifier(schema)}`
  }

  async query<Row>(text: string, values: unknown[] = [], timeoutMs = QUERY_MS_MAX): Promise<Row[]> {
    const statement = { text, values, query_timeout: timeoutMs }
    try {
      return (await this.#client.query(statement)).rows
    } catch (cause) {
      const state = sqlStateOf(cause)
      const isTemporary = state === null || failureKindOf(cause) === 'lost' || state === DEADLOCK
      const code = isTemporary ? 'unreachable' : state === INSUFFICIENT_PRIVILEGE ? 'not_allowed' : 'invalid_argument'
      throw new DecreeError(code, `${this.#address}: ${describeDatabaseError(cause)}`, { cause })
    }
  }

  /** Whether the schema has a table or view with this SQL name. */
  async has(name: string): Promise<boolean> {
    return (await this.query('SELECT WHERE to_regclass($1) IS NOT NULL', [name])).length > 0
  }

  /** Runs `work`. If it fails with an SQLSTATE that matches `expected`, undoes it and returns the error. */
  async attempt(expected: RegExp, work: () => Promise<unknown>): Promise<DecreeError | undefined> {
    await this.query('SAVEPOINT attempt')
    try {
      await work()
      await this.query('RELEASE attempt')
      return undefined
    } catch (thrown) {
      const error = DecreeError.from(thrown)
      if (!expected.test(sqlStateOf(error.cause) ?? '')) throw error
      await this.query('ROLLBACK TO attempt; RELEASE attempt')
      return error
    }
  }

  /** Runs statements that need exclusive locks, unless a query is in the way. The caller should commit soon. */
  async alter(statements: readonly string[]): Promise<boolean> {
    const text = [`SET LOCAL lock_timeout = ${ALTER_LOCK_MS_MAX}`, ...statements, 'SET LOCAL lock_timeout = 0'].join(
      ';',
    )
    return (await this.attempt(/^(55P03|40P01)$/, () => this.query(text))) === undefined
  }

  /** Applies a setting to this transaction and to all later ones. */
  async set(setting: string): Promise<void> {
    await this.query(`SET LOCAL ${setting}`)
    this.#begin += `; SET LOCAL ${setting}`
  }

  /** Excludes other mirrors until the connection closes. Returns false if one of them is using the schema. */
  async lock(): Promise<boolean> {
    const [row] = await this.query<{ locked: boolean }>(`SELECT pg_try_advisory_xact_lock(${this.#lockId}) AS locked`)
    this.#isLocked = row?.locked === true
    return this.#isLocked
  }

  /** Commits, and begins the next transaction. A session-level lock covers the moment between them. */
  async commit(): Promise<void> {
    const call = (name: string) => (this.#isLocked ? `SELECT pg_advisory_${name}(${this.#lockId});` : '')
    const end = `${call('lock')} COMMIT`
    const begin = `${this.#begin}; ${call('xact_lock')} ${call('unlock')}`
    if (performance.now() < this.#idleDueMs) return void (await this.query(`${end}; ${begin}`))
    this.#idleDueMs = performance.now() + IDLE_INTERVAL_MS
    // Behind a pooler, another mirror can take and release the lock between our transactions. We detect that by
    // xmin, because each mirror updates _decree_mirror when it starts.
    const readVersion = async () => (await this.query<{ xmin: string }>('SELECT xmin FROM _decree_mirror'))[0]?.xmin
    const mayLoseLock = this.#isLocked && !this.#isDirect
    const version = mayLoseLock && (await readVersion())
    await this.query(this.#isDirect ? end : 'COMMIT')
    await this.query(this.#isDirect ? begin : this.#begin)
    if (mayLoseLock && !((await this.lock()) && (await readVersion()) === version)) throw this.inUse()
  }

  inUse(): DecreeError {
    return new DecreeError('unreachable', `another mirror is using ${this.subject}`)
  }

  /** Runs statements that visit all records. Otherwise the planner must use indexes, whatever its statistics say. */
  async withScans<T>(work: () => Promise<T>): Promise<T> {
    await this.query('SET LOCAL enable_seqscan = on')
    const result = await work()
    await this.query('SET LOCAL enable_seqscan = off')
    return result
  }

  /** Like `commit`, but waits for the disk and any synchronous standby, whatever the role's settings are. */
  async commitDurably(): Promise<void> {
    await this.query(`SELECT set_config('synchronous_commit', 'on', true)
      WHERE current_setting('synchronous_commit') <> 'remote_apply'`)
    // If the wait for the standby is cancelled, PostgreSQL reports a successful commit with a warning.
    const warnings: string[] = []
    const note = ({ code, message = '' }: { code?: string | undefined; message?: string | undefined }) => {
      if (code === WARNING) warnings.push(message)
    }
    this.#client.on('notice', note)
    await this.commit().finally(() => this.#client.off('notice', note))
    if (warnings.length > 0) throw new DecreeError('unreachable', `${this.#address}: ${warnings.join('; ')}`)
  }

  /** Begins a transaction whose statements all see the same state. */
  async beginSnapshot(): Promise<void> {
    await this.query(`COMMIT; ${this.#begin.replace('READ COMMITTED', 'REPEATABLE READ, READ ONLY')}`)
  }

  /** Rolls back the open transaction. */
  close(): Promise<void> {
    return this.#client.end()
  }
}

async function connect(url: string): Promise<Client> {
  try {
    addressIn(url)
    const client = createClient(await loadClient(), url, {
      application_name: 'decree mirror',
      connectionTimeoutMillis: CONNECT_MS_MAX,
      keepAlive: true,
      keepAliveInitialDelayMillis: 10_000,
    })
    await client.connect()
    return client
  } catch (cause) {
    const { code, message } = cause instanceof PostgresRejection ? cause : rejectionToConnect(addressIn(url), cause)
    throw new DecreeError(code, message, { cause })
  }
}
