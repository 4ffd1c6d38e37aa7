import { inheritFromRaw } from './inherit.ts'
import { Refusal } from './refusal.ts'
import { identifier, literal, type Relation } from './relations.ts'
import { restrict } from './schema.ts'
import { columnName, createTable, hashOf, partsIndexOf, type TableKind, tableName, tablesOf } from './statements.ts'
import { type Target, WHOLE_TABLE_MS_MAX } from './target.ts'

/** Creates and repairs the tables, triggers, indexes and views of relations. `Layout` decides which ones are needed. */
export class Catalog {
  readonly #target: Target
  readonly #log: (line: string) => void
  /** The names in the schema, with the options of its views. It omits the tables that were created after `read`. */
  #existing = new Map<string, string | null>()

  constructor(target: Target, log: (line: string) => void) {
    this.#target = target
    this.#log = log
  }

  async read(): Promise<void> {
    const names = await this.#target.query<{ name: string; options: string | null }>(
      `SELECT relname AS name, array_to_string(reloptions, ',') AS options FROM pg_class WHERE pg_table_is_visible(oid)
        UNION ALL SELECT typname, NULL FROM pg_type WHERE typtype IN ('d', 'e') AND pg_type_is_visible(oid)`,
    )
    this.#existing = new Map(names.map(({ name, options }) => [name, options]))
  }

  get names(): Iterable<string> {
    return this.#existing.keys()
  }

  has(name: string): boolean {
    return this.#existing.has(name)
  }

  hasTable(kind: TableKind, { name }: Relation): boolean {
    return this.has(tableName(kind, name))
  }

  async createTables(relation: Relation): Promise<void> {
    const target = this.#target
    const tables = tablesOf(relation)
    const created = ['raw', 'typed', ...(relation.isArchived ? ['archive'] : [])] as TableKind[]
    for (const kind of created.filter((kind) => !this.hasTable(kind, relation))) {
      await target.query(createTable(kind, relation))
      if (kind !== 'typed') await restrict(target, tables[kind])
      else if (this.hasTable('raw', relation)) await inheritFromRaw(target, relation, this.#log)
    }
    for (const table of [tables.raw, tables.typed]) {
      // A write through the view also reaches the typed table.
      await this.#watchWrites(table, 'AFTER', '_truncated()')
    }
    await this.restrict(tables.raw)
    if (!relation.isArchived) return
    await this.restrict(tables.archive)
    if (relation.hasOldKeys) await this.indexArchive(relation)
    const name = literal(relation.name)
    await target.query(`INSERT INTO _archives (relation) VALUES (${name}) ON CONFLICT DO NOTHING`)
    // The trigger's lock keeps further batches out of the table while the statement runs.
    if (await this.#watchWrites(tables.archive, 'BEFORE', `_changed(${name})`))
      await target.query(`UPDATE _archives SET counted = NULL WHERE relation = ${name}`)
  }

  async indexTyped(relation: Relation): Promise<void> {
    const index = partsIndexOf(relation)
    if (index === undefined || this.has(index.name)) return
    await this.#target.query(`CREATE INDEX ${index.name} ON ${index.definition}`, [], WHOLE_TABLE_MS_MAX)
    this.#existing.set(index.name, null)
  }

  async indexArchive(relation: Relation): Promise<void> {
    const index = `_named_${hashOf(relation.name)} ON ${tablesOf(relation).archive} USING hash (parts)`
    await this.#target.query(`CREATE INDEX IF NOT EXISTS ${index}`, [], WHOLE_TABLE_MS_MAX)
  }

  async restrict(table: string): Promise<void> {
    const roles = await restrict(this.#target, table)
    if (roles.length > 0)
      this.#log(`${table} includes undeclared data, so the rights of ${roles.join(', ')} on it are revoked`)
  }

  /** Installs a trigger for all writes except the mirror's. Returns false if that trigger already exists and always fires. */
  async #watchWrites(table: string, when: 'BEFORE' | 'AFTER', call: string): Promise<boolean> {
    const query = `SELECT tgenabled = 'A' AS "isAlways" FROM pg_trigger WHERE tgrelid = $1::regclass AND tgname = 'written'`
    const [found] = await this.#target.query<{ isAlways: boolean }>(query, [table])
    if (found?.isAlways) return false
    if (found === undefined)
      await this.#target.query(`CREATE TRIGGER written ${when} INSERT OR UPDATE OR DELETE OR TRUNCATE ON ${table}
        WHEN (current_setting('decree.mirror', true) IS DISTINCT FROM 'on') EXECUTE FUNCTION ${call}`)
    // Scripts often turn off ordinary triggers with `session_replication_role`.
    await this.#target.query(`ALTER TABLE ${table} ENABLE ALWAYS TRIGGER written`)
    return true
  }

  /** Finishes the removal of a key whose raw table the user has dropped. This also drops `_problems`. */
  async dropTyped(relation: Relation): Promise<void> {
    if (!this.hasTable('typed', relation)) return
    await this.#target.query(`DROP TABLE ${tablesOf(relation).typed} CASCADE`)
    await this.#target.query('DELETE FROM _unstorable WHERE relation = $1', [relation.name])
    if (!(await this.#target.has('_problems'))) this.#existing.delete('_problems')
  }

  /** Brings back the columns that SQL has dropped or converted. */
  async restoreColumns(relation: Relation): Promise<void> {
    const { typed } = tablesOf(relation)
    const changed = await this.#target.query<{ statement: string }>(
      `SELECT format(CASE WHEN attnum IS NULL THEN 'ADD %s %s' ELSE 'ALTER %s TYPE %s USING NULL' END, name, type) AS statement
        FROM unnest($2::text[], $3::text[]) c (name, type)
          LEFT JOIN pg_attribute ON attrelid = $1::regclass AND attname = (parse_ident(name))[1]
        WHERE atttypid IS DISTINCT FROM type::regtype`,
      [typed, relation.columns.map(columnName), relation.columns.map(({ type }) => type)],
    )
    if (changed.length > 0 && this.has(relation.name)) throw this.#foreignView(relation)
    for (const { statement } of changed)
      await this.#target.query(`ALTER TABLE ${typed} ${statement}`, [], WHOLE_TABLE_MS_MAX)
  }

  /**
   * Creates a missing view, or returns the statement that replaces an outdated one. Replacing a view keeps its grants
   * and the views that depend on it, but not options such as `security_invoker`.
   */
  async defineView(name: string, query: string, shown: string | null | undefined): Promise<string[]> {
    const options = this.#existing.get(name)
    const view = `VIEW ${identifier(name)} ${options ? `WITH (${options})` : ''} AS ${query}`
    if (options !== undefined) return shown === hashOf(query) ? [] : [`CREATE OR REPLACE ${view}`]
    await this.#target.query(`CREATE ${view}`)
    this.#existing.set(name, null)
    return []
  }

  /** The user's views follow a column's position, so only a column that another type has replaced may get a new name. */
  async renameViewColumns(relation: Relation): Promise<string[]> {
    const { name, columns } = relation
    const shown = await this.#target.query<{ attname: string }>(
      'SELECT attname FROM pg_attribute WHERE attrelid = $1::regclass AND attnum > 0 ORDER BY attnum',
      [identifier(name)],
    )
    return shown.flatMap(({ attname }, at) => {
      const wanted = columns[at]
      if (wanted?.name === attname) return []
      if (wanted === undefined || wanted.origin !== undefined) throw this.#foreignView(relation)
      return `ALTER VIEW ${identifier(name)} RENAME ${identifier(attname)} TO ${identifier(wanted.name)}`
    })
  }

  #foreignView({ name }: Relation): Refusal {
    return new Refusal(
      `the view ${name} of ${this.#target.subject} has other columns than the mirror's; drop or rename it, and run the mirror again`,
    )
  }
}
