// Maps key declarations to SQL columns. `statements.ts` describes the tables that contain them.
import type { DeclaredKey, Type } from '../../../lang/ast.ts'
import { required } from '../../../lang/module/conform.ts'
import { snakeCase } from '../transfer/snake-case.ts'

/** PostgreSQL allows 63 bytes. The rest is for our prefixes and suffixes. */
const NAME_BYTES_MAX = 52
/** A table can have 1,600 columns. The rest is for those of earlier versions. */
const FIELDS_MAX = 1_000
/** Bounds the SQL that checks or filters the inside of one column. Named types can expand exponentially. */
const NESTED_CHECKS_MAX = 200

/** What the schema contains for a declaration. It is stored as JSON, so later releases must be able to read it. */
export interface Relation {
  /** The name of the view. */
  readonly name: string
  /** Determines which keys are in the table. It keeps the original names of the parts. */
  readonly key: StoredKey
  readonly columns: readonly Column[]
  /** Whether the relation has, or has had, a table of archived records. */
  readonly isArchived?: boolean
  /** Hashes of the SQL with which the typed table was last filled, and the view was last defined. */
  readonly filled?: string
  readonly shown?: string
}

/** A declaration without its value, and without the compiler's details. */
interface StoredKey {
  readonly name: string
  readonly parts: readonly (string | { readonly name: string; readonly type: Type })[]
}

export interface Column {
  readonly name: string
  /** `part NAME` or `field NAME`, with the declared name. Absent once a column with another type has replaced this one. */
  readonly origin?: string
  readonly type: keyof typeof CONVERSIONS
  /** An SQL expression for the column's JSON value. */
  readonly json: string
  /** Like `json`, but without the undeclared fields of nested records. Absent if the type contains no record. */
  readonly filtered?: string
  /** Absent for a column that only earlier versions of the module declare. */
  readonly isDeclared?: true
  /** An SQL condition, which is true if the value has its declared type. */
  readonly fits?: string
}

/** Each converts the JSON value `$1`, and returns NULL instead of failing. Only CASE guarantees the order of evaluation. */
export const CONVERSIONS = {
  text: `CASE WHEN jsonb_typeof($1) = 'string' THEN $1 #>> '{}' END`,
  bigint: `CASE WHEN jsonb_typeof($1) <> 'number' THEN NULL
    WHEN $1::numeric BETWEEN ${-(2n ** 63n)} AND ${2n ** 63n - 1n} AND scale($1::numeric) = 0 THEN $1::bigint END`,
  float8: `CASE WHEN jsonb_typeof($1) = 'number' THEN $1::float8 END`,
  boolean: `CASE WHEN jsonb_typeof($1) = 'boolean' THEN $1::boolean END`,
  bytea: `CASE WHEN $1 ->> '$bytes' ~ '^[A-Za-z0-9+/]*={0,2}$' AND length($1 ->> '$bytes') % 4 = 0
    THEN decode($1 ->> '$bytes', 'base64') END`,
  jsonb: `nullif($1, 'null')`,
}

const SQL_TYPES: Partial<Record<Type['kind'], Column['type']>> = {
  string: 'text',
  union: 'text',
  int: 'bigint',
  float: 'float8',
  bool: 'boolean',
  bytes: 'bytea',
}

export const identifier = (name: string): string => `"${name.replaceAll('"', '""')}"`
export const literal = (text: string): string => `E'${storable(text).replace(/['\\]/g, '$&$&')}'`

/** Archived rows are not reloaded, so the names of an `earlier` key remain if it has parts in the same places. */
export function storedKeyOf({ name, parts }: DeclaredKey, earlier?: StoredKey): StoredKey {
  const unnamed = ({ name, ...type }: Type): Type => type
  const placesOf = (key: Pick<StoredKey, 'parts'>) => key.parts.map((part) => typeof part).join()
  const names = earlier && placesOf(earlier) === placesOf({ parts }) ? earlier.parts : parts
  return {
    name: earlier?.name ?? name,
    parts: parts.map((part, at) => {
      const named = names[at]
      return typeof part === 'string' || typeof named !== 'object'
        ? part
        : { name: named.name, type: unnamed(part.type) }
    }),
  }
}

/** Returns a declaration of a relation's keys, under the relation's name. */
export function declarationOf({ name, key }: Relation, value: Type = { kind: 'any' }): DeclaredKey {
  const parts = key.parts.map((part) => (typeof part === 'string' ? part : { ...part, at: 0 }))
  return { name, parts, parameters: parts.filter((part) => typeof part !== 'string'), value, at: 0, end: 0 }
}

/** Whether two declarations produce the same keys. */
export function hasSameKeys(a: StoredKey, b: StoredKey): boolean {
  const valuesOf = (type: Type) => (type.kind === 'union' ? type.values.toSorted() : { kind: type.kind })
  const layoutOf = ({ parts }: StoredKey) =>
    parts.map((part) => (typeof part === 'string' ? part : valuesOf(part.type)))
  return JSON.stringify(layoutOf(a)) === JSON.stringify(layoutOf(b))
}

/** PostgreSQL's text cannot contain U+0000. */
export function storable(text: string): string {
  return text.replaceAll('\0', '\ufffd')
}

/** Returns the name in snake case, shortened and numbered if necessary, and adds it to `taken`. */
export function claimName(wanted: string, taken: Set<string>): string {
  const whole = storable(snakeCase(wanted)) || 'value'
  const base = whole.slice(0, new TextEncoder().encodeInto(whole, new Uint8Array(NAME_BYTES_MAX)).read)
  let name = base
  for (let number = 2; taken.has(name); number += 1) name = `${base}_${number}`
  taken.add(name)
  return name
}

/**
 * Returns the columns for a declaration. The `earlier` ones keep their positions and types, because the user's views
 * may depend on them. If a column's type has changed, the earlier column gets another name.
 */
export function columnsOf(declared: DeclaredKey, stored: StoredKey, earlier: readonly Column[]): readonly Column[] {
  const wanted = assignNames(declaredColumns(declared, stored), earlier)
  const taken = new Set([...wanted.keys(), ...earlier.map(({ name }) => name)])
  const kept = earlier.map(undeclared).map((old) => {
    const { name, origin, ...content } = old
    const column = wanted.get(name)
    if (column === undefined) return old
    if (column.type !== old.type) return { name: claimName(`${name}_old`, taken), ...content }
    wanted.delete(name)
    return column
  })
  return [...kept, ...wanted.values()]
}

export function undeclared({ fits, isDeclared, ...column }: Column): Column {
  return column
}

/** Returns the columns that programs may no longer fill. The earlier name of a renamed part is not among them. */
export function staleColumns({ columns }: Relation): readonly Column[] {
  const contentOf = ({ type, json }: Column) => `${type} ${json}`
  const filled = new Set(columns.filter(({ isDeclared }) => isDeclared).map(contentOf))
  return columns.filter((column) => !filled.has(contentOf(column)))
}

/** Returns the columns by their SQL names. Names can collide, so each part or field keeps the name that it had. */
function assignNames(columns: readonly Column[], earlier: readonly Column[]): Map<string, Column> {
  const earlierNames = new Map(earlier.map(({ origin, name }) => [origin, name]))
  const taken = new Set(columns.flatMap(({ origin }) => earlierNames.get(origin) ?? []))
  return new Map(
    columns.map((column) => {
      const name = earlierNames.get(column.origin) ?? claimName(column.name, taken)
      return [name, { ...column, name }]
    }),
  )
}

/** The columns still have their declared names. */
function declaredColumns({ parameters, value }: DeclaredKey, stored: StoredKey): readonly Column[] {
  const column = (kind: 'part' | 'field', name: string, type: Type, json: string): Column => {
    const filtered = withoutUndeclared(json, type)
    const origin = `${kind} ${name}`
    return { name, origin, type: sqlType(type), json, isDeclared: true, ...(filtered !== json && { filtered }) }
  }
  const storedParameters = stored.parts.filter((part) => typeof part !== 'string')
  const parts = parameters.map(({ name, type }, at) => {
    const json = `parts -> ${literal(storedParameters[at]?.name ?? name)}`
    // Only an archived row can lack a part. Its value stays valid if a union loses it.
    return { ...column('part', name, type, json), fits: `_${sqlType(type)}(${json}) IS NOT NULL` }
  })
  const record = required(value)
  if (record.kind !== 'record' || record.fields.length > FIELDS_MAX)
    return [...parts, { ...column('field', 'value', value, 'value'), fits: fits('value', value) }]
  const fields = record.fields.map(({ name, type }) => {
    const json = `value -> ${literal(name)}`
    return { ...column('field', name, type, json), fits: `jsonb_typeof(value) = 'object' AND ${fits(json, type)}` }
  })
  return [...parts, ...fields]
}

function sqlType(type: Type): Column['type'] {
  return SQL_TYPES[required(type).kind] ?? 'jsonb'
}

function fits(json: string, type: Type, budget = { checks: NESTED_CHECKS_MAX }): string {
  if (budget.checks-- <= 0) return 'true'
  const each = (kind: string, elements: string, of: Type) => {
    const alias = `e${budget.checks}`
    const misfits = `SELECT FROM ${elements}(${json}) ${alias} WHERE (${fits(`${alias}.value`, of, budget)}) IS NOT TRUE`
    return `CASE WHEN jsonb_typeof(${json}) = '${kind}' THEN NOT EXISTS (${misfits}) END`
  }
  switch (type.kind) {
    case 'any':
      return 'true'
    case 'optional':
      return `(_jsonb(${json}) IS NULL OR ${fits(json, type.of, budget)})`
    case 'union':
      return `_text(${json}) IN (${type.values.map(literal).join(', ')})`
    case 'list':
      return each('array', 'jsonb_array_elements', type.of)
    case 'map':
      return each('object', 'jsonb_each', type.of)
    case 'record': {
      const fields = type.fields.map((field) => fits(`${json} -> ${literal(field.name)}`, field.type, budget))
      return [`jsonb_typeof(${json}) = 'object'`, ...fields.filter((field) => field !== 'true')].join(' AND ')
    }
    default:
      return `_${sqlType(type)}(${json}) IS NOT NULL`
  }
}

/** Returns an SQL expression that removes the undeclared fields from `json`, or `json` itself if it cannot have any. */
function withoutUndeclared(json: string, declared: Type, budget = { checks: NESTED_CHECKS_MAX }): string {
  if (budget.checks-- <= 0) return json
  const type = required(declared)
  const alias = `e${budget.checks}`
  const element = `${alias}.value`
  const rebuilt = (kind: string, aggregate: string, empty: string, from: string) =>
    `CASE WHEN jsonb_typeof(${json}) = '${kind}' THEN (SELECT coalesce(${aggregate}, '${empty}') FROM ${from}) ELSE ${json} END`
  const object = (value: string, filter = '') =>
    rebuilt('object', `jsonb_object_agg(${alias}.key, ${value})`, '{}', `jsonb_each(${json}) ${alias} ${filter}`)
  if (type.kind === 'record') {
    const cases = type.fields.flatMap(({ name, type }) => {
      const value = withoutUndeclared(element, type, budget)
      return value === element ? [] : `WHEN ${literal(name)} THEN ${value}`
    })
    const names = type.fields.map(({ name }) => literal(name))
    const value = cases.length === 0 ? element : `CASE ${alias}.key ${cases.join(' ')} ELSE ${element} END`
    return object(value, `WHERE ${alias}.key = ANY(ARRAY[${names.join()}]::text[])`)
  }
  if (type.kind !== 'list' && type.kind !== 'map') return json
  const value = withoutUndeclared(element, type.of, budget)
  if (value === element) return json
  if (type.kind === 'map') return object(value)
  const elements = `jsonb_array_elements(${json}) WITH ORDINALITY ${alias}`
  return rebuilt('array', `jsonb_agg(${value} ORDER BY ${alias}.ordinality)`, '[]', elements)
}
