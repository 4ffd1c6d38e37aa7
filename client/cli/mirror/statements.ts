// The SQL for a relation's tables. `raw` has the records that are in Decree, and `archive` those that were moved out of it,
// both as JSON. `typed` is computed from these two, and has one row per key. The view selects its columns.
import { hash } from 'node:crypto'
import { type Column, identifier, literal, type Relation, shownJson } from './relations.ts'

/** A view may use these names, but the typed table cannot. */
const RESERVED_COLUMNS = new Set(['_key', '_problem', 'tableoid', 'xmin', 'cmin', 'xmax', 'cmax', 'ctid'])
const INDEX_COLUMNS_MAX = 32
export const REUSED = 'another record has the key or the parts of an archived one'
const SET_ASIDE = '_set_aside has rows without a batch, which may belong in the archive'

const RETIRED =
  'the view lacks the archived records, because their key is no longer declared or selected; to continue the archive under a new key, give that key this name before archiving it: '
const OLD_PART = 'the archived row has a part that is no longer declared'
/** The problem of a record that is in the copy. Any other problem in `_unstorable` concerns an undeclared key. */
export const REPLACED = 'PostgreSQL cannot store U+0000, so it was replaced with U+FFFD'
export const STRAY = 'a key does not match its declaration; the table _unstorable names it'

/** A 32-bit hash of `[key, parts, value]` as jsonb. An archive's checksum is the sum of these hashes. */
export const rowHash = (row: string): string =>
  `('x' || encode(substr(sha256(convert_to(${row}::text, 'UTF8')), 1, 4), 'hex'))::bit(32)::int`
export const CURRENT_HASH = rowHash('jsonb_build_array(key, parts, value)')

export type TableKind = 'raw' | 'typed' | 'archive'

export const tableName = (kind: TableKind, view: string): string => `_${kind}_${view}`
export const hashOf = (sql: string): string => hash('sha256', sql).slice(0, 16)

export function tablesOf({ name }: Pick<Relation, 'name'>): Record<TableKind, string> {
  const table = (kind: TableKind) => identifier(tableName(kind, name))
  return { raw: table('raw'), typed: table('typed'), archive: table('archive') }
}

/** Returns a column's name in the typed table. Other names are in lower case, so the replacement is free. */
export function columnName({ name }: Pick<Column, 'name'>): string {
  return identifier(RESERVED_COLUMNS.has(name) ? name.toUpperCase() : name)
}

export function createTable(kind: TableKind, relation: Relation): string {
  const table = tablesOf(relation)[kind]
  const prefix = { raw: 'key', typed: 'tkey', archive: 'akey' }[kind]
  const key = `text COLLATE "C" CONSTRAINT ${identifier(`_${prefix}_${relation.name}`)} PRIMARY KEY`
  const record = `key ${key}, parts jsonb NOT NULL, value jsonb NOT NULL`
  if (kind === 'raw') return `CREATE TABLE ${table} (${record})`
  const index = `CREATE INDEX ${identifier(`_${kind === 'typed' ? 'unfit' : 'batch'}_${relation.name}`)} ON ${table}`
  if (kind === 'archive')
    return `CREATE TABLE ${table} (${record}, batch bigint NOT NULL, hash int NOT NULL); ${index} (batch)`
  const columns = relation.columns.map((column) => `${columnName(column)} ${column.type}`)
  return `CREATE TABLE ${table} (${[...columns, `_key ${key}`, '_problem text'].join()});
    ${index} (_key) WHERE _problem IS NOT NULL`
}

/** Returns the statements that change the typed table's columns. `wanted` begins with the same columns as `current`. */
export function alterColumns(current: Relation, wanted: readonly Column[]): string[] {
  const alter = `ALTER TABLE ${tablesOf(current).typed}`
  return wanted.flatMap((column, at) => {
    const old = current.columns[at]
    if (old === undefined) return `${alter} ADD ${columnName(column)} ${column.type}`
    return old.name === column.name ? [] : `${alter} RENAME ${columnName(old)} TO ${columnName(column)}`
  })
}

/** Returns the index on the key's parts. Its name changes if other columns take their place. */
export function partsIndexOf(relation: Relation): { readonly name: string; readonly definition: string } | undefined {
  const parts = relation.columns.filter(({ isDeclared, origin }) => isDeclared && origin?.startsWith('part '))
  if (parts.length === 0) return undefined
  const indexed = parts.slice(0, INDEX_COLUMNS_MAX)
  const definition = `${tablesOf(relation).typed} (${indexed.map(columnName).join()})`
  return { name: `_parts_${hashOf(definition + indexed.map(({ type }) => type))}`, definition }
}

/** Returns a query for the rows that the typed table should have. `filter` returns the condition for a column of keys. */
export function projectionOf(relation: Relation, filter: KeyFilter = ALL_KEYS): string {
  const { raw, archive } = tablesOf(relation)
  // `#>` fetches a large value once, instead of once for each mention. OFFSET prevents a scan of the other table.
  const select = (table: string, isReused: string) =>
    `SELECT key, parts, value #> '{}' AS value, ${isReused} AS is_reused FROM ${table} own WHERE ${filter('key')}${relation.isRetired ? ' AND false' : ''}`
  const has = (table: string, condition = '') =>
    `EXISTS (SELECT FROM ${table} WHERE key = own.key ${condition} OFFSET 0)`
  const isReplaced = has(raw, 'AND (parts, value) <> (own.parts, own.value)')
  const records = relation.isArchived
    ? `${select(archive, `${isReplaced} OR ${hasOldKey(relation)}`)} UNION ALL ${select(raw, hasOldKey(relation))} AND NOT ${has(archive)}`
    : select(raw, 'false')
  const misfits = relation.columns.flatMap(({ name, fits }) =>
    fits ? `WHEN (${fits}) IS NOT TRUE THEN ${literal(`${name} does not have its declared type`)}` : [],
  )
  const parts = relation.key.parts.flatMap((part) => (typeof part === 'string' ? [] : literal(part.name)))
  if (relation.hasOldKeys) misfits.push(`WHEN parts - ARRAY[${parts.join()}]::text[] <> '{}' THEN ${literal(OLD_PART)}`)
  const columns = [
    'key AS _key',
    `CASE WHEN is_reused THEN ${literal(REUSED)} ${misfits.join(' ')} END AS _problem`,
    ...relation.columns.map(
      (column) =>
        `${column.isDeclared ? `_${column.type}(${shownJson(column)})` : `NULL::${column.type}`} AS ${columnName(column)}`,
    ),
  ]
  return `SELECT ${columns.join()} FROM (${records} OFFSET 0) records`
}

/** Returns SQL for an object with the columns whose origin begins with `kind`. */
export function objectOf(columns: readonly Column[], kind: string, asJson: (column: Column) => string): string {
  const chosen = columns.filter(({ origin }) => origin?.startsWith(kind))
  const names = chosen.map(({ origin = '' }) => literal(origin.slice(kind.length)))
  return `(SELECT coalesce(jsonb_object_agg(n, v), '{}')
    FROM unnest(ARRAY[${names.join()}]::text[], ARRAY[${chosen.map(asJson).join()}]::jsonb[]) fields (n, v) WHERE v IS NOT NULL)`
}

/** Returns SQL for a row's `value` with the module's defaults. It keeps the undeclared fields. */
export function valueWithDefaults({ columns, isRetired }: Relation): string {
  const chosen = columns.filter(({ defaulted, isDeclared }) => defaulted && (isDeclared || isRetired))
  const whole = chosen.find(({ json }) => json === 'value')
  if (whole !== undefined || chosen.length === 0) return whole?.defaulted ?? 'value'
  const fields = objectOf(chosen, 'field ', ({ json, defaulted }) => defaulted ?? json)
  return `CASE WHEN jsonb_typeof(value) = 'object' THEN value || ${fields} ELSE value END`
}

/** Returns the condition that the record `own` was archived under the key of an earlier layout. */
export function hasOldKey(relation: Relation): string {
  const twins = `SELECT FROM ${tablesOf(relation).archive} WHERE parts = own.parts AND key <> own.key OFFSET 0`
  return relation.hasOldKeys ? `EXISTS (${twins})` : 'false'
}

/** A hash of everything that determines the typed rows of given records. */
export const fillingOf = (relation: Relation): string => hashOf(projectionOf({ ...relation, isArchived: false }))

export type KeyFilter = (column: string) => string
export const ALL_KEYS: KeyFilter = () => 'true'
export const GIVEN_KEYS: KeyFilter = (column) => `${column} = ANY($1)`

function rowOf({ columns }: Relation, alias: string): string {
  return ['_problem', ...columns.map(columnName)].map((name) => `${alias}${name}`).join()
}

/** Returns a query for the typed rows that are missing or wrong, with their right values. */
export function wrongRows(relation: Relation, filter: KeyFilter): string {
  return `SELECT * FROM (${projectionOf(relation, filter)} OFFSET 0) p WHERE NOT EXISTS (SELECT FROM ${tablesOf(relation).typed} t
    WHERE t._key = p._key AND ROW(${rowOf(relation, 't.')}) IS NOT DISTINCT FROM ROW(${rowOf(relation, 'p.')}))`
}

/** Returns the condition that a table of JSON records has no row for the typed row `t`. */
export const absentFrom = (table: string): string => `NOT EXISTS (SELECT FROM ${table} WHERE key = t._key)`

/** Returns the FROM and WHERE clauses for the typed rows that have no record. */
export function surplusRows(relation: Relation, filter: KeyFilter): string {
  const { raw, typed, archive } = tablesOf(relation)
  const absent = (relation.isArchived ? [raw, archive] : [raw]).map(absentFrom)
  return `FROM ${typed} t WHERE ${[filter('t._key'), ...(relation.isRetired ? [] : absent)].join(' AND ')}`
}

/** Returns a statement that writes the typed rows that `query` selects. */
export function upsertTyped(relation: Relation, query: string): string {
  const columns = rowOf(relation, '')
  return `INSERT INTO ${tablesOf(relation).typed} (_key, ${columns}) ${query}
    ON CONFLICT (_key) DO UPDATE SET (${columns}) = ROW(${rowOf(relation, 'excluded.')})`
}

/** The condition is always true. It makes `DROP TABLE … CASCADE` on the raw table remove the view. */
export function viewQuery(relation: Relation): string {
  const { raw, typed } = tablesOf(relation)
  const columns = relation.columns.map((column) => `${columnName(column)} AS ${identifier(column.name)}`)
  return `SELECT ${columns.join()} FROM ${typed} WHERE ${literal(raw)}::regclass IS NOT NULL`
}

export function problemsQuery(relations: readonly Relation[]): string {
  const selects = relations.map(
    (relation) =>
      `SELECT ${literal(relation.name)}, _key, _problem FROM ${tablesOf(relation).typed} WHERE _problem IS NOT NULL`,
  )
  const isCopied = `problem = ${literal(REPLACED)}`
  const retired = relations
    .filter(({ isRetired }) => isRetired)
    .map(
      ({ name, declared }) =>
        `SELECT relation, NULL, ${literal(RETIRED + declared)} FROM _archives WHERE records > 0 AND relation = ${literal(name)}`,
    )
  return [
    // With WHERE instead of CASE, a reader's own condition could see the hidden keys first.
    `SELECT relation, CASE WHEN ${isCopied} THEN key END AS key,
      CASE WHEN ${isCopied} THEN problem ELSE ${literal(STRAY)} END AS problem FROM _unstorable`,
    'SELECT relation, NULL, problem FROM _notices',
    'SELECT relation, NULL, problem FROM _archives WHERE problem IS NOT NULL',
    'SELECT relation, NULL, doubt FROM _archives WHERE doubt IS NOT NULL',
    ...retired,
    // No restore can show a row without a batch. Such rows come from `--accept-loss`, and from version 0.9.0.
    `SELECT relation, NULL, ${literal(SET_ASIDE)} FROM _archives a
      WHERE EXISTS (SELECT FROM _set_aside WHERE batch IS NULL AND relation = a.relation OFFSET 0)`,
    ...selects,
    ...relations.flatMap(staleViewsQuery),
  ].join(' UNION ALL ')
}

/** Finds the user's views that read a stale column. It reads the catalog, so that it also finds later views. */
function staleViewsQuery(relation: Relation): string[] {
  const stale = relation.columns.flatMap(({ name, isDeclared }) => (isDeclared ? [] : literal(name)))
  if (stale.length === 0) return []
  const name = literal(relation.name)
  const message = 'the view %s.%I reads %s.%s, which the module no longer declares'
  return [
    `(SELECT DISTINCT ${name}, NULL, format('${message}', v.relnamespace::regnamespace, v.relname, ${name}, attname) COLLATE "default"
      FROM pg_class c JOIN pg_attribute a ON attrelid = c.oid
        JOIN pg_depend d ON refclassid = 'pg_class'::regclass AND refobjid = c.oid AND refobjsubid IN (attnum${relation.isRetired ? ', 0' : ''})
        JOIN pg_rewrite r ON classid = 'pg_rewrite'::regclass AND objid = r.oid JOIN pg_class v ON v.oid = ev_class
      WHERE c.relnamespace = (SELECT relnamespace FROM pg_class WHERE oid = '_status'::regclass)
        AND c.relname IN (${name}, ${literal(tableName('typed', relation.name))}) AND attname IN (${stale.join()})
        AND (v.relname <> ${name} OR v.relnamespace <> c.relnamespace))`,
  ]
}
