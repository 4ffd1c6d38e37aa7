import { hash, randomUUID } from 'node:crypto'
import { FEATURES, LEVEL, type SyntaxFeature } from '../../proto/wire/features.ts'
import { BEGIN_READ_ONLY, dialectOf, type Engine } from './dialect.ts'

/** A statement that is prepared once for each connection. */
export interface Statement {
  readonly name: string
  readonly text: string
}

/** The number of rows in the table `stripes`, and so the number of batches that can commit concurrently. */
export const STRIPES = 16
/** The size of a block with stripes. It is small because each batch can skip a block of every other stripe. */
export const STRIPED_REVISIONS = 256

/** Added to the format of a store with stripes. */
export const STRIPED_FORMAT = 100
/** Precedes the id of a store with stripes. */
export const STRIPED_PREFIX = 'striped '

/** Appended to the store's id, with the number, whenever the format is raised. */
const FORMAT_SUFFIX = ', format '
/**
 * Precedes the id of a store that has used the feature. Servers check the format only when they connect, but they check
 * the id in every transaction, so an unknown prefix locks out a connected server.
 */
const FEATURE_PREFIXES: Readonly<Record<string, string>> = {
  indexes: 'indexed ',
  counts: 'counted ',
  calendars: 'dated ',
  savepoints: 'saved ',
  indexDefaults: 'defaulted ',
}

/** Names our connections, so that `findOutdated` can recognize their release. */
export const APPLICATION_NAME = `decree level ${LEVEL}`

function raiseFormat(meta: string, baseFormat: number, feature: SyntaxFeature | 'modules'): string {
  const format = baseFormat + FEATURES[feature].postgres
  const store = `'${FEATURE_PREFIXES[feature] ?? ''}' || store || '${FORMAT_SUFFIX}${format}'`
  return `UPDATE ${meta} SET format = ${format}, store = ${store} WHERE id = 1 AND format < ${format}`
}

/** Selects a process that is connected to this database, and is below `level`. The earliest releases name no level. */
function findOutdated(level: number): string {
  const names = Array.from({ length: level }, (_, older) => `'decree level ${older}'`)
  return `SELECT pid FROM pg_stat_activity
    WHERE datname = current_database() AND application_name IN ('decree', ${names.join(', ')}) LIMIT 1`
}

/** The id of a store, from the column `meta.store`. */
export function storeIdOf(column: unknown): string {
  const prefixes = [...Object.values(FEATURE_PREFIXES), STRIPED_PREFIX]
  return prefixes.reduce((id, prefix) => id.replace(prefix, ''), String(column)).split(FORMAT_SUFFIX)[0] ?? ''
}

/** Each database transaction reserves this many revisions, and assigns them to the client requests that it executes. */
export const REVISIONS_PER_TRANSACTION = 1_024

/**
 * An upper bound on how many transactions can begin during the lifetime of a single transaction.
 *
 * After a restore, reads must return a revision above those of the restored entries. Reads take their revision from the
 * oldest running transaction, which can lag this far behind the transaction counter. A restore therefore adds this
 * margin to the counter.
 */
const CONCURRENT_MAX = 1_000_000

/**
 * A range query stops returning entries once their values reach this total size. The entry that crosses the limit is
 * included.
 */
export const RANGE_BYTES = 4 * 1024 * 1024

/**
 * The key of the advisory lock held while creating tables or raising the revision counter. The value is arbitrary, but
 * unlikely to be used by other applications.
 */
const SCHEMA_LOCK_KEY = 0x6465_6372_6565

/** The SQL statements for the store in one schema. */
export type Statements = ReturnType<typeof statementsFor>

/**
 * Builds the SQL statements for PostgreSQL. For a distributed database, `stripedStatementsFor` replaces those that
 * create the tables or order transactions. A statement is null if the engine does not need it.
 *
 * Transaction number `n` reserves a block of revisions starting at `n * revisions`. The block size, `revisions`, must
 * be the same on all servers that share a store. `n` is the transaction id plus `meta.base`. Transactions can commit
 * out of order, so readers must ask the database which ones are still running.
 */
export function statementsFor(engine: Engine, schema: string, revisions: number) {
  const name = (table: string): string => `${quoteIdentifier(schema)}.${table}`
  const meta = name('meta')
  const entries = name('entries')
  const sessions = name('sessions')
  const isPostgres = engine === 'postgres'
  const isYugabyte = engine === 'yugabyte'
  const dialect = dialectOf(engine)
  const baseFormat = isPostgres ? 0 : STRIPED_FORMAT
  // The offset of a transaction's first write within its block of revisions. Read-only transactions use offset 0.
  const first = Math.min(revisions - 1, 1)
  const ms = `floor(${dialect.seconds('clock_timestamp()')} * 1000)::int8 AS ms`
  const file = `pg_relation_filenode(${literal(entries)}::regclass)`
  const checked = `store, current_setting('default_transaction_read_only') = 'on' AS reading, concat_ws('/', pg_relation_filenode(tableoid), ${file}) AS files`
  const snapshot = ['xmin', 'xmax']
    .map((bound) => `(base + pg_snapshot_${bound}(pg_current_snapshot())::text::int8) * ${revisions} AS ${bound}`)
    .join(', ')
  const place = `(SELECT oid FROM pg_database WHERE datname = current_database()) || '/' || ${literal(entries)}::regclass::oid`
  const due = (condition: string) =>
    prepared(`SELECT key, expires, octet_length(value) AS bytes FROM ${entries}
      WHERE expires BETWEEN $1::int8 AND $2::int8 AND ${condition} ORDER BY expires LIMIT $3::int8`)
  const tables = [
    `CREATE ${dialect.namespace} IF NOT EXISTS ${quoteIdentifier(schema)}`,
    `CREATE TABLE IF NOT EXISTS ${meta} (
        id int PRIMARY KEY, format int NOT NULL, store text NOT NULL, base int8 NOT NULL, restoring text)`,
    `CREATE TABLE IF NOT EXISTS ${name('collected')} (id int PRIMARY KEY, revision int8 NOT NULL)`,
    `INSERT INTO ${name('collected')} VALUES (1, 0) ON CONFLICT DO NOTHING`,
    `CREATE TABLE IF NOT EXISTS ${entries} (
        key bytea PRIMARY KEY, value bytea, version int8 NOT NULL, revision int8 NOT NULL, expires int8
        ${isPostgres ? '' : ', stripe int8'})`,
    `CREATE INDEX IF NOT EXISTS entries_expires ON ${entries} (expires ASC) ${dialect.partialIndex('expires IS NOT NULL')}`,
    `CREATE TABLE IF NOT EXISTS ${sessions} (id bytea PRIMARY KEY, changed int8 NOT NULL, record bytea NOT NULL)`,
  ]
  return {
    dialect,
    /** The parts that `stripedStatementsFor` builds on. */
    parts: { name, tables, ms },
    /** The number that is added to the formats in `FEATURES`. */
    baseFormat,
    /** A session is retired once its row's versions add up to this size. See `nextSessionRow`. */
    sessionHistoryBytesMax: isPostgres ? Number.POSITIVE_INFINITY : 16 * 1024 * 1024,
    create: [
      'BEGIN',
      `SELECT pg_advisory_xact_lock(${SCHEMA_LOCK_KEY})`,
      ...tables,
      `CREATE INDEX IF NOT EXISTS entries_revision ON ${entries} (revision)`,
      `CREATE TABLE IF NOT EXISTS ${name('turn')} ()`,
      `INSERT INTO ${meta} VALUES (1, ${FEATURES.base.postgres}, '${randomUUID()}', 0, NULL) ON CONFLICT DO NOTHING`,
      'COMMIT',
    ],
    /** Converts a store whose format is below `baseFormat`. */
    upgrade: [] as string[],
    meta: `SELECT format, store FROM ${meta}`,
    useFormatOf: (feature: SyntaxFeature | 'modules') => raiseFormat(meta, baseFormat, feature),
    findOutdated: (level: number) => (isPostgres ? findOutdated(level) : null),
    /** Returns a row if Citus is installed. */
    citus: isPostgres ? `SELECT 1 WHERE to_regclass('pg_dist_partition') IS NOT NULL` : null,
    /** Returns the names of our tables that Citus manages. `partkey` is null unless a column distributes them. */
    distributed: `SELECT logicalrelid::text AS name, partkey FROM pg_dist_partition WHERE logicalrelid IN (
      ${[meta, entries, sessions, name('collected')].map((table) => `to_regclass(${literal(table)})`).join(', ')})`,
    /**
     * Returns a row if the entries are ordered by a hash of their keys. This statement exists only for YugabyteDB,
     * because the other engines never use hash ordering.
     */
    hashed: isYugabyte
      ? `SELECT 1 FROM pg_indexes WHERE schemaname = ${literal(schema)} AND tablename = 'entries' AND indexdef LIKE '%(key HASH)%'`
      : null,
    /**
     * Returns what reveals that the data has moved to another server, or has lost writes:
     * - `used`: the highest of `$1` and the revisions of all entries and session ids.
     * - `next`: the first revision of the next transaction.
     * - `started`: when the server started.
     * - `recorded`: the value of the latest `recordTimeline`, or null.
     * - `writer`: the oids of the database and of `entries`, and that row's transaction. Restoring a dump changes them.
     * - `file`: the file of `entries`. `TRUNCATE` changes it, but so does `VACUUM FULL`.
     */
    counter: prepared(`SELECT greatest(
        (SELECT max(revision) FROM ${entries}),
        (SELECT max(substr(split_part(encode(id, 'escape'), '.', 1), 2)::int8) FROM ${sessions}
          WHERE id >= 's'::bytea AND id < 't'::bytea), $1::int8) AS used,
        (base + pg_snapshot_xmax(pg_current_snapshot())::text::int8) * ${revisions} AS next,
        (SELECT encode(record, 'escape') FROM ${sessions} WHERE id = 't'::bytea) AS recorded,
        (SELECT ${place} || '/' || xmin FROM ${sessions} WHERE id = 't'::bytea) AS writer, concat(${file}) AS file,
        extract(epoch FROM pg_postmaster_start_time())::text AS started FROM ${meta}`),
    /** Finds a row that is older than the file of `entries`. `VACUUM FULL` keeps such rows, but `TRUNCATE` does not. */
    olderEntry: `SELECT FROM (SELECT xmin AS writer FROM ${entries} LIMIT 1000) sample WHERE age(writer) >
      (SELECT age(xmin) FROM pg_class WHERE oid = ${literal(entries)}::regclass) LIMIT 1`,
    /** Identifies the server's history. The result changes when a standby is promoted, but not at a restart. */
    timeline: `SELECT system_identifier || '/' || left(pg_walfile_name(pg_current_wal_lsn()), 8) AS timeline
      FROM pg_control_system()`,
    /** Stores `$1`, its own `writer` and the `file` `$2` in a lasting row among the sessions. Version 0.9.0 reads the first two fields. */
    recordTimeline: prepared(`INSERT INTO ${sessions} (id, record, changed)
      VALUES ('t', convert_to($1::text || ' ' || ${place} || '/' || pg_current_xact_id()::xid || ' ' || $2::text, 'UTF8'), ${Number.MAX_SAFE_INTEGER})
      ON CONFLICT (id) DO UPDATE SET record = excluded.record`),
    /** Begins a transaction that waits for other such transactions, and then sees their writes. */
    beginRaising: ['BEGIN ISOLATION LEVEL READ COMMITTED', `SELECT pg_advisory_xact_lock(${SCHEMA_LOCK_KEY})`],
    /**
     * Stores `$1`, the session id of the running restore. Pass null if no restore is running. Programs cannot run
     * during a restore.
     */
    restoring: prepared(`UPDATE ${meta} SET restoring = $1::text`),
    /**
     * Advances the revision counter past `$1`, and forces the watches of all processes to reload. Restored entries keep
     * their old revisions, and lost writes leave no trace, so a watch would not see either as a change.
     */
    continueAbove: prepared(
      `WITH told AS (UPDATE ${name('collected')} SET revision = greatest(revision, $1::int8))
            UPDATE ${meta} SET base = greatest(base, $1::int8 / ${revisions} + ${CONCURRENT_MAX} - pg_current_xact_id()::text::int8)`,
    ),
    /** Returns the special sessions that record the progress of restores. */
    restores: `SELECT id, record FROM ${sessions} WHERE id >= 'b'::bytea AND id < 'c'::bytea`,
    /** Returns the special sessions that record the sources of restores. */
    sources: `SELECT id, record FROM ${sessions} WHERE id >= 'o'::bytea AND id < 'p'::bytea`,
    /** The settings for a backup, whose transaction may sit idle while it waits for the client. */
    backupSettings: [...dialect.idleTimeout(90_000), ...(isPostgres || isYugabyte ? ['SET enable_seqscan = on'] : [])],
    /**
     * Returns the number of keys (`entries`), the number of keys with an expiry time (`expiring`), the highest revision
     * (`revision`) and the database server's current time (`ms`).
     */
    contents: `SELECT count(*) AS entries, count(expires) AS expiring, coalesce(max(revision), 0) AS revision, ${ms}
      FROM ${entries} WHERE value IS NOT NULL`,
    settings: [
      // Time out abandoned transactions, so that they do not block other transactions.
      ...dialect.idleTimeout(10_000),
      // Disable sequential scans, because reading the whole table would conflict with every transaction that writes.
      ...(isPostgres || isYugabyte ? ['SET enable_seqscan = off'] : []),
      // Disable JIT compilation. Some statements cannot avoid a sequential scan, and `enable_seqscan = off` gives them
      // a huge cost estimate. That estimate would trigger JIT compilation on every run.
      ...(isPostgres ? ['SET jit = off'] : []),
    ],
    /**
     * Begins a serializable transaction.
     *
     * On a single PostgreSQL primary, we also get strict serializability. If A commits before B begins, then B's
     * snapshot includes A's writes, and A is ordered before B.
     */
    begin: 'BEGIN ISOLATION LEVEL SERIALIZABLE',
    beginReading: BEGIN_READ_ONLY,
    /**
     * Takes an exclusive lock, so that competing transactions run one at a time. This must come before the first query.
     * Otherwise the transaction would take its snapshot before it has the lock.
     */
    takeTurn: `LOCK TABLE ${name('turn')} IN EXCLUSIVE MODE`,
    /**
     * Reads the metadata that a transaction starts with:
     * - `store`: the store id.
     * - `restoring`: the session id of the running restore, if any.
     * - `ms`: the server's time.
     * - `revision`: the first revision assigned to this transaction.
     * - `reading`: whether the server has become read-only.
     * - `file`: the table's file, which a restore from a dump replaces.
     * - `xmin`, `xmax`: the snapshot's bounds, as revisions.
     */
    head: prepared(
      `SELECT ${ms}, ${checked}, restoring, ${snapshot}, (base + pg_current_xact_id()::text::int8) * ${revisions} + ${first} AS revision FROM ${meta}`,
    ),
    /**
     * The read-only variant of `head`. All writes with a revision lower than the returned `revision` have already
     * committed and are visible to this transaction.
     */
    readingHead: prepared(
      `SELECT ${ms}, ${checked}, restoring, ${snapshot}, (base + pg_snapshot_xmin(pg_current_snapshot())::text::int8) * ${revisions} AS revision
            FROM ${meta} WHERE id = 1`,
    ),
    /** Returns the entries for the array of keys in `$1`. */
    entries: prepared(`SELECT key, value, version, revision, expires FROM ${entries} WHERE key = ANY($1::bytea[])`),
    /** Like `entries`, but omits each value that is larger than `$2` bytes, and adds the column `bytes`. */
    smallEntries: prepared(`SELECT key, CASE WHEN octet_length(value) <= $2::int8 THEN value END AS value,
        octet_length(value) AS bytes, version, revision, expires FROM ${entries} WHERE key = ANY($1::bytea[])`),
    /**
     * Returns up to `$3` entries, from the key `$1` (inclusive) to the key `$2` (exclusive). The result is also limited
     * by `RANGE_BYTES`.
     */
    range: prepared(rangeOf(entries, 'key')),
    /** The revisions of the entries from the key `$1` to the key `$2`, which reveal a change without reading a value. */
    rangeRevisions: prepared(
      `SELECT revision FROM ${entries} WHERE key >= $1::bytea AND key < $2::bytea AND value IS NOT NULL ORDER BY key`,
    ),
    /** Like `range`, in descending key order. */
    rangeBack: prepared(rangeOf(entries, 'key DESC')),
    /**
     * Returns the entries and tombstones whose revisions are in the given ranges, in revision order. The parameters
     * are:
     * - `$1`: an array with the first revision of each range.
     * - `$2`: an array with the last revision of each range.
     * - `$3`, `$4`: the (revision, key) pair to resume after.
     * - `$5`, `$6`: the key range, `$5 <= key < $6`.
     * - `$7`: the row limit.
     */
    changes: prepared(`SELECT changed.* FROM unnest($1::int8[], $2::int8[]) AS unseen (first, last), LATERAL (
            SELECT key, value, version, revision, expires FROM ${entries}
            WHERE revision BETWEEN greatest(first, $3::int8) AND last AND (revision, key) > ($3::int8, $4::bytea)
              AND key >= $5::bytea AND key < $6::bytea ORDER BY revision, key LIMIT $7::int8) AS changed
          ORDER BY revision, key LIMIT $7::int8`),
    /** Like `changes`, for all keys and without their values. `$5` is the row limit. */
    names: prepared(`SELECT changed.* FROM unnest($1::int8[], $2::int8[]) AS unseen (first, last), LATERAL (
            SELECT key, revision FROM ${entries}
            WHERE revision BETWEEN greatest(first, $3::int8) AND last AND (revision, key) > ($3::int8, $4::bytea)
            ORDER BY revision, key LIMIT $5::int8) AS changed
          ORDER BY revision, key LIMIT $5::int8`),
    /**
     * Reports which transactions have finished and which are still running:
     * - `ms`, `store`, `revision`, `reading`, `file`: the same as in `readingHead`.
     * - `next`: one more than the highest revision reserved by a finished transaction.
     * - `unassigned`: the lowest revision that a future transaction can get.
     * - `running`: the first revision of each running transaction.
     *
     * The query uses `age()` to find the next unused transaction id. This works only if the calling transaction has not
     * been assigned an id.
     */
    horizon:
      prepared(`SELECT ${ms}, ${checked}, (base + pg_snapshot_xmin(pg_current_snapshot())::text::int8) * ${revisions} AS revision,
            (base + next_id::text::int8 + age(next_id::xid)) * ${revisions} AS unassigned,
            (base + next_id::text::int8) * ${revisions} AS next, ARRAY(
              SELECT (base + xip::text::int8) * ${revisions} FROM pg_snapshot_xip(pg_current_snapshot()) AS xip) AS running
          FROM ${meta}, pg_snapshot_xmax(pg_current_snapshot()) AS next_id WHERE id = 1`),
    /**
     * Returns a lower bound on the revisions that can be written by Decree transactions that are still running.
     *
     * The query recognizes Decree's transactions by their lock on the `meta` table, which they always take before
     * obtaining a transaction id. If a transaction finishes before we can inspect its locks, we conservatively assume
     * that it belonged to Decree.
     */
    floor: prepared(`WITH held AS MATERIALIZED (SELECT * FROM pg_locks WHERE granted), foreigners AS (
            SELECT transactionid::text::int8 AS id FROM held AS own WHERE locktype = 'transactionid' AND mode = 'ExclusiveLock'
              AND NOT EXISTS (SELECT FROM held WHERE virtualtransaction = own.virtualtransaction AND relation = ${literal(meta)}::regclass))
          SELECT (base + coalesce(
              (SELECT min(xip::text::int8) FROM pg_snapshot_xip(pg_current_snapshot()) AS xip
                WHERE xip::text::int8 % 4294967296 NOT IN (SELECT id FROM foreigners)),
              pg_snapshot_xmax(pg_current_snapshot())::text::int8)) * ${revisions} AS floor
          FROM ${meta} WHERE id = 1`),
    /** Returns the `revision` up to which tombstones may have been dropped. */
    collected: `SELECT revision FROM ${name('collected')}`,
    /** Returns the sessions for the array of ids in `$1`. */
    sessions: prepared(`SELECT id, record FROM ${sessions} WHERE id = ANY($1::bytea[])`),
    /** Upserts entries from parallel arrays of keys, values, versions, revisions and expiry times. */
    writeEntries: prepared(`INSERT INTO ${entries} (key, value, version, revision, expires)
        SELECT unnest($1::bytea[]), unnest($2::bytea[]), unnest($3::int8[]), unnest($4::int8[]), unnest($5::int8[])
        ON CONFLICT (key) DO UPDATE SET value = excluded.value, version = excluded.version,
          revision = excluded.revision, expires = excluded.expires`),
    /** Upserts sessions from parallel arrays of ids and records. `$3` is the time of the change. */
    writeSessions:
      prepared(`INSERT INTO ${sessions} (id, record, changed) SELECT unnest($1::bytea[]), unnest($2::bytea[]), $3::int8
        ${dialect.avoidScan} ON CONFLICT (id) DO UPDATE SET record = excluded.record, changed = excluded.changed`),
    /**
     * Returns the entry count (`entries`), the session count (`sessions`), and the combined size of the two tables
     * (`bytes`). For large tables, the counts are estimates.
     */
    usage: isPostgres
      ? `SELECT ${countOf(entries, 'value IS NOT NULL')} AS entries, ${countOf(sessions, 'true')} AS sessions,
        pg_total_relation_size(${literal(entries)}) + pg_total_relation_size(${literal(sessions)}) AS bytes`
      : null,
    /** Returns up to `$3` keys that expire between the times `$1` and `$2`, oldest first. */
    expired: due('value IS NOT NULL'),
    /** Like `expired`, for tombstones. */
    oldTombstones: due('value IS NULL'),
    /** Deletes the tombstones among the keys `$1` that are due at the time `$2`. `+ 0` rules out the index of times. */
    dropTombstones: prepared(`WITH gone AS (
        DELETE FROM ${entries} WHERE key = ANY($1::bytea[]) AND value IS NULL AND expires + 0 <= $2::int8 RETURNING revision)
      UPDATE ${name('collected')} AS c SET revision = greatest(c.revision, total.revision)
      FROM (SELECT max(revision) AS revision FROM gone) AS total WHERE total.revision IS NOT NULL`),
    /**
     * Takes or renews the right to sweep for the process `$1` at the time `$2`. Returns no row if another process has
     * renewed it within `$3` ms. The right is a row among the sessions.
     */
    claimSweep: prepared(`INSERT INTO ${sessions} AS held (id, record, changed) SELECT 'w'::bytea, $1::bytea, $2::int8
      ${dialect.avoidScan} ON CONFLICT (id) DO UPDATE SET record = excluded.record, changed = excluded.changed
      WHERE held.record = excluded.record OR abs(held.changed - $2::int8) > $3::int8 RETURNING id`),
    /** Returns the `id` and the time of the last change (`changed`) of the `$2` sessions after the id `$1`. */
    sessionTimes: prepared(`SELECT id, changed FROM ${sessions} WHERE id > $1::bytea ORDER BY id LIMIT $2::int8`),
    /** Deletes the sessions among the ids `$1` that have not changed since the time `$2`. */
    dropSessions: prepared(`DELETE FROM ${sessions} WHERE id = ANY($1::bytea[]) AND changed < $2::int8`),
  }
}

/** Defines a prepared statement. Its name is a hash of its text, so that different statements never share a name. */
export function prepared(text: string): Statement {
  return { name: `decree ${hash('sha256', text, 'hex').slice(0, 16)}`, text }
}

function rangeOf(entries: string, order: string): string {
  return `SELECT key, value, version, revision, expires FROM (
      SELECT *, sum(octet_length(value)) OVER (ORDER BY ${order}) AS total FROM (
        SELECT key, value, version, revision, expires FROM ${entries}
        WHERE key >= $1::bytea AND key < $2::bytea AND value IS NOT NULL ORDER BY ${order} LIMIT $3::int8) AS first) AS summed
    WHERE total - octet_length(value) < ${RANGE_BYTES} ORDER BY ${order}`
}

/** Tables up to this size are counted exactly, which takes a few milliseconds. */
const EXACT_COUNT_BYTES_MAX = 8 * 1024 * 1024

function countOf(table: string, condition: string): string {
  return `CASE WHEN pg_relation_size(${literal(table)}) <= ${EXACT_COUNT_BYTES_MAX} THEN (SELECT count(*) FROM ${table} WHERE ${condition})
    ELSE (SELECT reltuples::int8 FROM pg_class WHERE oid = ${literal(table)}::regclass) END`
}

/** Quotes an SQL string literal. */
function literal(text: string): string {
  return `'${text.replaceAll("'", "''")}'`
}

/** Quotes an SQL identifier. */
export function quoteIdentifier(identifier: string): string {
  return `"${identifier.replaceAll('"', '""')}"`
}
