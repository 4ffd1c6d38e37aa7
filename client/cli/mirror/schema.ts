// Creates, checks and upgrades the objects that belong to no single relation. See docs/internals/formats.md.
import { invalid } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import { Refusal } from './refusal.ts'
import { CONVERSIONS, identifier, literal, type Relation } from './relations.ts'
import { STRAY, tableName, tablesOf } from './statements.ts'
import { type Target, WHOLE_TABLE_MS_MAX } from './target.ts'

export const FORMAT = 3
/** Like the `_raw_` and `_archive_` tables, these contain undeclared fields or keys. */
export const PRIVATE_TABLES = ['_moving', '_set_aside', '_unstorable']

/** What Decree's records call the schema. */
export interface Identity {
  readonly id: string
  readonly module: string
}

interface Found {
  /** The owner of the mirror's tables, or else of the schema. */
  readonly owner: string
  readonly mayAct: boolean
  readonly isOurs: boolean
  readonly isEmpty: boolean
}

/**
 * Checks that the schema is a copy of `module`, or can become one, and assumes the role of its owner. New tables would
 * otherwise belong to the role that runs the command. Returns the schema's format, which is 0 before the first run.
 */
export async function enterSchema(target: Target, module: string): Promise<number> {
  const { subject } = target
  const [server] = await target.query<{ usable: boolean }>(
    `SELECT getdatabaseencoding() = 'UTF8' AND current_setting('server_version_num')::int >= 130000 AS usable`,
  )
  if (!server?.usable) throw invalid(`${subject} needs PostgreSQL 13 or newer, with the encoding UTF8`)
  const [found] = await target.query<Found>(
    `SELECT pg_get_userbyid(owner) AS owner, pg_has_role(owner, 'MEMBER') AS "mayAct", c.oid IS NOT NULL AS "isOurs",
        NOT EXISTS (SELECT FROM pg_class WHERE relnamespace = n.oid) AS "isEmpty"
      FROM pg_namespace n LEFT JOIN pg_class c ON relnamespace = n.oid AND relname = '_decree_mirror',
        coalesce(relowner, nspowner) owner WHERE nspname = $1`,
    [target.schema],
  )
  if (found?.mayAct) await target.set(`ROLE ${identifier(found.owner)}`)
  if (found === undefined || found.isEmpty) return 0
  if (!found.isOurs)
    throw invalid(`${subject} is not empty, and was not created by mirror; choose another one with --schema`)
  if (!found.mayAct)
    throw new DecreeError('not_allowed', `${subject} belongs to ${found.owner}; connect as that role or as a member`)
  const [stored] = await target.query<{ format: number; module: string }>(
    `SELECT format, module FROM ${identifier(target.schema)}._decree_mirror`,
  )
  if (stored === undefined) throw invalid(`${subject} has no row in _decree_mirror; restore the schema with its data`)
  if (stored.format > FORMAT) throw new DecreeError('version_mismatch', `${subject} needs a newer decree-client`)
  if (stored.module !== module)
    throw invalid(`${subject} is a copy of the module ${stored.module}; choose another one with --schema`)
  return stored.format
}

/** Creates or upgrades a schema that has the given format. The caller must hold its lock, and commit durably. */
export async function prepareSchema(target: Target, module: string, format: number): Promise<void> {
  if (format === 0) await createFormat1(target, module)
  const upgrades = [...(format < 2 ? toFormat2(target.schema) : []), ...(format < 3 ? TO_FORMAT_3 : [])]
  if (upgrades.length > 0 && !(await target.alter(upgrades)))
    throw new DecreeError('unreachable', `${target.subject} needs an upgrade, but a query is using it`)
  // NULL means that the history is unknown. A new schema has no history yet.
  if (format === 0) await target.query(`UPDATE _status SET history = '0'`)
  // Default privileges may have opened the new tables.
  if (format < 2) for (const table of PRIVATE_TABLES) await restrict(target, table)
  // A commit that was interrupted while it waited for a standby is visible, but a failover can still lose it.
  await target.query('UPDATE _moving SET batch = batch')
}

async function createFormat1(target: Target, module: string): Promise<void> {
  // Even with IF NOT EXISTS, CREATE SCHEMA needs a right on the database.
  const existing = await target.query('SELECT FROM pg_namespace WHERE nspname = $1', [target.schema])
  if (existing.length === 0) await target.query(`CREATE SCHEMA ${identifier(target.schema)}`)
  const functions = Object.entries(CONVERSIONS).map(
    ([type, body]) =>
      `CREATE FUNCTION _${type}(jsonb) RETURNS ${type} LANGUAGE sql IMMUTABLE PARALLEL SAFE AS ${literal(`SELECT ${body}`)}`,
  )
  // The qualified name turns a missing right on the schema into a clear error.
  await target.query(`CREATE TABLE ${identifier(target.schema)}._decree_mirror
      (module text PRIMARY KEY, format int NOT NULL, relations text NOT NULL);
    INSERT INTO _decree_mirror VALUES (${literal(module)}, 1, '[]');
    CREATE TABLE _status (module text PRIMARY KEY, position text NOT NULL, revision bigint, current_at timestamptz);
    INSERT INTO _status VALUES (${literal(module)}, '0');
    CREATE TABLE _unstorable (key text COLLATE "C" PRIMARY KEY, relation text NOT NULL, problem text NOT NULL);
    ${functions.join(';')}`)
}

function trigger(name: string, body: string): string {
  return `CREATE FUNCTION ${name}() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog AS $$ BEGIN
    PERFORM set_config('search_path', quote_ident(TG_TABLE_SCHEMA), true); ${body}; RETURN NULL; END $$`
}

function toFormat2(schema: string): readonly string[] {
  return [
    'ALTER TABLE _status ADD complete boolean NOT NULL DEFAULT false',
    'ALTER TABLE _decree_mirror ADD id text, ADD problems text, ADD rebuild boolean NOT NULL DEFAULT false',
    // A random id would make a restored schema of format 1 look like a second copy, which may delete archived records.
    `UPDATE _decree_mirror SET id = ${literal(schema)}`,
    `CREATE TABLE _archives (relation text PRIMARY KEY, records bigint NOT NULL DEFAULT 0, archived_before timestamptz,
      problem text, checksum bigint NOT NULL DEFAULT 0, batch bigint NOT NULL DEFAULT 0)`,
    'CREATE TABLE _moving (relation text PRIMARY KEY, batch text NOT NULL)',
    'CREATE TABLE _set_aside (relation text NOT NULL, key text COLLATE "C" NOT NULL, parts jsonb, value jsonb)',
    trigger(
      '_truncated',
      `UPDATE _status SET position = '0', revision = NULL, current_at = NULL, complete = false;
        UPDATE _decree_mirror SET rebuild = true`,
    ),
  ]
}

const TO_FORMAT_3 = [
  `ALTER TABLE _status ADD history text; UPDATE _status SET history = nullif(position, '0')`,
  'ALTER TABLE _decree_mirror ADD keys text[], ADD servers text[]; UPDATE _decree_mirror SET format = 3',
  `ALTER TABLE _archives ADD doubt text, ADD moved bigint NOT NULL DEFAULT 0, ADD skipped jsonb NOT NULL DEFAULT '[]',
    ADD next bigint NOT NULL DEFAULT 0, ADD counted oid;
    UPDATE _archives SET moved = records, archived_before = CASE WHEN batch > 0 THEN archived_before END`,
  'ALTER TABLE _set_aside ADD batch bigint, ADD hash int, ADD place int; CREATE INDEX ON _set_aside (batch)',
  'CREATE TABLE _amendments (relation text NOT NULL, batch bigint, records bigint NOT NULL, checksum bigint NOT NULL)',
  'CREATE TABLE _notices (relation text NOT NULL, problem text NOT NULL)',
  // A publication of all tables forbids deletions from a table that has no replica identity.
  'ALTER TABLE _notices REPLICA IDENTITY FULL; ALTER TABLE _set_aside REPLICA IDENTITY FULL',
  'DROP FUNCTION IF EXISTS _count_archived CASCADE',
  // A migration would miss the pending batch. Once the rows have changed, an update may be their repair.
  trigger(
    '_changed',
    `IF TG_OP = 'UPDATE' AND EXISTS (SELECT FROM _moving JOIN _archives USING (relation) WHERE relation = TG_ARGV[0] AND counted IS NOT NULL)
      THEN RAISE 'a batch has yet to reach this table; stop the mirror, and run it once without --archive'; END IF;
      UPDATE _archives SET counted = NULL WHERE relation = TG_ARGV[0]`,
  ),
]

/** Returns what the schema has stored about itself. `selected` is null if all keys are. */
export async function readSchema(target: Target) {
  const [row] = await target.query<{ row: Identity & { relations: string; keys?: string[] | null } }>(
    'SELECT to_jsonb(m) AS row FROM _decree_mirror m',
  )
  const { id = '', module = '', relations = '[]', keys = null } = row?.row ?? {}
  // Format 2 has not stored a declaration's later names.
  const named = (JSON.parse(relations) as Relation[]).map((each) => ({
    ...each,
    declared: each.declared ?? each.key.name,
  }))
  // A restore adds the primary keys last. It duplicates the rows of a table that it could not drop.
  const [unkeyed] = await target.query<{ name: string }>(
    `SELECT name FROM unnest($1::text[]) name WHERE to_regclass(name) IS NOT NULL
      AND NOT EXISTS (SELECT FROM pg_index WHERE indrelid = to_regclass(name) AND indisprimary)`,
    [named.flatMap((relation) => Object.values(tablesOf(relation)))],
  )
  // A restore into an existing schema keeps that schema's list of relations.
  const [unknown] = await target.query<{ name: string }>(
    `SELECT relname AS name FROM pg_class c JOIN pg_trigger ON tgrelid = c.oid WHERE tgname = 'written'
      AND pg_table_is_visible(c.oid) AND relname ~ '^_typed_' AND relname <> ALL($1)`,
    [named.map(({ name }) => tableName('typed', name))],
  )
  const table = unkeyed ?? unknown
  if (table !== undefined) {
    const fault = unkeyed ? 'has no primary key' : 'is unknown to the mirror'
    const advice =
      'if a restore has failed, stop the mirror, rename the schema, restore the dump again, and recreate your own views'
    throw invalid(`the table ${table.name} of ${target.subject} ${fault}, so its rows may be wrong; ${advice}`)
  }
  return { identity: { id, module }, relations: named, selected: keys }
}

/** Bits of `pg_trigger.tgtype`. */
const BEFORE_EACH_ROW = 3
/** Matches `viewQuery`, as PostgreSQL prints it, once the quoted names have been removed. */
const VIEW_PATTERN = String.raw`^[\w\s,.]*WHERE \('[\w.]*'::regclass IS NOT NULL\);$`

/**
 * Throws a Refusal if SQL has made a table unsafe. Some statements identify a row by its ctid, which is unique only
 * within a partition. No trigger reports the rows that a foreign key changes in the mirror's own session, and a reload
 * would cascade to the user's tables.
 */
export async function checkTables(target: Target, relations: readonly Relation[]): Promise<void> {
  const tables = relations.map(tablesOf)
  const [found] = await target.query<{ name: string; fault: string }>(
    `SELECT name, fault FROM unnest($1::text[], $2::text[]) t (name, view) JOIN pg_class c ON c.oid = to_regclass(name), LATERAL (
        SELECT 'is unlogged, so a crash would empty it; stop the service, make it logged, and run --rebuild' WHERE relpersistence <> 'p'
        UNION ALL SELECT 'has partitions, or is one; move its rows to an ordinary table' FROM pg_inherits
          WHERE inhparent = c.oid OR inhrelid = c.oid
        UNION ALL SELECT format('is part of the foreign key %I, which would change or delete rows; drop that', conname)
          FROM pg_constraint WHERE c.oid IN (conrelid, confrelid) AND contype = 'f' AND NOT ARRAY[confdeltype, confupdtype] <@ '{a,r}'
        UNION ALL SELECT format('has the trigger %I, which could skip or change its rows; drop that, or run it AFTER', tgname)
          FROM pg_trigger WHERE tgrelid = c.oid AND tgtype & ${BEFORE_EACH_ROW} = ${BEFORE_EACH_ROW} AND tgenabled <> 'D'
        UNION ALL SELECT format('has the rule %I, which could skip its rows; drop that', rulename)
          FROM pg_rewrite WHERE ev_class = c.oid AND is_instead
        UNION ALL SELECT 'has been replaced, and its view reads the old one; run --rebuild, and if that fails, drop the view' FROM pg_rewrite r
          WHERE ev_class = to_regclass(view) AND rulename = '_RETURN'
            AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = r.tableoid AND objid = r.oid AND refobjid = c.oid)
        UNION ALL SELECT format('no longer has the mirror''s own view; drop or rename %s, and run the mirror again', view)
          FROM pg_class v WHERE v.oid = to_regclass(view)
            AND (relkind = 'v' AND regexp_replace(pg_get_viewdef(v.oid), '"[^"]*"', '', 'g') ~ ${literal(VIEW_PATTERN)}) IS NOT TRUE
      ) faults (fault)`,
    [
      [...tables.map(({ typed }) => typed), ...tables.flatMap(({ raw, archive }) => [raw, archive]), ...PRIVATE_TABLES],
      relations.map(({ name, shown }) => (shown ? identifier(name) : null)),
    ],
  )
  if (found !== undefined) throw new Refusal(`the table ${found.name} of ${target.subject} ${found.fault}`)
}

/** Returns the roles besides the owner that have `privilege` on a table, or any privilege, as SQL names. */
export async function granteesOf(target: Target, table: string, privilege = '%'): Promise<readonly string[]> {
  const rows = await target.query<{ role: string }>(
    `SELECT DISTINCT CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS role
      FROM pg_class, aclexplode(relacl) WHERE oid = $1::regclass AND grantee <> relowner AND privilege_type LIKE $2`,
    [table, privilege],
  )
  return rows.map(({ role }) => role)
}

/** Revokes all grants on a table that contains undeclared fields or keys, and returns the roles that had any. */
export async function restrict(target: Target, table: string): Promise<readonly string[]> {
  const roles = await granteesOf(target, table)
  if (roles.length > 0) await target.query(`REVOKE ALL ON ${table} FROM ${roles.join()}`)
  return roles
}

/** The state of the copy, as its queries see it. */
export interface Status {
  readonly position: string
  readonly revision: number
  /** The number of records in `_problems`, and its entries that concern no single record. */
  readonly records: number
  readonly others: readonly string[]
}

export async function readStatus(target: Target): Promise<Status> {
  const [status] = await target.query<Status>(
    `SELECT position, revision::float8, records, others FROM _status, (SELECT (count(DISTINCT key) + count(*) FILTER (WHERE problem = $1))::float8 AS records,
      coalesce(array_agg(problem) FILTER (WHERE key IS NULL AND problem <> $1), '{}') AS others FROM _problems) problems`,
    [STRAY],
    WHOLE_TABLE_MS_MAX,
  )
  if (status === undefined) throw invalid(`_status is empty in ${target.subject}`)
  return status
}

/** Makes the mirror that has the lock, or the next one, copy all records again. `rebuild` includes the archives' columns. */
export async function requestReload(target: Target, rebuild: boolean): Promise<void> {
  await target.query('UPDATE _decree_mirror SET rebuild = rebuild OR $1', [rebuild], WHOLE_TABLE_MS_MAX)
  await target.query(`UPDATE _status SET position = '0'; DELETE FROM _notices`, [], WHOLE_TABLE_MS_MAX)
}
