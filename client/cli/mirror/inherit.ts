// Carries over what the schemas of earlier releases contain.
import { parseExactKey } from '../../../lang/key-parts.ts'
import { canBuild } from '../../../lang/module/stored-records.ts'
import { declarationOf, identifier, literal, type Relation } from './relations.ts'
import { granteesOf } from './schema.ts'
import { columnName, tablesOf } from './statements.ts'
import type { Target } from './target.ts'

/**
 * Copies to a new typed table the grants and indexes of its raw table, which the view of format 1 has read. The manual of
 * 0.8.0 had users index a column's expression, such as `_text(value -> 'holder')`.
 */
export async function inheritFromRaw(target: Target, relation: Relation, log: (line: string) => void): Promise<void> {
  const { raw, typed } = tablesOf(relation)
  const readers = await granteesOf(target, raw, 'SELECT')
  if (readers.length > 0) await target.query(`GRANT SELECT ON ${typed} TO ${readers.join()}`)
  await target.query('SET LOCAL standard_conforming_strings = on')
  const indexes = await target.query<{ name: string; definition: string }>(
    `SELECT indexrelid::regclass::text AS name, substring(pg_get_indexdef(indexrelid) FROM ' USING \\w+ \\(.*') AS definition
      FROM pg_index WHERE indrelid = $1::regclass AND indexprs IS NOT NULL AND indisvalid`,
    [raw],
  )
  for (const { name, definition } of indexes) {
    const translated = relation.columns.reduce(
      (text, column) => text.replaceAll(`_${column.type}(${asPrinted(column.json)})`, () => columnName(column)),
      definition,
    )
    if (translated === definition) continue
    const error = await target.attempt(/^42/, () => target.query(`CREATE INDEX ON ${typed} ${translated}`))
    const outcome = error ? `cannot be copied to ${typed} (${error.message})` : `was copied to ${typed}`
    log(`the index ${name} ${outcome}; the view ${identifier(relation.name)} no longer uses the original`)
  }
}

/** Returns `Column.json` as PostgreSQL prints it. */
function asPrinted(json: string): string {
  const [, column, name] = /^(\w+) -> E('.*')$/s.exec(json) ?? []
  return name === undefined ? json : `(${column} -> ${name.replaceAll('\\\\', '\\')}::text)`
}

/** Version 0.9.0 has let an archive follow its declaration's name to any layout, even to that of another key. */
export async function inheritArchive(target: Target, relation: Relation): Promise<Relation> {
  const samples = ['batch', 'key', 'key DESC'].map(
    (order) => `(SELECT key FROM ${tablesOf(relation).archive} ORDER BY ${order} LIMIT 1)`,
  )
  const rows = await target.query<{ key: string }>(samples.join(' UNION '))
  const hasOldKeys = rows.some(({ key }) => !canBuild(declarationOf(relation), parseExactKey(key) ?? []))
  const doubt = `the layout of ${relation.name} was changed under version 0.9.0, so its archive may have records of another key`
  if (hasOldKeys) await target.query('UPDATE _archives SET doubt = $2 WHERE relation = $1', [relation.name, doubt])
  return { ...relation, hasOldKeys }
}

/**
 * Version 0.9.0 has stored an archive's parts under their first names, and has shown them by position. Returns the
 * relation with the names that its view has, and for each stored name that differs, the one in the view.
 */
export function inheritPartNames(relation: Relation) {
  const names = new Map<string, string>()
  const parts = relation.key.parts.map((part) => {
    if (typeof part === 'string' || !relation.isArchived) return part
    const column = relation.columns.find(
      ({ isDeclared, json }) => isDeclared && json === `parts -> ${literal(part.name)}`,
    )
    const name = column?.origin?.slice('part '.length) ?? part.name
    if (name !== part.name) names.set(part.name, name)
    return { ...part, name }
  })
  const hasOldKeys = isReordering(names) || relation.hasOldKeys === true
  return { relation: { ...relation, key: { ...relation.key, parts }, hasOldKeys }, names }
}

/** Whether parts may have changed places, perhaps under new names. No row shows whether it was archived before or after that. */
export const isReordering = (names: ReadonlyMap<string, string>) => names.size > 1

export function describeReordering({ name }: Relation): string {
  return `the parts of ${name} were reordered or renamed under version 0.9.0, so the records that were archived before that may have exchanged parts`
}
