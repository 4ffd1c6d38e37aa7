/**
 * The supported SQL dialects. `cockroach-19` is CockroachDB before 20.2. `other` is any unknown database that is
 * compatible with PostgreSQL, and is assumed to be distributed.
 */
export type Engine = 'postgres' | 'cockroach' | 'cockroach-19' | 'yugabyte' | 'other'

/** Identifies the database from the result of `SELECT version()`. */
export function detectEngine(version: string): Engine {
  // Check for YugabyteDB first, because its version string also starts with "PostgreSQL".
  if (version.includes('-YB-')) return 'yugabyte'
  if (version.startsWith('PostgreSQL')) return 'postgres'
  if (!version.startsWith('CockroachDB')) return 'other'
  return /^CockroachDB \w+ v?(19|20\.1)\./.test(version) ? 'cockroach-19' : 'cockroach'
}

type Qualify = (table: string) => string

type Run = (text: string) => Promise<readonly Readonly<Record<string, unknown>>[]>

export const BEGIN_READ_ONLY = 'BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY'

const CURRENT = {
  /** What contains a store's tables. `name.table` finds a table in either a schema or a database. */
  namespace: 'SCHEMA',
  partialIndex: (condition: string): string => `WHERE ${condition}`,
  idleTimeout: (ms: number): string[] => [`SET idle_in_transaction_session_timeout = ${ms}`],
  /** Converts a timestamp to seconds since 1970, with fractions. */
  seconds: (timestamp: string): string => `extract(epoch FROM ${timestamp})`,
  /** Creates what `queueFor` needs. `name` qualifies the name of a table. */
  createQueue: (_name: Qualify): string[] => [],
  /** Makes transactions get a `lock`, which is their first statement, in order of arrival. */
  queueFor: (lock: string, _name: Qualify): string => lock,
  /** Follows the SELECT of an upsert. An upsert that scans its table conflicts with every other writer. */
  avoidScan: '',
  parameter: (value: unknown): unknown => value,
  /** Begins a read-only transaction on a distributed database, in a way that concurrent writes cannot abort. */
  beginSnapshot: (run: Run): Promise<unknown> => run(BEGIN_READ_ONLY),
  /** The tables whose old row versions must be collected sooner than the database's default. */
  hotTables: [] as readonly string[],
}

const YUGABYTE: typeof CURRENT = {
  ...CURRENT,
  // DEFERRABLE delays the transaction by the maximum clock skew.
  beginSnapshot: (run) => run(`${BEGIN_READ_ONLY} DEFERRABLE`),
}

const COCKROACH: typeof CURRENT = {
  ...CURRENT,
  // The planner scans small tables, and has no hint against it. These conditions are true, but lower its row estimate.
  avoidScan: `WHERE ${[1, 2, 3, 4, 5, 6].map((bound) => `random() < ${bound}`).join(' AND ')}`,
  // An ordinary transaction fails if it meets a write within the maximum clock offset after its start. A read at a fixed
  // timestamp does not. The timestamp comes from the hybrid logical clock, so it is later than the barrier.
  beginSnapshot: async (run) => {
    const [row] = await run('SELECT cluster_logical_timestamp()::text AS timestamp')
    return run(`BEGIN AS OF SYSTEM TIME '${row?.timestamp}'`)
  },
}

const COCKROACH_19: typeof CURRENT = {
  ...COCKROACH,
  namespace: 'DATABASE',
  partialIndex: () => '',
  idleTimeout: () => [],
  seconds: (timestamp) => `${timestamp}::float8`,
  createQueue: (name) => [`CREATE SEQUENCE IF NOT EXISTS ${name('tickets')}`],
  // A lock with several waiters starves some of them. So each transaction draws a ticket, locks that ticket's row, and
  // waits for the previous ticket's row. The final restart renews the transaction's timestamp, and keeps its locks.
  queueFor: (lock, name) => `SELECT nextval('${name('tickets').replaceAll("'", "''")}'); COMMIT;
    BEGIN; SAVEPOINT cockroach_restart;
    UPSERT INTO ${name('turn')} VALUES (2 + lastval() % 1024, true);
    UPSERT INTO ${name('turn')} VALUES (2 + (lastval() - 1) % 1024, true);
    ROLLBACK TO SAVEPOINT cockroach_restart; ${lock}`,
  // A row's versions of the last 25 hours may take 128 MiB. At 23 bytes each, that is only 65 batches per second.
  hotTables: ['stripes', 'turn', 'tickets'],
  // Binary parameters must be valid UTF-8, which the end of a key range is not.
  parameter: (value) => (Buffer.isBuffer(value) ? `\\x${value.toString('hex')}` : value),
}

/** Returns everything that differs between the databases, apart from their way of ordering transactions. */
export function dialectOf(engine: Engine): typeof CURRENT {
  return { postgres: CURRENT, other: CURRENT, cockroach: COCKROACH, 'cockroach-19': COCKROACH_19, yugabyte: YUGABYTE }[
    engine
  ]
}
