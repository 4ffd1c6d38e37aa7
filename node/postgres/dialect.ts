/**
 * The supported SQL dialects. `cockroach-19` is CockroachDB before 20.2. Any other PostgreSQL-compatible database is
 * treated as `cockroach`, whose statements are also valid on PostgreSQL.
 */
export type Engine = 'postgres' | 'cockroach' | 'cockroach-19' | 'yugabyte'

/** Identifies the database from the result of `SELECT version()`. */
export function detectEngine(version: string): Engine {
  // Check for YugabyteDB first, because its version string also starts with "PostgreSQL".
  if (version.includes('-YB-')) return 'yugabyte'
  if (version.startsWith('PostgreSQL')) return 'postgres'
  return /^CockroachDB \w+ v?(19|20\.1)\./.test(version) ? 'cockroach-19' : 'cockroach'
}

const CURRENT = {
  /** What contains a store's tables. `name.table` finds a table in either a schema or a database. */
  namespace: 'SCHEMA',
  partialIndex: (condition: string): string => `WHERE ${condition}`,
  idleTimeout: (ms: number): string[] => [`SET idle_in_transaction_session_timeout = ${ms}`],
  /** Converts a timestamp to seconds since 1970, with fractions. */
  seconds: (timestamp: string): string => `extract(epoch FROM ${timestamp})`,
  /** Locks the row with the id 1, and queues behind other transactions that do the same. */
  lockRow: (table: string): string => `UPDATE ${table} SET taken = true WHERE id = 1`,
  parameter: (value: unknown): unknown => value,
}

const COCKROACH_19: typeof CURRENT = {
  namespace: 'DATABASE',
  partialIndex: () => '',
  idleTimeout: () => [],
  seconds: (timestamp) => `${timestamp}::float8`,
  // UPDATE reads the row without locking it, so all waiters would race whenever the row is released.
  lockRow: (table) => `UPSERT INTO ${table} VALUES (1, true)`,
  // Binary parameters must be valid UTF-8, which the end of a key range is not.
  parameter: (value) => (Buffer.isBuffer(value) ? `\\x${value.toString('hex')}` : value),
}

/** Returns everything that old releases of CockroachDB need in a different form. */
export function dialectOf(engine: Engine): typeof CURRENT {
  return engine === 'cockroach-19' ? COCKROACH_19 : CURRENT
}
