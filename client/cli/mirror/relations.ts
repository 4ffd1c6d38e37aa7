// Maps key declarations to SQL columns. `statements.ts` describes the tables that contain them.
import type { DeclaredKey, Field, RecordType, Type } from '../../../lang/ast.ts'
import { writeJson } from '../../../lang/json/write.ts'
import { required } from '../../../lang/module/conform.ts'
import { acceptedBy, hasDefaults } from '../../../lang/module/defaults.ts'
import { formatKey } from '../../../lang/module/signature.ts'
import { canBeSameKey, withDefaults } from '../../../lang/module/stored-records.ts'
import { fieldNamed, membersOf, tagsOf } from '../../../lang/module/variants.ts'
import { hasSameLayout, type KeyLayout, layoutOf } from '../../admin/modules/archives.ts'
import { snakeCase } from '../transfer/snake-case.ts'
import type { Fault } from './refusal.ts'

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
  /** The current name of the declaration. */
  readonly declared: string
  /** Determines which keys are in the table. Its name never changes, because Decree knows the archive by it. */
  readonly key: StoredKey
  readonly columns: readonly Column[]
  /** Whether the relation has, or has had, a table of archived records. */
  readonly isArchived?: boolean
  /** Whether the layout or SQL has changed the parts, so that an archived record can have another key than it would have now. Absent in format 2. */
  readonly hasOldKeys?: boolean
  /** The undeclared fields and values of parts that the user has accepted in the archive. Absent until the rows have been checked. */
  readonly hidden?: readonly string[]
  /** The `amendedMs` of Decree's record that the archive's rows have reached. */
  readonly amendedMs?: number
  /** Whether the key is no longer declared or selected. The view is then empty. */
  readonly isRetired?: boolean
  /** Hashes of the SQL with which the typed table was last filled, and the view was last defined. */
  readonly filled?: string
  readonly shown?: string
  /** The database and the oids of the tables when this was stored. See `Places`. */
  readonly place?: readonly (string | number)[]
}

/** A declaration without its value, and without the compiler's details. */
export interface StoredKey extends KeyLayout {
  readonly name: string
}

export interface Column {
  readonly name: string
  /** `part NAME` or `field NAME`, with the declared name. Absent once a column with another type has replaced this one. */
  readonly origin?: string
  readonly type: keyof typeof CONVERSIONS
  /** An SQL expression for the column's JSON value. */
  readonly json: string
  /** Like `json`, but nested records have their defaults, and no undeclared fields. Absent if the type contains no record. */
  readonly filtered?: string
  /** Like `json`, but nested records have their defaults. Absent unless the field, or one inside it, has a default. */
  readonly defaulted?: string
  /** Absent for a column that only earlier versions of the module declare, which is NULL. */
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

export function storedKeyOf(key: DeclaredKey): StoredKey {
  return { name: key.name, ...layoutOf(key) }
}

/**
 * Finds the stored relation that each declaration continues. An archive belongs to a layout: its fixed strings, and its
 * parts by name. The user must accept a match with another layout or order.
 */
export function matchRelations(stored: readonly Relation[], keys: readonly DeclaredKey[]) {
  const matches = new Map<DeclaredKey, Relation>()
  const free = new Set(stored)
  const match = (fits: (old: Relation, declared: DeclaredKey) => boolean | undefined) => {
    for (const declared of keys) {
      const old = matches.has(declared) ? undefined : [...free].find((old) => fits(old, declared))
      if (old !== undefined && free.delete(old)) matches.set(declared, old)
    }
  }
  const signatureOf = ({ parts }: KeyLayout) => {
    const names = parts.flatMap((part) => (typeof part === 'string' ? [] : part.name))
    return JSON.stringify([parts.filter((part) => typeof part === 'string'), names.toSorted()])
  }
  match(
    (old, declared) =>
      old.declared === declared.name && hasSameLayout(old.key, declared) && (old.isArchived || !old.isRetired),
  )
  match((old, declared) => old.isArchived && hasSameLayout(old.key, declared))
  match((old, declared) => old.isArchived && signatureOf(old.key) === signatureOf(declared))
  match((old, declared) => old.isArchived && (old.declared === declared.name || canBeSameKey(old.key, declared)))
  match((old, declared) => old.declared === declared.name)
  return matches
}

/** After a reordering, the mirror cannot distinguish a key that awaits its migration from a migrated one. */
export function describeLayoutChange(old: Relation, declared: DeclaredKey): Fault {
  const [before, after] = [declarationOf(old), { ...declared, name: old.name }].map(formatKey)
  const advice = 'if that is another key, declare the archived one too; otherwise, migrate the keys in Decree first'
  const text = `the archive of ${old.name} has the layout ${before}, but the module declares ${after} (${advice})`
  return { acceptance: 'layout', text }
}

/** Returns a declaration of a relation's keys, under the relation's name. */
export function declarationOf({ name, key }: Relation, value: Type = { kind: 'any' }): DeclaredKey {
  const parts = key.parts.map((part) => (typeof part === 'string' ? part : { ...part, at: 0 }))
  return { name, parts, parameters: parts.filter((part) => typeof part !== 'string'), value, at: 0, end: 0 }
}

/** Whether two declarations produce the same keys, and name their parts alike. */
export function hasSameKeys(a: StoredKey, b: StoredKey): boolean {
  const valuesOf = (type: Type) => (type.kind === 'union' ? type.values.toSorted() : { kind: type.kind })
  const partsOf = ({ parts }: StoredKey) =>
    parts.map((part) => (typeof part === 'string' ? part : [part.name, valuesOf(part.type)]))
  return JSON.stringify(partsOf(a)) === JSON.stringify(partsOf(b))
}

/** Whether a part's union in `next` lacks a value that the part could have in `old`. */
export function narrowsParts(old: KeyLayout, next: KeyLayout): boolean {
  const [before = [], after = []] = [old, next].map(({ parts }) => parts.filter((part) => typeof part !== 'string'))
  return after.some(({ name, type }) => {
    const earlier = before.find((part) => part.name === name)?.type
    if (type.kind !== 'union' || earlier === undefined) return false
    return earlier.kind !== 'union' || earlier.values.some((each) => !type.values.includes(each))
  })
}

/** Whether two declarations can produce the same key, but have a part's name in different places. */
export function exchangesParts(a: KeyLayout, b: KeyLayout): boolean {
  const isMoved = (name: string, at: number) =>
    b.parts.some((part, place) => typeof part !== 'string' && part.name === name && place !== at)
  return canBeSameKey(a, b) && a.parts.some((part, at) => typeof part !== 'string' && isMoved(part.name, at))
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
export function columnsOf(declared: DeclaredKey, earlier: readonly Column[]): readonly Column[] {
  const wanted = assignNames(declaredColumns(declared), earlier)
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

/** Returns the SQL expression for the JSON value that the view shows. */
export const shownJson = ({ json, filtered }: Column): string => filtered ?? json

export const isField = ({ origin }: Column): boolean => origin?.startsWith('field ') === true

export function undeclared({ fits, isDeclared, ...column }: Column): Column {
  return column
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
function declaredColumns({ parameters, value }: DeclaredKey): readonly Column[] {
  const column = (
    kind: 'part' | 'field',
    name: string,
    type: Type,
    json: string,
    filtered = withoutUndeclared(json, type),
  ): Column => {
    const origin = `${kind} ${name}`
    return { name, origin, type: sqlType(type), json, isDeclared: true, ...(filtered !== json && { filtered }) }
  }
  const parts = parameters.map(({ name, type }) => {
    const json = `parts -> ${literal(name)}`
    // Only an archived row can lack a part. Its value stays valid if a union loses it.
    return { ...column('part', name, type, json), fits: `_${sqlType(type)}(${json}) IS NOT NULL` }
  })
  const record = required(value)
  if (record.kind !== 'record' || record.fields.length > FIELDS_MAX) {
    const defaulted = hasDefaults(value) && { defaulted: defaultedJson('value', value) }
    return [...parts, { ...column('field', 'value', value, 'value'), fits: fits('value', value), ...defaulted }]
  }
  const fields = record.fields.map(({ name, type }) => {
    const forField = (sqlOf: (field: Field) => string, absent: string) => {
      const own = (variant: RecordType) => {
        const field = fieldNamed(variant, name)
        return field === undefined ? absent : sqlOf(field)
      }
      return name === record.variants?.tag ? own(record) : byVariant('value', record, own)
    }
    const json = forField((field) => fieldJson('value', field), 'NULL::jsonb')
    const filtered = forField((field) => withoutUndeclared(fieldJson('value', field), field.type), 'NULL::jsonb')
    const fitting = forField((field) => fits(`value -> ${literal(name)}`, acceptedBy(field)), 'true')
    const hasDefault = membersOf(record).some((variant) => {
      const field = fieldNamed(variant, name)
      return field !== undefined && (field.defaultText !== undefined || hasDefaults(field.type))
    })
    return {
      ...column('field', name, type, json, filtered),
      ...(hasDefault && {
        defaulted: forField((field) => defaultedJson(fieldJson('value', field), field.type), 'NULL::jsonb'),
      }),
      fits: `${isMap('value')} AND ${fitting}`,
    }
  })
  return [...parts, ...fields]
}

/** Returns an SQL expression for a field of the record `json`, with the default in place of null. */
function fieldJson(json: string, field: Field): string {
  const stored = `${json} -> ${literal(field.name)}`
  if (field.defaultText === undefined) return stored
  return `CASE WHEN jsonb_typeof(${json}) = 'object' THEN coalesce(_jsonb(${stored}), ${jsonb(field.defaultText)}) END`
}

function jsonb(text: string): string {
  return `${literal(text.replace(/\\(?:u0000|.)/g, (each) => (each.length > 2 ? storable('\0') : each)))}::jsonb`
}

/** Chooses the expression for the variant that the record `json` has. If they differ, an unknown variant becomes NULL. */
function byVariant(json: string, record: RecordType, sqlOf: (variant: RecordType) => string): string {
  const tag = fieldNamed(record, record.variants?.tag ?? '')
  // Each case reads the tag again, so variants with the same expression share one.
  const groups = new Map<string, readonly string[]>()
  for (const member of membersOf(record)) {
    const sql = sqlOf(member)
    groups.set(sql, [...(groups.get(sql) ?? []), ...tagsOf(member, tag?.name ?? '').map(literal)])
  }
  if (tag === undefined || groups.size === 1) return [...groups.keys()].join()
  const cases = Array.from(groups, ([sql, tags]) => `WHEN _text(${fieldJson(json, tag)}) IN (${tags}) THEN ${sql}`)
  return `CASE ${cases.join(' ')} END`
}

function sqlType(type: Type): Column['type'] {
  return SQL_TYPES[required(type).kind] ?? 'jsonb'
}

/** In JSON, bytes are an object too. */
const isMap = (json: string) => `jsonb_typeof(${json}) = 'object' AND _bytea(${json}) IS NULL`

function fits(json: string, type: Type, budget = { checks: NESTED_CHECKS_MAX }): string {
  if (budget.checks-- <= 0) return 'true'
  const each = (hasKind: string, elements: string, of: Type) => {
    const alias = `e${budget.checks}`
    const misfits = `SELECT FROM ${elements}(${json}) ${alias} WHERE (${fits(`${alias}.value`, of, budget)}) IS NOT TRUE`
    return `CASE WHEN ${hasKind} THEN NOT EXISTS (${misfits}) END`
  }
  switch (type.kind) {
    case 'any':
      return 'true'
    case 'optional':
      return `(_jsonb(${json}) IS NULL OR ${fits(json, type.of, budget)})`
    case 'union':
      return `_text(${json}) IN (${type.values.map(literal).join(', ')})`
    case 'list':
      return each(`jsonb_typeof(${json}) = 'array'`, 'jsonb_array_elements', type.of)
    case 'map':
      return each(isMap(json), 'jsonb_each', type.of)
    case 'record': {
      if (type.variants) return byVariant(json, type, (variant) => fits(json, variant, budget))
      const fields = type.fields.map((field) => fits(`${json} -> ${literal(field.name)}`, acceptedBy(field), budget))
      return [isMap(json), ...fields.filter((field) => field !== 'true')].join(' AND ')
    }
    default:
      return `_${sqlType(type)}(${json}) IS NOT NULL`
  }
}

/** Like `withoutUndeclared`, but only adds the defaults. */
function defaultedJson(json: string, type: Type, budget = { checks: NESTED_CHECKS_MAX }): string {
  return hasDefaults(type) ? `coalesce(${withoutUndeclared(json, type, budget, true)}, ${json})` : json
}

/** Returns an SQL expression that removes undeclared fields from `json` and adds defaults, or `json` itself if it has no records. It is NULL for a value of another type, or beyond the budget. */
function withoutUndeclared(
  json: string,
  declared: Type,
  budget = { checks: NESTED_CHECKS_MAX },
  keepsAll = false,
): string {
  const inner = keepsAll ? defaultedJson : withoutUndeclared
  const type = required(declared)
  if (type.kind !== 'record' && type.kind !== 'list' && type.kind !== 'map') return json
  if (budget.checks-- <= 0) return 'NULL::jsonb'
  const alias = `e${budget.checks}`
  const element = `${alias}.value`
  const rebuilt = (kind: string, aggregate: string, empty: string, from: string) =>
    `CASE WHEN jsonb_typeof(${json}) = '${kind}' THEN (SELECT coalesce(${aggregate}, '${empty}') FROM ${from}) END`
  const object = (value: string, filter = '') =>
    rebuilt('object', `jsonb_object_agg(${alias}.key, ${value})`, '{}', `jsonb_each(${json}) ${alias} ${filter}`)
  if (type.kind === 'record') {
    if (type.variants) return byVariant(json, type, (variant) => inner(json, variant, budget))
    const cases = type.fields.flatMap(({ name, type }) => {
      const value = inner(element, type, budget)
      return value === element ? [] : `WHEN ${literal(name)} THEN ${value}`
    })
    const names = type.fields.map(({ name }) => literal(name))
    const value = cases.length === 0 ? element : `CASE ${alias}.key ${cases.join(' ')} ELSE ${element} END`
    const filter = keepsAll ? 'WHERE true' : `WHERE ${alias}.key = ANY(ARRAY[${names.join()}]::text[])`
    const defaults = type.fields.filter(({ defaultText }) => defaultText !== undefined)
    if (defaults.length === 0) return object(value, filter)
    const filled = writeJson(withDefaults(new Map(), { kind: 'record', fields: defaults }))
    return `(${jsonb(filled)} || ${object(value, `${filter} AND NOT (${element} = 'null' AND ${jsonb(filled)} ? ${alias}.key)`)})`
  }
  const value = inner(element, type.of, budget)
  if (value === element) return json
  if (type.kind === 'map') return object(value)
  const elements = `jsonb_array_elements(${json}) WITH ORDINALITY ${alias}`
  return rebuilt('array', `jsonb_agg(${value} ORDER BY ${alias}.ordinality)`, '[]', elements)
}
