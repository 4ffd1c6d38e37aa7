import { randomUUID } from 'node:crypto'
import { FEATURES } from '../../proto/wire/features.ts'
import type { Engine } from './dialect.ts'
import {
  prepared,
  REVISIONS_PER_TRANSACTION,
  STRIPED_FORMAT,
  STRIPED_PREFIX,
  STRIPED_REVISIONS,
  STRIPES,
  statementsFor,
} from './statements.ts'

/** The statements that only `StripedOrdering` uses. */
export type StripeStatements = ReturnType<typeof stripedStatementsFor>['stripes']

/** Builds the SQL statements for a distributed database. See `statementsFor` and docs/internals/stripes.md. */
export function stripedStatementsFor(engine: Engine, schema: string) {
  const common = statementsFor(engine, schema, STRIPED_REVISIONS)
  const { dialect } = common
  const { name, tables, ms } = common.parts
  const meta = name('meta')
  const entries = name('entries')
  const stripes = name('stripes')
  const collected = name('collected')
  const blocks = `array_to_string(ARRAY(SELECT block FROM ${stripes} ORDER BY id), ',') AS blocks`
  const barrier = prepared(`SELECT ${blocks}`)
  const takeTurn = dialect.queueFor(`UPDATE ${name('turn')} SET taken = true WHERE id = 1`, name)
  const addStripes = [
    `ALTER TABLE ${entries} ADD COLUMN IF NOT EXISTS stripe int8`,
    // An index that began with the revision would send all writes to the server that stores its end.
    `CREATE INDEX IF NOT EXISTS entries_stripe ON ${entries} (stripe ASC, revision ASC, key ASC)`,
    `CREATE TABLE IF NOT EXISTS ${name('turn')} (id int8 PRIMARY KEY, taken bool)`,
    `INSERT INTO ${name('turn')} VALUES (1, true) ON CONFLICT DO NOTHING`,
    ...dialect.createQueue(name),
    `CREATE TABLE IF NOT EXISTS ${stripes} (id int8 PRIMARY KEY, block int8 NOT NULL)`,
    `INSERT INTO ${stripes} SELECT generate_series(0, ${STRIPES - 1}), 0 ON CONFLICT DO NOTHING`,
  ]
  /** Matches the unseen revisions. The parameters from `$first` onwards are the first such revision of each stripe. */
  const isUnseen = (first: number): string =>
    Array.from({ length: STRIPES }, (_, id) => `stripe = ${id} AND revision >= $${first + id}::int8`).join(' OR ')
  /**
   * Adds the columns of `horizon`, and `collected`, to every row of a query. An empty result becomes one row without a
   * key. The database retries a single statement until it succeeds, whereas a transaction of several could fail whenever
   * a write commits between them.
   */
  const withHorizon = (query: string, order: string) =>
    prepared(`SELECT store, ${blocks}, (${common.collected}) AS collected, found.*
      FROM ${meta} LEFT JOIN (${query}) AS found ON true ORDER BY ${order}`)
  return {
    ...common,
    create: [
      // Make YugabyteDB order the tables by key. In a table that is ordered by hash, a range scan reads every row.
      turnOff('yb_use_hash_splitting_by_default'),
      ...tables,
      ...addStripes,
      `INSERT INTO ${meta} VALUES (1, ${STRIPED_FORMAT + FEATURES.base.postgres}, '${STRIPED_PREFIX}${randomUUID()}', 0, NULL)
        ON CONFLICT DO NOTHING`,
    ],
    /**
     * Converts a store of version 0.3.0 or earlier, which took its blocks from `meta.base` and a sequence. Existing
     * entries have no stripe, so watches cannot start before the conversion.
     */
    upgrade: [
      ...addStripes,
      `${common.begin};
      UPDATE ${meta} SET format = format + ${STRIPED_FORMAT}, store = '${STRIPED_PREFIX}' || store,
        base = (greatest(base, (SELECT last_value FROM ${name('revisions')})) + 1) * ${REVISIONS_PER_TRANSACTION / STRIPED_REVISIONS}
        WHERE format < ${STRIPED_FORMAT};
      UPDATE ${stripes} SET block = greatest(block, (SELECT base FROM ${meta}));
      UPDATE ${collected} SET revision = greatest(revision, (SELECT base FROM ${meta}) * ${STRIPED_REVISIONS});
      COMMIT`,
    ],
    settings: [
      ...common.settings,
      // The barrier must read current data, and must do so from the CockroachDB node that we are connected to.
      turnOff('default_transaction_use_follower_reads'),
      turnOff('distsql'),
      // Our updates serve as locks, so they must take effect before the commit.
      turnOff('kv_transaction_buffered_writes_enabled'),
      // On YugabyteDB, this would make the barrier lock the stripes.
      ...(engine === 'yugabyte' ? [] : [`SET default_transaction_isolation = 'serializable'`]),
    ],
    takeTurn,
    /** Returns `ms`, `store`, `restoring`, and the `block` of stripe `$1`. */
    head: prepared(`SELECT ${ms}, store, restoring, (SELECT block FROM ${stripes} WHERE id = $1::int8) AS block
      FROM ${meta} WHERE id = 1`),
    readingHead: prepared(`SELECT ${ms}, store, restoring FROM ${meta} WHERE id = 1`),
    horizon: prepared(`SELECT ${ms}, store, ${blocks} FROM ${meta} WHERE id = 1`),
    // On CockroachDB, `/` returns a decimal.
    continueAbove: prepared(`WITH told AS (
        UPDATE ${collected} SET revision = greatest(revision, $1::int8) WHERE id = 1 RETURNING id)
      UPDATE ${stripes} SET block = greatest(block, div($1::int8, ${STRIPED_REVISIONS})::int8)
      WHERE EXISTS (SELECT id FROM told)`),
    /** `$6` is the writer's stripe. */
    writeEntries: prepared(`INSERT INTO ${entries} (key, value, version, revision, expires, stripe)
      SELECT unnest($1::bytea[]), unnest($2::bytea[]), unnest($3::int8[]), unnest($4::int8[]), unnest($5::int8[]), $6::int8
      ${dialect.avoidScan} ON CONFLICT (key) DO UPDATE SET value = excluded.value, version = excluded.version,
        revision = excluded.revision, expires = excluded.expires, stripe = excluded.stripe`),
    stripes: {
      /** Returns the `blocks` of all stripes. The connection's next transaction is ordered after all earlier commits. */
      barrier,
      /** Like `takeTurn`, but also locks all stripes, so that no other batch can begin or commit. */
      takeAll: `${takeTurn}; UPDATE ${stripes} SET block = block WHERE id >= 0`,
      /** Raises stripe `$1` to at least the block `$2`. */
      raise: prepared(`UPDATE ${stripes} SET block = greatest(block, $2::int8) WHERE id = $1::int8`),
      /** Raises the stripes in the array `$1` to the block `$3`, unless they have passed the lower block `$2`. */
      raiseIdle: prepared(`UPDATE ${stripes} SET block = $3::int8 WHERE id = ANY($1::int8[]) AND block <= $2::int8`),
      range: withHorizon(common.range.text, 'key'),
      /** Like `changes`, for all keys and without their values. `$3` is the row limit. */
      names: withHorizon(
        `SELECT key, revision, stripe FROM ${entries}
          WHERE (${isUnseen(4)}) AND (revision <> $1::int8 OR key > $2::bytea)
          ORDER BY stripe, revision, key LIMIT $3::int8`,
        'revision, key',
      ),
      /**
       * Returns up to `$5` entries and tombstones with unseen revisions and `$3 <= key < $4`. Pages follow the order of
       * the index. `$1` and `$2` are the revision and key at which the previous page ended.
       */
      changes: withHorizon(
        `SELECT key, value, version, revision, expires, stripe FROM ${entries}
          WHERE (${isUnseen(6)}) AND (revision <> $1::int8 OR key > $2::bytea) AND key >= $3::bytea AND key < $4::bytea
          ORDER BY stripe, revision, key LIMIT $5::int8`,
        'revision, key',
      ),
    },
  }
}

/** Turns off a session setting that only some databases or versions have. */
function turnOff(setting: string): string {
  return `SELECT set_config('${setting}', 'off', false) WHERE current_setting('${setting}', true) IS NOT NULL`
}
