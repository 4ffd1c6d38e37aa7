import type { Client } from 'pg'
import { addressIn } from '../../../node/postgres/address.ts'
import { loadClient, rejectionToConnect } from '../../../node/postgres/driver.ts'
import {
  describeDatabaseError,
  failureKindOf,
  INSUFFICIENT_PRIVILEGE,
  PostgresRejection,
  sqlStateOf,
} from '../../../node/postgres/failures.ts'
import { invalid } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import { CONVERSIONS, identifier, literal } from './relations.ts'

/** The version of the schema's layout. See docs/internals/formats.md. */
const FORMAT = 1
const SCHEMA_BYTES_MAX = 63
const CONNECT_MS_MAX = 5_000
/** A server that does not respond for this long counts as lost. */
const QUERY_MS_MAX = 60_000
/** The same for statements that visit all records. */
export const WHOLE_TABLE_MS_MAX = 6 * 3_600_000

/**
 * A reload is one long transaction, so timeouts for reports must not apply. The TCP settings release the lock of a
 * mirror whose machine has failed.
 */
const SETTINGS = `SET statement_timeout = 0; SET idle_in_transaction_session_timeout = 0; SET jit = off;
  SELECT set_config(name, '0', false) FROM pg_settings WHERE name = 'transaction_timeout';
  SET default_transaction_isolation = 'read committed';
  SET tcp_keepalives_idle = 10; SET tcp_keepalives_interval = 5; SET tcp_keepalives_count = 4; SET tcp_user_timeout = 30000`

/** A connection to the mirror's schema, which no other mirror uses until the connection closes. */
export class Target {
  readonly schema: string
  readonly #client: Client
  readonly #address: string
  #isInTransaction = false

  /** Creates the schema unless it exists. Throws a DecreeError, with the code `unreachable` if a retry may help. */
  static async open(url: string, schema: string, module: string): Promise<Target> {
    if (schema === '' || Buffer.byteLength(schema) > SCHEMA_BYTES_MAX)
      throw invalid(`the name of the schema must have 1 to ${SCHEMA_BYTES_MAX} bytes`)
    const target = new Target(await connect(url), addressIn(url), schema)
    try {
      await target.#claim(module)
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
  }

  /** Runs a statement in the open transaction, or in a new one. Names refer to the schema. */
  async query<Row>(text: string, values?: unknown[], timeoutMs?: number): Promise<Row[]> {
    if (!this.#isInTransaction) await this.#send(`BEGIN; SET LOCAL search_path = ${identifier(this.schema)}`)
    this.#isInTransaction = true
    return this.#send(text, values, timeoutMs)
  }

  async commit(): Promise<void> {
    await this.#send('COMMIT')
    this.#isInTransaction = false
  }

  async #send<Row>(text: string, values: unknown[] = [], timeoutMs = QUERY_MS_MAX): Promise<Row[]> {
    const statement = { text, values, query_timeout: timeoutMs }
    try {
      return (await this.#client.query(statement)).rows
    } catch (cause) {
      const state = sqlStateOf(cause)
      const isTemporary = state === null || failureKindOf(cause) === 'lost'
      const code = isTemporary ? 'unreachable' : state === INSUFFICIENT_PRIVILEGE ? 'not_allowed' : 'invalid_argument'
      throw new DecreeError(code, `${this.#address}: ${describeDatabaseError(cause)}`, { cause })
    }
  }

  /** Rolls back an open transaction. */
  close(): Promise<void> {
    return this.#client.end()
  }

  async #claim(module: string): Promise<void> {
    const subject = `the schema ${identifier(this.schema)} in ${this.#address}`
    await this.#send(SETTINGS)
    const [server] = await this.query<{ locked: boolean; usable: boolean }>(
      `SELECT pg_try_advisory_lock(hashtextextended('decree mirror ' || $1, 0)) AS locked,
        getdatabaseencoding() = 'UTF8' AND current_setting('server_version_num')::int >= 130000 AS usable`,
      [this.schema],
    )
    if (!server?.usable) throw invalid(`${this.#address} must be PostgreSQL 13 or newer, with the encoding UTF8`)
    const [found] = await this.query<{ ours: boolean }>(
      `SELECT EXISTS (SELECT FROM pg_class WHERE relnamespace = n.oid AND relname = '_decree_mirror') AS ours
        FROM pg_namespace n WHERE nspname = $1`,
      [this.schema],
    )
    if (found?.ours === false) throw invalid(`${subject} was not created by mirror; choose another one with --schema`)
    if (found !== undefined) {
      const [stored] = await this.query<{ format: number; module: string }>(
        `SELECT format, module FROM ${identifier(this.schema)}._decree_mirror`,
      )
      if (stored?.format !== FORMAT) throw new DecreeError('version_mismatch', `${subject} needs a newer decree-client`)
      if (stored.module !== module)
        throw invalid(`${subject} is a copy of the module ${stored.module}; choose another one with --schema`)
    }
    if (!server.locked) throw new DecreeError('unreachable', `another mirror is using ${subject}`)
    if (found === undefined) await this.query(creationOf(this.schema, module))
    await this.commit()
  }
}

async function connect(url: string): Promise<Client> {
  try {
    addressIn(url)
    const client = new (await loadClient())({
      connectionString: url,
      application_name: 'decree mirror',
      connectionTimeoutMillis: CONNECT_MS_MAX,
      keepAlive: true,
      keepAliveInitialDelayMillis: 10_000,
    })
    // The same errors reject the current or the next query.
    client.on('error', () => undefined)
    await client.connect()
    return client
  } catch (cause) {
    const { code, message } = cause instanceof PostgresRejection ? cause : rejectionToConnect(addressIn(url), cause)
    throw new DecreeError(code, message, { cause })
  }
}

function creationOf(schema: string, module: string): string {
  const functions = Object.entries(CONVERSIONS).map(
    ([type, body]) =>
      `CREATE FUNCTION _${type}(jsonb) RETURNS ${type} LANGUAGE sql IMMUTABLE PARALLEL SAFE AS ${literal(`SELECT ${body}`)}`,
  )
  return `CREATE SCHEMA ${identifier(schema)};
    CREATE TABLE _decree_mirror (module text PRIMARY KEY, format int NOT NULL, relations text NOT NULL);
    INSERT INTO _decree_mirror VALUES (${literal(module)}, ${FORMAT}, '[]');
    CREATE TABLE _status (module text PRIMARY KEY, position text NOT NULL, revision bigint, current_at timestamptz);
    INSERT INTO _status VALUES (${literal(module)}, '0');
    CREATE TABLE _unstorable (key text COLLATE "C" PRIMARY KEY, relation text NOT NULL, problem text NOT NULL);
    ${functions.join(';')}`
}
