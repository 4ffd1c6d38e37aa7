import pg from 'pg'
import { hostOf, portOf } from '../../../proto/transport/address.ts'
import { textOf } from '../callers/documents.ts'
import { type Driver, type DriverOptions, FailedCall, type Operation } from '../callers/driver.ts'
import type { Keys } from '../callers/keys.ts'

interface Statement {
  /** The name of the prepared statement. Each connection prepares the statement only once. */
  readonly name: string
  readonly text: string
  readonly values: unknown[]
}

const READ = 'SELECT value FROM entries WHERE key = $1'
const PUT = 'UPDATE entries SET value = $2 WHERE key = $1'
const RMW = `
  WITH old AS (SELECT value FROM entries WHERE key = $1)
  UPDATE entries SET value = $2 FROM old WHERE key = $1 RETURNING old.value`
const TRANSFER = `
  WITH a AS (SELECT value::int AS n FROM entries WHERE key = $1), b AS (SELECT value::int AS n FROM entries WHERE key = $2),
    moved AS (
      UPDATE entries SET value = CASE key WHEN $1 THEN a.n - $3::int ELSE b.n + $3::int END
      FROM a, b WHERE key IN ($1, $2) AND a.n >= $3::int)
  SELECT a.n AS value, CASE WHEN a.n >= $3::int THEN b.n END AS second FROM a, b`
const FILL = 'INSERT INTO entries SELECT * FROM unnest($1::text[], $2::text[])'
const READ_BACK = 'SELECT key, value FROM entries WHERE key = ANY($1)'

/**
 * Opens a driver that uses `pg`, a popular PostgreSQL client for Node.js. Each caller has its own connection, and each
 * operation takes one round trip.
 */
export async function openPostgres({ addresses: [address = ''], keys, callersMax }: DriverOptions): Promise<Driver> {
  const place = { host: hostOf(address), port: portOf(address), user: 'postgres', database: 'postgres' }
  const pool = new pg.Pool({ ...place, max: callersMax })
  // Ignore pool errors, because a broken connection also fails the call that uses it.
  pool.on('error', () => {})
  return {
    /** Each caller gets its own keys, because sharing keys would cause conflicts and retries. */
    ownKeys: true,

    async fill(from, to) {
      const all = Array.from({ length: to - from }, (_, n) => from + n)
      const values = all.map((key) => textOf(keys.firstValue(key)))
      await pool.query({ name: 'fill', text: FILL, values: [all.map((key) => keys.nameOf(key)), values] })
    },

    async perform(operation) {
      try {
        const [row] = await commit(pool, statementFor(operation, keys))
        if (operation.type === 'put') return { revision: null }
        if (operation.type !== 'transfer') return { revision: null, read: keys.numberOf(operation.key, row?.value) }
        const read = keys.numberOf(operation.from, row?.value)
        if (row?.second === null) return { revision: null, read }
        return { revision: null, read, second: keys.numberOf(operation.to, row?.second) }
      } catch (error) {
        throw new FailedCall(codeOf(error), true, error instanceof Error ? error.message : String(error))
      }
    },

    async readBack(from, to) {
      const all = Array.from({ length: to - from }, (_, n) => from + n)
      const names = all.map((key) => keys.nameOf(key))
      const { rows } = await pool.query({ name: 'read back', text: READ_BACK, values: [names] })
      const values = new Map(rows.map(({ key, value }) => [key, value]))
      return all.map((key, n) => keys.numberOf(key, values.get(names[n])))
    },
  }
}

/**
 * Runs a transaction, and retries it whenever PostgreSQL aborts it because of a conflict. Real applications must retry
 * in the same way.
 */
async function commit(pool: pg.Pool, statement: Statement): Promise<readonly Readonly<Record<string, unknown>>[]> {
  for (;;) {
    try {
      return (await pool.query(statement)).rows
    } catch (error) {
      if (codeOf(error) !== SERIALIZATION_FAILURE) throw error
    }
  }
}

function statementFor(operation: Operation, keys: Keys): Statement {
  switch (operation.type) {
    case 'read':
      return { name: 'read', text: READ, values: [keys.nameOf(operation.key)] }
    case 'put':
      return { name: 'put', text: PUT, values: [keys.nameOf(operation.key), textOf(operation.value)] }
    case 'rmw':
      return { name: 'rmw', text: RMW, values: [keys.nameOf(operation.key), textOf(operation.value)] }
    case 'transfer': {
      const { from, to, amount } = operation
      return { name: 'transfer', text: TRANSFER, values: [keys.nameOf(from), keys.nameOf(to), amount] }
    }
    default:
      throw new Error(`PostgreSQL cannot do ${operation.type}.`)
  }
}

function codeOf(error: unknown): string {
  return error instanceof Error && 'code' in error ? String(error.code) : 'failed'
}

/** The SQLSTATE code for a serialization failure. The transaction had no effect and should be retried. */
const SERIALIZATION_FAILURE = '40001'
