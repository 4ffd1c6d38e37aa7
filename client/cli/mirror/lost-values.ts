// Finds the values in an archive that a version of the module would hide or change. No migration in Decree reaches them.
import type { KeyLayout } from '../../admin/modules/archives.ts'
import { ArchiveTable } from './archive-table.ts'
import type { Fault } from './refusal.ts'
import { type Column, isField, literal, type Relation, shownJson } from './relations.ts'
import { objectOf, tablesOf, valueWithDefaults } from './statements.ts'
import { type Target, WHOLE_TABLE_MS_MAX } from './target.ts'

/** More names than this are not remembered, so each new version needs the user's consent. */
const HIDDEN_NAMES_MAX = 1_000
const SHOWN_NAMES_MAX = 10

type Version = { readonly columns: readonly Column[]; readonly key?: KeyLayout }

/** Returns the faults of the version `next`, and its `Relation.hidden`, which is stored once the user accepts them. */
export async function findLostValues(target: Target, old: Relation, next: Version) {
  const rows = await StoredRows.of(target, old)
  const hidden = [...(await rows.countUndeclared(next)).keys()]
  const lost = new Set(hidden.filter((name) => !old.hidden?.includes(name)))
  for (const name of await rows.findRevealed(next.columns)) lost.add(`the previously hidden ${name}`)
  for (const column of old.columns.filter(isField))
    if (await rows.losesField(column, next.columns)) lost.add(column.name)
  const faults: Fault[] = []
  if (lost.size > 0) {
    const values = `values of ${[...lost].slice(0, SHOWN_NAMES_MAX).join(', ')} in the archived key ${old.name}`
    // Only an accepted run can finish a pending batch, and SQL cannot migrate the archive before that.
    const isPending = (await target.query('SELECT FROM _moving WHERE relation = $1', [old.name])).length > 0
    if (isPending) await new ArchiveTable(target, old).addDoubt(`${values} may need a migration in SQL`)
    const when = isPending ? 'after accepting this, because a batch is unfinished' : 'before accepting this'
    const advice = `after a rename or a change of a default, migrate the records in Decree, and then store the values, including earlier defaults, in SQL ${when}`
    faults.push({ acceptance: 'changes', text: `this version would hide or change ${values} (${advice})` })
  }
  return { faults, hidden: hidden.slice(0, HIDDEN_NAMES_MAX) }
}

class StoredRows {
  readonly #target: Target
  readonly #relation: Relation
  /** A subquery for the archived, set-aside and moving rows. */
  readonly #archived: string
  /** The same with the live records, which could be archived before the migration of a renamed field reaches them. */
  readonly #all: string

  static async of(target: Target, relation: Relation): Promise<StoredRows> {
    const { raw, archive } = tablesOf(relation)
    const name = literal(relation.name)
    const rowsOf = async (table: string) => ((await target.has(table)) ? [`SELECT parts, value FROM ${table}`] : [])
    const archived = [
      ...(await rowsOf(archive)),
      `SELECT parts, value FROM _set_aside WHERE relation = ${name} AND batch > 0`,
      `SELECT (r ->> 'row')::jsonb -> 1, (r ->> 'row')::jsonb -> 2
        FROM _moving, json_array_elements(batch::json -> 'records') r WHERE relation = ${name}`,
    ]
    return new StoredRows(target, relation, archived, await rowsOf(raw))
  }

  private constructor(target: Target, relation: Relation, archived: readonly string[], live: readonly string[]) {
    this.#target = target
    this.#relation = relation
    this.#archived = `(${archived.join(' UNION ALL ')}) rows`
    this.#all = `(${[...live, ...archived].join(' UNION ALL ')}) rows`
  }

  async #hasRow(rows: string, condition: string): Promise<boolean> {
    return (
      (await this.#target.query(`SELECT FROM ${rows} WHERE ${condition} LIMIT 1`, [], WHOLE_TABLE_MS_MAX)).length > 0
    )
  }

  /**
   * Counts the undeclared fields at any depth, and the undeclared values of parts, by name. The count does not depend on
   * the previous version, so it also finds a rename that the mirror has missed.
   */
  async countUndeclared({ columns, key }: Version, rows = this.#all): Promise<ReadonlyMap<string, number>> {
    const declared = columns.filter(({ isDeclared }) => isDeclared)
    const whole = declared.find(({ json }) => json === 'value')
    const shown = whole ? shownJson(whole) : objectOf(declared, 'field ', shownJson)
    const ifType = (type: string) => `(CASE jsonb_typeof(stored) WHEN '${type}' THEN stored END)`
    const fields = `SELECT name FROM (SELECT value, ${shown} AS visible FROM ${rows} OFFSET 0) pairs, LATERAL (
        WITH RECURSIVE walk (name, stored, shown) AS (SELECT 'value', jsonb_strip_nulls(value), visible UNION ALL
          SELECT inside.* FROM walk, LATERAL (SELECT key, value, shown -> key FROM jsonb_each${ifType('object')} UNION ALL
              SELECT name, value, shown -> (at::int - 1) FROM jsonb_array_elements${ifType('array')} WITH ORDINALITY e (value, at)
            ) inside (name, stored, shown)
            WHERE _jsonb(walk.shown) IS NOT NULL AND (inside.stored <@ inside.shown) IS NOT TRUE)
        SELECT name FROM walk WHERE _jsonb(shown) IS NULL AND stored <> 'null') names
      WHERE (jsonb_strip_nulls(value) <@ visible) IS NOT TRUE`
    const parts = (key?.parts ?? []).flatMap((part) => {
      if (typeof part === 'string' || part.type.kind !== 'union') return []
      const value = `parts ->> ${literal(part.name)}`
      return `SELECT ${literal(`${part.name} = `)} || to_json(${value}) FROM ${this.#archived} WHERE ${value} NOT IN (${part.type.values.map(literal)})`
    })
    const query = `SELECT name, count(*)::float8 FROM (${[fields, ...parts].join(' UNION ALL ')}) names
      GROUP BY name ORDER BY name LIMIT ${HIDDEN_NAMES_MAX + 1}`
    const found = await this.#target.query<{ name: string; count: number }>(query, [], WHOLE_TABLE_MS_MAX)
    return new Map(found.map(({ name, count }) => [name, count]))
  }

  /** Returns the hidden fields that the new `columns` would show. A new field may have an earlier field's name. */
  async findRevealed(columns: readonly Column[]): Promise<readonly string[]> {
    const { columns: old, hidden = [] } = this.#relation
    // A column is also undeclared while its key is not copied, or while it waits for another type.
    const isShown = ({ origin, isDeclared }: Column) =>
      origin !== undefined && (isDeclared || !hidden.some((name) => origin === `field ${name}`))
    const shown = old.filter(isShown).map((each): Column => ({ ...each, isDeclared: true }))
    const before = await this.countUndeclared({ columns: shown }, this.#archived)
    const after = before.size > 0 ? await this.countUndeclared({ columns }, this.#archived) : before
    return [...before].flatMap(([name, count]) => ((after.get(name) ?? 0) < count ? name : []))
  }

  /** Whether the new `columns` would hide or change what the column `old` has shown. A removal may be half of a rename. */
  async losesField(old: Column, columns: readonly Column[]): Promise<boolean> {
    const { isRetired, columns: oldColumns } = this.#relation
    const heir = columns.find(({ origin, isDeclared }) => isDeclared && origin === old.origin)
    const after = heir ? shownJson(heir) : 'NULL::jsonb'
    const before = shownJson(old)
    if (after === before || !(heir || old.isDeclared || isRetired)) return false
    // The copy may be too old to have the records that use a renamed field.
    const isNew = ({ origin }: Column) => !oldColumns.some((each) => each.origin === origin)
    if (old.isDeclared && !heir && columns.filter(isField).some(isNew)) return true
    const shown = `jsonb_strip_nulls(${before})`
    if (await this.#hasRow(this.#all, `_jsonb(${before}) IS NOT NULL AND (${shown} <@ (${after})) IS NOT TRUE`))
      return true
    // Showing the new value in the old way finds the changed defaults.
    const newValue = valueWithDefaults({ ...this.#relation, columns, isRetired: false })
    return this.#hasRow(
      this.#archived,
      `${shown} IS DISTINCT FROM (SELECT ${shown} FROM (SELECT ${newValue} AS value) changed)`,
    )
  }
}
