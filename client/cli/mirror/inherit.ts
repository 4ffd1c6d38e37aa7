import { identifier, type Relation } from './relations.ts'
import { granteesOf } from './schema.ts'
import { columnName, tablesOf } from './statements.ts'
import type { Target } from './target.ts'

/**
 * Gives a new typed table the readers and indexes of its raw table, which the view of format 1 has read. The manual of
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
