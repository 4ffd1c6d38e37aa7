import type { DeclaredKey } from '../../../lang/ast.ts'
import { canBeSameKey } from '../../../lang/module/stored-records.ts'
import { inheritFromRaw } from './inherit.ts'
import {
  claimName,
  columnsOf,
  declarationOf,
  hasSameKeys,
  identifier,
  literal,
  type Relation,
  staleColumns,
  storedKeyOf,
  undeclared,
} from './relations.ts'
import { granteesOf, restrict } from './schema.ts'
import {
  ALL_KEYS,
  alterColumns,
  columnName,
  createTable,
  fillingOf,
  hashOf,
  type KeyFilter,
  partsIndexOf,
  problemsQuery,
  surplusRows,
  type TableKind,
  tableName,
  tablesOf,
  upsertTyped,
  viewQuery,
  wrongRows,
} from './statements.ts'
import { type Target, WHOLE_TABLE_MS_MAX } from './target.ts'

/** The pause after a query has prevented a change of a table or view. */
const RETRY_MS = 3_000

/**
 * Brings the tables and views to one version of a module, without making reports wait. A new column takes three steps:
 * `alterTables` adds it in a short transaction, and `complete` fills it and then adds it to the view.
 */
export class Layout {
  /** The declarations, renamed to their relations. Includes those of earlier versions whose tables still exist. */
  readonly keys: DeclaredKey[] = []
  /** Those of `keys` whose tables do not have their records yet. */
  readonly unloaded: DeclaredKey[] = []
  /** The relations by name, with the columns that their typed tables have now. */
  readonly relations = new Map<string, Relation>()
  /** For each declaration of this version, the name of its relation. */
  readonly names = new Map<string, string>()
  /** Whether the views show this version of the module. */
  isComplete = false
  readonly #target: Target
  readonly #log: (line: string) => void
  /** For each relation whose typed table has other columns, the statements that change them, and the result. */
  readonly #alterations = new Map<string, { readonly statements: readonly string[]; readonly result: Relation }>()
  /** The names in the schema, with the options of its views. */
  #existing = new Map<string, string | null>()
  /** A hash of the query of `_problems`. */
  #problems: string | null = null
  #dueMs = 0

  private constructor(target: Target, log: (line: string) => void) {
    this.#target = target
    this.#log = log
  }

  /** Creates the missing tables, including an archive for each declaration that `archived` names. */
  static async open(
    target: Target,
    keys: readonly DeclaredKey[],
    archived: readonly string[],
    log: (line: string) => void,
  ): Promise<Layout> {
    const layout = new Layout(target, log)
    const stored = await layout.#load()
    const taken = new Set([...layout.#existing.keys(), ...stored.map(({ name }) => name)])
    const retired = new Set(stored.filter(({ key }) => !keys.some(({ name }) => name === key.name)))
    for (const declared of keys) {
      // A renamed declaration continues its archive. In a new relation, it would lack its history.
      const isRenamed = (old: Relation) =>
        old.isArchived && retired.has(old) && canBeSameKey(declarationOf(old), declared)
      const old = stored.find(({ key }) => key.name === declared.name) ?? stored.find(isRenamed)
      if (old !== undefined && retired.delete(old))
        log(`the view of ${declared.name} is called ${old.name}, like its archive`)
      await layout.#adopt(old?.name ?? layout.#chooseName(declared, taken), declared, old, archived)
    }
    for (const old of retired) {
      const columns = old.columns.map(undeclared)
      if (layout.#has('raw', old) || old.isArchived) await layout.#register(old, { ...old, columns })
      else await layout.#dropTyped(old)
    }
    await layout.#save()
    return layout
  }

  async #load(): Promise<readonly Relation[]> {
    const names = await this.#target.query<{ name: string; options: string | null }>(
      `SELECT relname AS name, array_to_string(reloptions, ',') AS options FROM pg_class WHERE pg_table_is_visible(oid)
        UNION ALL SELECT typname, NULL FROM pg_type WHERE typtype IN ('d', 'e') AND pg_type_is_visible(oid)`,
    )
    this.#existing = new Map(names.map(({ name, options }) => [name, options]))
    const [state] = await this.#target.query<{ relations: Relation[]; problems: string | null; rebuild: boolean }>(
      'SELECT relations::json, problems, rebuild FROM _decree_mirror FOR UPDATE',
    )
    this.#problems = state?.problems ?? null
    if (!state?.rebuild) return state?.relations ?? []
    await this.#target.query('UPDATE _decree_mirror SET rebuild = false')
    return state.relations.map(({ filled, ...relation }) => relation)
  }

  relation(name: string): Relation {
    const relation = this.relations.get(name)
    if (relation === undefined) throw new Error(`the relation ${name} is not in the layout`)
    return relation
  }

  #has(kind: TableKind, { name }: Relation): boolean {
    return this.#existing.has(tableName(kind, name))
  }

  /** Names that begin with `_` are the mirror's own. */
  #chooseName(declared: DeclaredKey, taken: Set<string>): string {
    const wanted = declared.name.replace(/^_+/, '')
    const name = claimName(wanted, taken)
    if (name !== claimName(wanted, new Set()))
      this.#log(`the view of ${declared.name} is called ${name}, because its name is taken`)
    return name
  }

  async #adopt(name: string, declared: DeclaredKey, old: Relation | undefined, archived: readonly string[]) {
    const key =
      old && hasSameKeys(old.key, declared) ? old.key : storedKeyOf(declared, old?.isArchived ? old.key : undefined)
    this.names.set(declared.name, name)
    const columns = columnsOf(declared, key, old?.columns ?? [])
    const wanted = { ...old, name, key, columns, ...(archived.includes(declared.name) && { isArchived: true }) }
    for (const column of staleColumns(wanted)) {
      const before = old?.columns[columns.indexOf(column)]
      if (before === undefined || (before.name === column.name && !before.isDeclared)) continue
      const change = before.name === column.name ? 'is no longer declared' : `has a new type, and is now ${column.name}`
      this.#log(`${name}.${before.name} ${change}; _problems lists the views that still read it`)
    }
    await this.#register(old, wanted, declared)
  }

  async #register(old: Relation | undefined, relation: Relation, declared?: DeclaredKey): Promise<void> {
    const { name } = relation
    this.keys.push(declarationOf(relation, declared?.value))
    if (relation.key !== old?.key || !this.#has('raw', relation)) this.unloaded.push(declarationOf(relation))
    // Dropping the view is the user's way to remove the columns of earlier versions.
    const isKept = ({ isDeclared }: Relation['columns'][number]) => isDeclared || !declared || this.#existing.has(name)
    const kept = { ...relation, columns: relation.columns.filter(isKept) }
    const isIntact = this.#has('raw', kept) && this.#has('typed', kept)
    const filled = old === undefined ? fillingOf(kept) : isIntact ? old.filled : undefined
    const result = { ...kept, filled: filled ?? '' }
    this.relations.set(name, result)
    if (old !== undefined && this.#has('typed', old)) {
      const dropped = relation.columns.filter((column) => !isKept(column))
      const statements = [
        ...alterColumns(old, relation.columns),
        ...dropped.map((column) => `ALTER TABLE ${tablesOf(old).typed} DROP ${columnName(column)} CASCADE`),
      ]
      if (statements.length > 0) {
        this.#alterations.set(name, { statements, result: { ...result, filled: '' } })
        this.relations.set(name, { ...result, columns: old.columns })
      }
    }
    await this.#createTables(result)
  }

  async #createTables(relation: Relation): Promise<void> {
    const target = this.#target
    const tables = tablesOf(relation)
    const created = ['raw', 'typed', ...(relation.isArchived ? ['archive'] : [])] as TableKind[]
    for (const kind of created.filter((kind) => !this.#has(kind, relation))) {
      await target.query(createTable(kind, relation))
      if (kind !== 'typed') await restrict(target, tables[kind])
      else if (this.#has('raw', relation)) await inheritFromRaw(target, relation, this.#log)
    }
    for (const table of [tables.raw, tables.typed]) {
      if (await this.#hasTrigger(table, 'truncated')) continue
      await target.query(`CREATE TRIGGER truncated AFTER TRUNCATE ON ${table} EXECUTE FUNCTION _truncated()`)
    }
    if (relation.isArchived && !(await this.#hasTrigger(tables.archive, 'count_insert')))
      await this.#countArchive(relation)
    for (const table of relation.isArchived ? [tables.raw, tables.archive] : [tables.raw]) {
      const readers = await granteesOf(target, table, 'SELECT')
      if (readers.length === 0) continue
      this.#log(`warning: ${table} includes undeclared fields; to hide them, revoke SELECT from ${readers.join(', ')}`)
    }
  }

  async #hasTrigger(table: string, name: string): Promise<boolean> {
    const query = 'SELECT FROM pg_trigger WHERE tgrelid = $1::regclass AND tgname = $2'
    return (await this.#target.query(query, [table, name])).length > 0
  }

  /** Triggers keep an archive's totals, so that any loss of rows shows without a scan. */
  async #countArchive(relation: Relation): Promise<void> {
    const { archive } = tablesOf(relation)
    const name = literal(relation.name)
    const events = { insert: 'REFERENCING NEW TABLE changed', delete: 'REFERENCING OLD TABLE changed', truncate: '' }
    const triggers = Object.entries(events).map(
      ([event, rows]) => `DROP TRIGGER IF EXISTS count_${event} ON ${archive};
        CREATE TRIGGER count_${event} AFTER ${event} ON ${archive} ${rows} EXECUTE FUNCTION _count_archived(${name})`,
    )
    const count = `INSERT INTO _archives (relation, records, checksum)
      SELECT ${name}, count(*), coalesce(sum(hash), 0) FROM ${archive}
      ON CONFLICT (relation) DO UPDATE SET records = excluded.records, checksum = excluded.checksum`
    await this.#target.query([...triggers, count].join(';'), [], WHOLE_TABLE_MS_MAX)
  }

  /** Finishes the removal of a key whose raw table the user has dropped. This also drops `_problems`. */
  async #dropTyped(relation: Relation): Promise<void> {
    if (!this.#has('typed', relation)) return
    await this.#target.query(`DROP TABLE ${tablesOf(relation).typed} CASCADE`)
    await this.#target.query('DELETE FROM _unstorable WHERE relation = $1', [relation.name])
    const problems = await this.#target.query(`SELECT WHERE to_regclass('_problems') IS NOT NULL`)
    if (problems.length === 0) this.#existing.delete('_problems')
  }

  /** Recomputes the typed rows of the keys that `filter` selects, and writes those that differ. */
  async refill(relation: Relation, filter: KeyFilter, values: unknown[] = []): Promise<void> {
    const run = async () => {
      await this.#target.query(`DELETE ${surplusRows(relation, filter)}`, values, WHOLE_TABLE_MS_MAX)
      await this.#target.query(upsertTyped(relation, wrongRows(relation, filter)), values, WHOLE_TABLE_MS_MAX)
    }
    await (filter === ALL_KEYS ? this.#target.withScans(run) : run())
  }

  /** Fills the new columns and updates the views. Call this just before a commit. */
  async complete(): Promise<void> {
    if (this.isComplete) return
    for (const relation of this.relations.values()) await this.#fill(relation)
    const problems = problemsQuery([...this.relations.values()])
    const changes = await this.#defineView('_problems', problems, this.#problems)
    const ready = [...this.relations.values()].filter(({ name }) => !this.#alterations.has(name))
    for (const relation of ready) {
      const replacement = await this.#defineView(relation.name, viewQuery(relation), relation.shown)
      if (replacement.length > 0) changes.push(...(await this.#renameViewColumns(relation)), ...replacement)
    }
    if (changes.length === 0 || (await this.#tryToAlter(changes))) {
      for (const relation of ready)
        this.relations.set(relation.name, { ...relation, shown: hashOf(viewQuery(relation)) })
      this.#problems = hashOf(problems)
      this.isComplete = this.#alterations.size === 0
    }
    await this.#save()
  }

  async #fill(relation: Relation): Promise<void> {
    const filled = fillingOf(relation)
    if (relation.filled !== filled) {
      this.#log(`updating the columns of ${relation.name}`)
      await this.refill(relation, ALL_KEYS)
      await this.#target.query(`ANALYZE ${tablesOf(relation).typed}`, [], WHOLE_TABLE_MS_MAX)
      this.relations.set(relation.name, { ...relation, filled })
    }
    const index = partsIndexOf(relation)
    if (index === undefined || this.#existing.has(index.name)) return
    await this.#target.query(`CREATE INDEX ${index.name} ON ${index.definition}`, [], WHOLE_TABLE_MS_MAX)
    this.#existing.set(index.name, null)
  }

  /**
   * Creates a missing view, or returns the statement that replaces an outdated one. Replacing a view keeps its grants
   * and the views that depend on it, but not options such as `security_invoker`.
   */
  async #defineView(name: string, query: string, shown: string | null | undefined): Promise<string[]> {
    const options = this.#existing.get(name)
    const view = `VIEW ${identifier(name)} ${options ? `WITH (${options})` : ''} AS ${query}`
    if (options !== undefined) return shown === hashOf(query) ? [] : [`CREATE OR REPLACE ${view}`]
    await this.#target.query(`CREATE ${view}`)
    this.#existing.set(name, null)
    return []
  }

  async #renameViewColumns({ name, columns }: Relation): Promise<string[]> {
    const shown = await this.#target.query<{ attname: string }>(
      'SELECT attname FROM pg_attribute WHERE attrelid = $1::regclass AND attnum > 0 ORDER BY attnum',
      [identifier(name)],
    )
    return shown.flatMap(({ attname }, at) => {
      const wanted = columns[at]?.name ?? attname
      const rename = `ALTER VIEW ${identifier(name)} RENAME ${identifier(attname)} TO ${identifier(wanted)}`
      return wanted === attname ? [] : rename
    })
  }

  /** Adds, renames and removes the columns of typed tables, and commits. Call this just after a commit. */
  async alterTables(): Promise<void> {
    const statements = [...this.#alterations.values()].flatMap(({ statements }) => statements)
    if (statements.length === 0 || !(await this.#tryToAlter(statements))) return
    for (const [name, { result }] of this.#alterations) this.relations.set(name, result)
    this.#alterations.clear()
    await this.#save()
    await this.#target.commit()
  }

  async #tryToAlter(statements: readonly string[]): Promise<boolean> {
    if (performance.now() < this.#dueMs) return false
    if (await this.#target.alter(statements)) return true
    if (this.#dueMs === 0) this.#log('the views will be updated when no query is using them')
    this.#dueMs = performance.now() + RETRY_MS
    return false
  }

  async #save(): Promise<void> {
    const relations = JSON.stringify([...this.relations.values()])
    await this.#target.query('UPDATE _decree_mirror SET relations = $1, problems = $2', [relations, this.#problems])
  }
}
