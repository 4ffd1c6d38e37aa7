// Creates, checks and upgrades the objects that belong to no single relation. See docs/internals/formats.md.
import { invalid } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import { CONVERSIONS, identifier, literal } from './relations.ts'
import { type Target, WHOLE_TABLE_MS_MAX } from './target.ts'

const FORMAT = 2

interface Found {
  /** The owner of the mirror's tables, or else of the schema. */
  readonly owner: string
  readonly mayAct: boolean
  readonly isOurs: boolean
  readonly isEmpty: boolean
}

/**
 * Checks that the schema is a copy of `module`, or can become one, and assumes the role of its owner. New tables would
 * otherwise belong to whoever has run the command. Returns the schema's format, which is 0 before the first run.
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
  if (stored === undefined || stored.format > FORMAT)
    throw new DecreeError('version_mismatch', `${subject} needs a newer decree-client`)
  if (stored.module !== module)
    throw invalid(`${subject} is a copy of the module ${stored.module}; choose another one with --schema`)
  return stored.format
}

/** Like `enterSchema`, for commands that run beside the mirror. */
export async function enterExistingSchema(target: Target, module: string): Promise<void> {
  if ((await enterSchema(target, module)) !== FORMAT)
    throw invalid(`${target.subject} is missing or needs an upgrade; run mirror without this option first`)
}

/** Locks the schema, and creates or upgrades it. Returns false if another mirror is using it. */
export async function claimSchema(target: Target, module: string): Promise<boolean> {
  const isLocked = await target.lock()
  const format = await enterSchema(target, module)
  if (!isLocked) return false
  if (format === 0) await createFormat1(target, module)
  if (format < FORMAT) {
    if (!(await target.alter(upgradeStatements(target.schema))))
      throw new DecreeError('unreachable', `${target.subject} needs an upgrade, but a query is using _status`)
    await restrict(target, '_moving')
    await restrict(target, '_set_aside')
  }
  // A commit that was interrupted while it waited for a standby is visible, but a failover can still lose it.
  await target.query('UPDATE _moving SET batch = batch')
  await target.commitDurably()
  return true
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

function upgradeStatements(schema: string): readonly string[] {
  const trigger = (name: string, body: string) =>
    `CREATE FUNCTION ${name}() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog AS $$ BEGIN
      PERFORM set_config('search_path', quote_ident(TG_TABLE_SCHEMA), true); ${body}; RETURN NULL; END $$`
  return [
    'ALTER TABLE _status ADD complete boolean NOT NULL DEFAULT false',
    'ALTER TABLE _decree_mirror ADD id text, ADD problems text, ADD rebuild boolean NOT NULL DEFAULT false',
    // A random id would make a restored schema of format 1 look like a second copy, which may delete archived records.
    `UPDATE _decree_mirror SET format = ${FORMAT}, id = ${literal(schema)}`,
    `CREATE TABLE _archives (relation text PRIMARY KEY, records bigint NOT NULL DEFAULT 0, archived_before timestamptz,
      problem text, checksum bigint NOT NULL DEFAULT 0, batch bigint NOT NULL DEFAULT 0)`,
    'CREATE TABLE _moving (relation text PRIMARY KEY, batch text NOT NULL)',
    'CREATE TABLE _set_aside (relation text NOT NULL, key text COLLATE "C" NOT NULL, parts jsonb, value jsonb)',
    trigger(
      '_truncated',
      `UPDATE _status SET position = '0', revision = NULL, current_at = NULL, complete = false;
        UPDATE _decree_mirror SET rebuild = true`,
    ),
    trigger(
      '_count_archived',
      `IF TG_OP = 'TRUNCATE' THEN UPDATE _archives SET records = 0, checksum = 0 WHERE relation = TG_ARGV[0];
        ELSE UPDATE _archives SET records = records + sign * count, checksum = checksum + sign * sum
          FROM (SELECT count(*), coalesce(sum(hash), 0) AS sum FROM changed) totals,
            (SELECT CASE TG_OP WHEN 'INSERT' THEN 1 ELSE -1 END AS sign) signs WHERE relation = TG_ARGV[0];
        END IF`,
    ),
  ]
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

/** Revokes the default privileges on a new table that contains whole records, including their undeclared fields. */
export async function restrict(target: Target, table: string): Promise<void> {
  const roles = await granteesOf(target, table)
  if (roles.length > 0) await target.query(`REVOKE ALL ON ${table} FROM ${roles.join()}`)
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
    `SELECT position, revision::float8, records, others FROM _status, (SELECT count(DISTINCT key)::float8 AS records,
      coalesce(array_agg(problem) FILTER (WHERE key IS NULL), '{}') AS others FROM _problems) problems`,
    [],
    WHOLE_TABLE_MS_MAX,
  )
  if (status === undefined) throw invalid(`_status is empty in ${target.subject}`)
  return status
}

/** Makes the mirror that has the lock, or the next one, copy all records again. `rebuild` includes the archives' columns. */
export async function requestReload(target: Target, rebuild: boolean): Promise<void> {
  await target.query('UPDATE _decree_mirror SET rebuild = rebuild OR $1', [rebuild], WHOLE_TABLE_MS_MAX)
  await target.query(`UPDATE _status SET position = '0'`, [], WHOLE_TABLE_MS_MAX)
  await target.commit()
}
