import { randomBytes } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import type { Client } from 'pg'
import { LATEST, PREVIOUS_RELEASE, TOO_OLD } from '../../proto/wire/features.ts'
import { addressIn } from './address.ts'
import { type Connection, findOutdated, type ServerState, wrapClient } from './connection.ts'
import { detectEngine, type Engine } from './dialect.ts'
import { createClient, loadClient, rejectionToConnect } from './driver.ts'
import {
  ConnectionLost,
  describeDatabaseError,
  failureKindOf,
  INSUFFICIENT_PRIVILEGE,
  isStatementMismatch,
  PostgresRejection,
  sqlStateOf,
} from './failures.ts'
import { Horizons } from './horizons.ts'
import type { OrderedConnection } from './ordering.ts'
import {
  APPLICATION_NAME,
  REVISIONS_PER_TRANSACTION,
  STRIPED_REVISIONS,
  type Statements,
  statementsFor,
  storeIdOf,
} from './statements.ts'
import { stripedStatementsFor } from './striped-statements.ts'
import { StripedOrdering } from './stripes.ts'
import { TransactionIdOrdering } from './transaction-ids.ts'

export interface ConnectorOptions {
  /** `postgres://user:password@host:port/database`, optionally with `?schema=name`. */
  readonly url: string
  /** The database schema that contains Decree's tables. Defaults to the URL's `schema` parameter, or else `decree`. */
  readonly schema?: string | undefined
  /** How long `open` keeps trying to connect, in ms. Defaults to 5,000. */
  readonly connectMs?: number | undefined
  /** Receives warnings for operators, as complete sentences. */
  readonly warn?: (warning: string) => void
  /** Test-only overrides for the number of revisions reserved per database transaction, and for the database engine. */
  readonly revisions?: number
  readonly engine?: Engine
}

/**
 * The oldest supported version is PostgreSQL 13, because earlier versions lack SQL functions for 64-bit transaction
 * ids.
 */
const VERSION_MIN = 130_000
const OPEN_TIMEOUT_MS = 5_000
/** The timeout for one connection attempt, in ms. Attempts are `RETRY_DELAY_MS` apart. */
const CONNECT_MS_MAX = 5_000
const RETRY_DELAY_MS = 100
/** The connection is dropped if the server takes longer than this to respond. */
const QUERY_TIMEOUT_MS = 10_000
/** The timeout in ms for the extra connection that `#rejectIfShared` opens to test a connection pooler. */
const POOLER_MS_MAX = 1_000
/** A busy pooler can return the same connection several times by chance. */
const POOLER_ROUNDS = 8
const SHARING_POOLER = ' is a pooler that shares its connections between clients. Set its pool_mode to session.'
/**
 * Maximum number of attempts to create the tables. An attempt can fail if another process is creating them at the same
 * time.
 */
const CREATE_ATTEMPTS_MAX = 8
const CREATE_RETRY_DELAY_MS_MAX = 200
/**
 * The timeout for a schema change, in ms. It is long because a distributed database waits for all of its servers to
 * apply the change.
 */
const SCHEMA_CHANGE_MS_MAX = 60_000
/** How long CockroachDB keeps the old versions of `hotTables`. This allows 1,600 versions of a row per second. */
const ROW_HISTORY_SECONDS = 3_600
/** The timeout for each step of adding the stripes to an older store, which indexes all entries. */
const UPGRADE_MS_MAX = 6 * 3_600_000

/** Opens connections to the database schema that holds the data. */
export class Connector {
  /** The server's URL without user and password, for use in messages. */
  readonly address: string
  readonly horizons = new Horizons()
  readonly #options: ConnectorOptions
  readonly #Client: typeof Client
  /** The store's id; null before the first connection. */
  #store: string | null = null
  #server: ServerState = { isLost: false, mayBeShared: true }

  /**
   * Creates a connector. Throws a `PostgresRejection` if the URL is invalid or the PostgreSQL driver is not installed.
   */
  static async at(options: ConnectorOptions): Promise<Connector> {
    const address = addressIn(options.url)
    return new Connector(options, address, await loadClient())
  }

  private constructor(options: ConnectorOptions, address: string, client: typeof Client) {
    this.#options = options
    this.address = address
    this.#Client = client
  }

  /** The store's id. Known after the first connection. */
  get store(): string {
    return this.#store ?? ''
  }

  /** Like `connect`, but retries for a while if the server is unreachable, since it may be starting. */
  async open(): Promise<OrderedConnection> {
    const { connectMs = OPEN_TIMEOUT_MS } = this.#options
    const deadlineMs = performance.now() + connectMs
    for (;;) {
      try {
        return await this.connect(true, deadlineMs - performance.now())
      } catch (error) {
        if (failureKindOf(error) !== 'lost' || performance.now() + RETRY_DELAY_MS > deadlineMs) throw error
      }
      await pause(RETRY_DELAY_MS)
    }
  }

  get #schema(): string {
    const { schema, url } = this.#options
    return schema ?? new URL(url).searchParams.get('schema') ?? 'decree'
  }

  /**
   * Connects and checks that the server is usable. The first connection also creates any missing tables. If `mayWrite`
   * is set, a read-only server is rejected. `connectMs` is the connection timeout.
   *
   * Throws a `PostgresRejection` if the server cannot be used. Throws `ConnectionLost` if the connection breaks during
   * the checks.
   */
  async connect(mayWrite: boolean, connectMs = CONNECT_MS_MAX): Promise<OrderedConnection> {
    if (this.#server.isLost) this.#server = { isLost: false, mayBeShared: this.#server.mayBeShared }
    const server = this.#server
    let client: Client
    try {
      client = this.#newClient(connectMs)
      await client.connect()
    } catch (error) {
      throw rejectionToConnect(this.address, error)
    }
    try {
      const connection = await this.#initializeConnection(client, server, mayWrite)
      if (server.isLost) throw new ConnectionLost(`another connection to ${this.address} was lost`)
      return connection
    } catch (error) {
      await client.end()
      throw error instanceof PostgresRejection || error instanceof ConnectionLost ? error : this.#rejectionOf(error)
    }
  }

  #newClient(connectMs: number, silenceMs = QUERY_TIMEOUT_MS): Client {
    return createClient(this.#Client, this.#options.url, {
      pipeline: true,
      application_name: APPLICATION_NAME,
      connectionTimeoutMillis: Math.min(connectMs, CONNECT_MS_MAX),
      query_timeout: silenceMs,
      keepAlive: true,
    })
  }

  async #initializeConnection(client: Client, server: ServerState, mayWrite: boolean): Promise<OrderedConnection> {
    const { revisions = REVISIONS_PER_TRANSACTION } = this.#options
    const engine =
      this.#options.engine ?? detectEngine(String((await client.query('SELECT version()')).rows[0]?.version))
    const acceptsWrites = engine !== 'postgres' || (await this.#checkServer(client, mayWrite))
    if (engine !== 'postgres') await this.#rejectIfShared(client)
    const striped = engine === 'postgres' ? null : stripedStatementsFor(engine, this.#schema)
    const statements = striped ?? statementsFor(engine, this.#schema, revisions)
    if (statements.dialect.namespace === 'DATABASE') this.#rejectIfDatabaseIsIgnored()
    const connection = wrapClient(client, statements, server, acceptsWrites, this)
    const ordering = striped
      ? new StripedOrdering(connection, striped.stripes, this.horizons)
      : new TransactionIdOrdering(connection, this.horizons)
    if (striped) this.horizons.blockRevisions = STRIPED_REVISIONS
    await Promise.all(statements.settings.map((setting) => connection.run(setting)))
    const outdated = this.#store === null ? await findOutdated(connection, PREVIOUS_RELEASE.level) : undefined
    if (outdated !== undefined)
      throw new PostgresRejection('version_mismatch', `${outdated} in ${this.address} ${TOO_OLD}.`)
    const store = await this.#ensureTables(connection, statements)
    await this.#rejectIfDistributed(connection)
    if (this.#store === null) {
      await this.#warnIfHashed(connection)
      await this.#shortenRowHistory(connection)
    }
    this.#store ??= store
    connection.check({ store })
    // Any new connection may be the first to reach another server.
    if (acceptsWrites) await ordering.raiseCounter()
    return Object.assign(connection, { ordering })
  }

  /**
   * Citus has no distributed snapshots, so a transaction could see half of another one. Even if all tables are on one
   * worker, the coordinator cannot report which of our transactions are still running there.
   */
  async #rejectIfDistributed({ run, statements: { citus, distributed } }: Connection): Promise<void> {
    if (citus === null || (await run(citus)).length === 0) return
    const [table] = await run(distributed)
    if (table === undefined) return
    const forSchema =
      table.partkey === null ? `, or citus_schema_undistribute('${this.#schema}') for a distributed schema` : ''
    const remedy = `Run undistribute_table('${table.name}')${forSchema}`
    throw this.#rejection(
      'invalid_argument',
      ` distributes ${table.name} with Citus, which is not serializable. ${remedy}.`,
    )
  }

  async #warnIfHashed({ run, statements: { hashed } }: Connection): Promise<void> {
    if (hashed === null || (await run(hashed)).length === 0) return
    const remedy = 'Copy the data into a new schema, on YugabyteDB 2024.1 or newer'
    this.#options.warn?.(`${this.address} orders the keys by their hashes, so every scan reads all keys. ${remedy}.`)
  }

  /** Makes CockroachDB collect the old versions of rows that every batch rewrites. */
  async #shortenRowHistory({ run, statements: { dialect, parts } }: Connection): Promise<void> {
    const shorten = async (table: string): Promise<void> => {
      const [zone] = await run(`SHOW ZONE CONFIGURATION FOR TABLE ${table}`)
      if (Number(/gc\.ttlseconds = (\d+)/.exec(String(zone?.raw_config_sql))?.[1]) <= ROW_HISTORY_SECONDS) return
      const text = `ALTER TABLE ${table} CONFIGURE ZONE USING gc.ttlseconds = ${ROW_HISTORY_SECONDS}`
      await run({ text, query_timeout: SCHEMA_CHANGE_MS_MAX }).catch((error: unknown) => {
        if (failureKindOf(error) === 'lost') throw error
        const why = describeDatabaseError(error)
        this.#options.warn?.(`${this.address} can run out of row versions under steady writes: ${why}. Run ${text}.`)
      })
    }
    for (const table of dialect.hotTables) await shorten(parts.name(table))
  }

  /** Where a store is a database, only the schema selects it. Using the URL's database would hide existing stores. */
  #rejectIfDatabaseIsIgnored(): void {
    const url = new URL(this.#options.url)
    const hasSchema = this.#options.schema !== undefined || url.searchParams.has('schema')
    if (hasSchema || ['', 'defaultdb', this.#schema].includes(url.pathname.slice(1))) return
    const what = 'selects a store by the parameter schema, whichever database the URL names'
    throw this.#rejection('invalid_argument', ` ${what}. Add ?schema=${this.#schema}, or the name of another store.`)
  }

  /** Checks the server's version and settings. Returns whether the server accepts writes. */
  async #checkServer(client: Client, mayWrite: boolean): Promise<boolean> {
    const { rows } = await client.query(`SELECT current_setting('server_version_num')::int AS version,
      pg_is_in_recovery() AS standby, current_setting('default_transaction_read_only') AS reading,
      current_setting('synchronous_commit') AS commit, current_setting('fsync') AS fsync, pg_backend_pid() AS pid`)
    const { version, standby, reading, commit, fsync, pid } = rows[0] ?? {}
    if (version < VERSION_MIN) {
      throw this.#rejection('version_mismatch', ' is older than PostgreSQL 13. Use a newer one.')
    }
    if (standby === true) throw this.#rejection('unreachable', ' is a standby server. Connect to the primary server.')
    if (reading === 'on' && mayWrite) {
      const why = 'default_transaction_read_only is on. Turn it off for this user'
      throw this.#rejection('invalid_argument', ` does not accept writes: ${why}.`)
    }
    // A connection pooler reports a fake process id in the handshake, so a mismatch with the real id reveals a pooler.
    const reportedPid = (client as Client & { readonly processID: number | null }).processID
    if (pid !== reportedPid) await this.#rejectIfShared(client)
    // Force synchronous commits, because a transaction must be durable before it is acknowledged.
    if (commit === 'off') await client.query('SET synchronous_commit = on')
    if (fsync === 'off' && mayWrite && new URL(this.#options.url).searchParams.get('fsync') !== 'off') {
      const remedy = 'Turn it on, or accept that by adding fsync=off to the URL'
      throw this.#rejection('invalid_argument', ` runs without fsync, so a crash can destroy all data. ${remedy}.`)
    }
    return reading !== 'on'
  }

  /**
   * Throws if a connection pooler lends our database connection to other clients while we are idle. We would lose our
   * settings and prepared statements. Checks the first connection, and those after a statement mismatch.
   */
  async #rejectIfShared(client: Client): Promise<void> {
    if (!this.#server.mayBeShared) return
    // Change a session setting first, because some poolers then stop sharing the connection. Such poolers are safe to
    // use.
    await client.query(`SET application_name = '${APPLICATION_NAME}'`)
    const probe = `decree_${randomBytes(8).toString('hex')}`
    await client.query(`PREPARE ${probe} AS SELECT 1`)
    const other = this.#newClient(POOLER_MS_MAX, POOLER_MS_MAX)
    try {
      // With session pooling, the second client has another connection, or gets none although the first is idle.
      const [lent] = await Promise.allSettled([other.connect().then(() => other.query(`EXECUTE ${probe}`))])
      if (lent.status === 'fulfilled') throw this.#rejection('invalid_argument', SHARING_POOLER)
      // A pooler that is busy or rotates its connections gives us another one instead. See `#rejectionOf`.
      for (let round = 0; round < POOLER_ROUNDS; round += 1) await client.query(`EXECUTE ${probe}`)
    } finally {
      await other.end()
    }
    this.#server.mayBeShared = false
  }

  /** Creates the tables if they are missing, and adds the stripes to an older store. Returns the store's id. */
  async #ensureTables(connection: Connection, statements: Statements): Promise<string> {
    for (let tries = 1; ; tries += 1) {
      let changes = statements.create
      try {
        const [meta] = await connection.run(statements.meta)
        if (Number(meta?.format) < statements.baseFormat) changes = statements.upgrade
        else if (meta !== undefined) return this.#checkFormat(meta, statements.baseFormat + LATEST.postgres)
      } catch (error) {
        if (!MISSING_TABLE_CODES.has(sqlStateOf(error) ?? '')) throw error
      }
      // Do not silently recreate tables that have disappeared.
      if (this.#store !== null) {
        throw new PostgresRejection('closed', `the tables in ${this.address} are gone. Restore them, or reconnect.`)
      }
      try {
        const timeoutMs = changes === statements.create ? SCHEMA_CHANGE_MS_MAX : UPGRADE_MS_MAX
        for (const text of changes) await connection.run({ text, query_timeout: timeoutMs })
      } catch (error) {
        // Another process may be creating the tables at the same time. Such a race can cause many different errors, so
        // retry unless permission was denied.
        if (sqlStateOf(error) === INSUFFICIENT_PRIVILEGE || tries === CREATE_ATTEMPTS_MAX) throw error
        await connection.rollback()
        await pause(Math.random() * CREATE_RETRY_DELAY_MS_MAX)
      }
    }
  }

  #checkFormat({ format, store }: Readonly<Record<string, unknown>>, formatMax: number): string {
    if (Number(format) <= formatMax) return storeIdOf(store)
    throw new PostgresRejection(
      'version_mismatch',
      `the tables in ${this.address} have the format ${format}, and this server supports formats up to ${formatMax}. Use a newer version.`,
    )
  }

  /** Creates a `PostgresRejection` whose message is the server's address followed by `what`. */
  #rejection(code: PostgresRejection['code'], what: string, cause?: unknown): PostgresRejection {
    return new PostgresRejection(code, `${this.address}${what}`, cause)
  }

  #rejectionOf(error: unknown): PostgresRejection {
    if (isStatementMismatch(error)) return this.#rejection('invalid_argument', SHARING_POOLER, error)
    const why = describeDatabaseError(error)
    if (sqlStateOf(error) === INSUFFICIENT_PRIVILEGE) {
      const remedy = `Let the user create the schema ${JSON.stringify(this.#schema)} and use its tables`
      return this.#rejection('not_allowed', `: ${why}. ${remedy}.`, error)
    }
    const code = sqlStateOf(error) !== null && failureKindOf(error) === 'failed' ? 'internal' : 'unreachable'
    return this.#rejection(code, ` cannot be used: ${why}.`, error)
  }
}

/** The SQLSTATE codes for a missing schema and a missing table. */
const MISSING_TABLE_CODES: ReadonlySet<string> = new Set(['3F000', '42P01'])
