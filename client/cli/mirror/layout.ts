import { isDeepStrictEqual } from 'node:util'
import type { DeclaredKey } from '../../../lang/ast.ts'
import { type ArchiveRecord, covers, hasSameLayout } from '../../admin/modules/archives.ts'
import { claimArchives, isOwnedBy } from './archive-sides.ts'
import { Catalog } from './catalog.ts'
import { describeReordering, inheritArchive, inheritPartNames, isReordering } from './inherit.ts'
import { findLostValues } from './lost-values.ts'
import { Places } from './places.ts'
import { type Fault, Refusal } from './refusal.ts'
import {
  type Column,
  claimName,
  columnsOf,
  declarationOf,
  describeLayoutChange,
  hasSameKeys,
  isField,
  literal,
  matchRelations,
  narrowsParts,
  type Relation,
  storedKeyOf,
  undeclared,
} from './relations.ts'
import { type Identity, PRIVATE_TABLES, readSchema, requestReload } from './schema.ts'
import {
  ALL_KEYS,
  alterColumns,
  columnName,
  fillingOf,
  hashOf,
  type KeyFilter,
  problemsQuery,
  surplusRows,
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
  /** The selected declarations, renamed to their relations. */
  readonly keys: DeclaredKey[] = []
  /** The module's other declarations. */
  readonly ignored: DeclaredKey[] = []
  /** Those of `keys` whose tables do not have their records yet. */
  readonly unloaded: DeclaredKey[] = []
  /** The relations by name, with the columns that their typed tables have now. */
  readonly relations = new Map<string, Relation>()
  /** For each declaration of this version, the name of its relation. */
  readonly names = new Map<string, string>()
  /** The changes of archived layouts and values, until `Archives` has taken them to ask for the user's consent. */
  readonly changes: Fault[] = []
  /** By relation, the new names for the parts of its stored rows. */
  readonly formerParts = new Map<string, ReadonlyMap<string, string>>()
  /** By name, the relations as the schema has stored them. */
  readonly previous = new Map<string, Relation>()
  readonly identity: Identity
  readonly places: Places
  /** Whether the views show this version of the module. */
  isComplete = false
  readonly #target: Target
  readonly #catalog: Catalog
  readonly #log: (line: string) => void
  /** For each relation whose typed table has other columns, the new columns and the statements that create them. */
  readonly #alterations = new Map<string, Pick<Relation, 'columns'> & { readonly statements: readonly string[] }>()
  /** A hash of the query of `_problems`. */
  #problems: string | null = null
  #dueMs = 0

  private constructor(target: Target, identity: Identity, log: (line: string) => void) {
    this.identity = identity
    this.places = new Places(target)
    this.#target = target
    this.#catalog = new Catalog(target, log)
    this.#log = log
  }

  /** Creates the missing tables, including an archive for each declaration that `archived` names or Decree has one of. */
  static async open(
    target: Target,
    keys: readonly DeclaredKey[],
    archived: readonly string[],
    archives: readonly ArchiveRecord[],
    log: (line: string) => void,
  ): Promise<Layout> {
    const { identity, relations, selected } = await readSchema(target)
    const layout = new Layout(target, identity, log)
    const stored = claimArchives(identity, await layout.#load(relations), archives, keys)
    for (const old of stored) layout.previous.set(old.name, old)
    const isSelected = (name: string) => keys.some((key) => key.name === name) && (selected?.includes(name) ?? true)
    for (const name of [...(selected ?? []), ...archived])
      if (!isSelected(name))
        throw new Refusal(`${name} is not a declared and selected key; correct --archive or --keys`)
    const taken = new Set([...layout.#catalog.names, ...stored.map(({ name }) => name)])
    const matches = matchRelations(stored, keys)
    const namesakes = archives.filter(({ module }) => module === identity.module)
    const archiveNames = new Set(
      [...namesakes, ...stored.flatMap((each) => (each.isArchived ? each.key : []))].map(({ name }) => name),
    )
    layout.ignored.push(...keys.filter(({ name }) => !isSelected(name)))
    for (const declared of keys.filter(({ name }) => isSelected(name))) {
      const old = matches.get(declared)
      const namesake = stored.find((each) => each !== old && each.isArchived && each.key.name === declared.name)
      const isArchived = old?.isArchived === true || archived.includes(declared.name)
      if (old?.isArchived && !hasSameLayout(old.key, declared)) layout.changes.push(describeLayoutChange(old, declared))
      if (isArchived && !old?.isArchived && namesake) {
        const text = `${declared.name} now names another key than the archived one (to archive that, change --archive)`
        layout.changes.push({ acceptance: 'layout', text })
      }
      if (old !== undefined && old.declared !== declared.name)
        log(`the view of ${declared.name} is called ${old.name}, like its archive`)
      const name = old?.name ?? layout.#chooseName(declared, taken)
      // Another schema may have archived another key under this name.
      const isTaken = namesakes.some((each) => each.name === declared.name && !covers(each, identity.module, declared))
      const ownName = () => (namesake || isTaken ? claimName(name, archiveNames) : declared.name)
      const key = { ...storedKeyOf(declared), name: old?.isArchived ? old.key.name : ownName() }
      await layout.#adopt({ name, declared: declared.name, key, isArchived }, declared, old)
    }
    for (const old of stored.filter(({ name }) => !layout.relations.has(name))) {
      const retired = { ...old, isRetired: true, columns: old.columns.map(undeclared) }
      if (!old.isRetired) log(`${old.declared} is no longer declared or selected, so its view becomes empty`)
      if (layout.#catalog.hasTable('raw', old) || old.isArchived) await layout.#register(old, retired)
      else await layout.#catalog.dropTyped(old)
    }
    for (const table of PRIVATE_TABLES) await layout.#catalog.restrict(table)
    await layout.places.read()
    await layout.#save()
    return layout
  }

  async #load(stored: readonly Relation[]): Promise<readonly Relation[]> {
    await this.#catalog.read()
    // A restore may have omitted the data of some tables, or may have replaced only some.
    await this.places.read()
    const isRestored = (relation: Relation) => this.places.hasNewTable(relation)
    if (stored.some(isRestored)) await requestReload(this.#target, true)
    const [state] = await this.#target.query<{ problems: string | null; rebuild: boolean }>(
      'SELECT problems, rebuild FROM _decree_mirror FOR UPDATE',
    )
    // A view follows a table that was renamed, instead of reading its replacement.
    this.#problems = stored.some(isRestored) ? null : (state?.problems ?? null)
    if (state?.rebuild) await this.#target.query('UPDATE _decree_mirror SET rebuild = false')
    const checked: Relation[] = []
    for (const relation of stored) {
      const isUnchecked = relation.hasOldKeys === undefined && this.#catalog.hasTable('archive', relation)
      checked.push(isUnchecked ? await inheritArchive(this.#target, relation) : relation)
    }
    return checked.map(inheritPartNames).map(({ relation, names }) => {
      if (names.size > 0) this.formerParts.set(relation.name, names)
      if (isReordering(names)) this.changes.push({ acceptance: 'layout', text: describeReordering(relation) })
      // SQL must drop the view in order to drop or convert a column.
      const isStale = state?.rebuild || this.places.hasNewView(relation)
      return isStale ? { ...relation, filled: '', ...(isRestored(relation) && { shown: '' }) } : relation
    })
  }

  /** Whether Decree attributes an archive to this schema, although no relation has it. */
  isUnclaimed(archive: ArchiveRecord): boolean {
    const isClaimed = [...this.relations.values()].some(
      ({ isArchived, key }) => isArchived && key.name === archive.name,
    )
    return isOwnedBy(this.identity, archive) && !isClaimed
  }

  /** Returns the relations whose records a migration may have moved to `heir`: they are being emptied, or have its fields. */
  findForerunners(heir: Relation): readonly Relation[] {
    const isShared = ({ origin }: Column) => heir.columns.some((each) => each.origin === origin)
    return [...this.relations.values()].filter(({ name, isRetired, isArchived, columns }) => {
      const fields = columns.filter(isField)
      const isAlike = !isArchived && fields.length > 0 && fields.every(isShared)
      return name !== heir.name && (isRetired || isAlike || this.unloaded.some((each) => each.name === name))
    })
  }

  /** Whether `complete` will compute all rows of the view again. */
  isFillDue(name: string): boolean {
    return this.relation(name).filled !== fillingOf(this.relation(name))
  }

  /** Makes `complete` compute all rows of the view again. With `hasOldKeys`, it also looks for rows with equal parts from now on. */
  async invalidate(name: string, hasOldKeys = false): Promise<void> {
    this.relations.set(name, { ...this.relation(name), filled: '', ...(hasOldKeys && { hasOldKeys }) })
    if (hasOldKeys) await this.#catalog.indexArchive(this.relation(name))
    this.isComplete = false
    await this.#save()
  }

  /** Records the time of an erasure or a change in SQL. `Archives.announce` copies it to Decree after the commit. */
  async markAmended(name: string, amendedMs: number): Promise<void> {
    this.relations.set(name, { ...this.relation(name), amendedMs })
    await this.#save()
  }

  relation(name: string): Relation {
    const relation = this.relations.get(name)
    if (relation === undefined) throw new Error(`the relation ${name} is not in the layout`)
    return relation
  }

  /** Names that begin with `_` are the mirror's own. */
  #chooseName(declared: DeclaredKey, taken: Set<string>): string {
    const wanted = declared.name.replace(/^_+/, '')
    const name = claimName(wanted, taken)
    if (name !== claimName(wanted, new Set()))
      this.#log(`the view of ${declared.name} is called ${name}, because its name is taken`)
    return name
  }

  async #adopt(relation: Omit<Relation, 'columns'>, declared: DeclaredKey, old: Relation | undefined) {
    const { name } = relation
    this.names.set(declared.name, name)
    const columns = columnsOf(declared, old?.columns ?? [])
    const isChecked = old?.hidden && isDeepStrictEqual(old.columns, columns) && hasSameKeys(old.key, declared)
    const { faults = [], hidden = old?.hidden ?? [] } =
      old && relation.isArchived && !isChecked ? await findLostValues(this.#target, old, { ...relation, columns }) : {}
    this.changes.push(...faults)
    for (const [at, column] of columns.entries()) {
      const before = old?.columns[at]
      if (!before?.isDeclared || column.isDeclared) continue
      const change = before.name === column.name ? 'is no longer declared' : `has a new type, and is now ${column.name}`
      this.#log(`${name}.${before.name} ${change}; it becomes NULL, and _problems lists the views that still read it`)
    }
    const hasOtherKeys = old && (!hasSameLayout(old.key, declared) || narrowsParts(old.key, declared))
    const hasOldKeys = old?.hasOldKeys === true || (relation.isArchived === true && hasOtherKeys === true)
    const wanted = {
      ...old,
      ...relation,
      isRetired: false,
      columns,
      hasOldKeys,
      ...(relation.isArchived && { hidden }),
    }
    this.keys.push(declarationOf(wanted, declared.value))
    if (!old || old.isRetired || !hasSameKeys(old.key, declared) || !this.#catalog.hasTable('raw', old))
      this.unloaded.push(declarationOf(wanted))
    await this.#register(old, wanted)
  }

  async #register(old: Relation | undefined, relation: Relation): Promise<void> {
    const { name, isRetired } = relation
    // Dropping the view is the user's way to remove the columns of earlier versions.
    const isKept = ({ isDeclared }: Column) => isDeclared || isRetired || this.#catalog.has(name)
    const kept = { ...relation, columns: relation.columns.filter(isKept) }
    const isIntact =
      this.#catalog.hasTable('raw', kept) && this.#catalog.hasTable('typed', kept) && this.#catalog.has(name)
    const filled = old === undefined ? fillingOf(kept) : isIntact ? old.filled : undefined
    // The view follows a typed table that was renamed or moved, so it must be defined again for the new one.
    const result = { ...kept, filled: filled ?? '', ...(!isIntact && { shown: '' }) }
    this.relations.set(name, result)
    if (old !== undefined && this.#catalog.hasTable('typed', old)) {
      await this.#catalog.restoreColumns(old)
      const dropped = relation.columns.filter((column) => !isKept(column))
      const statements = [
        ...alterColumns(old, relation.columns),
        ...dropped.map((column) => `ALTER TABLE ${tablesOf(old).typed} DROP ${columnName(column)}`),
      ]
      if (statements.length > 0) {
        this.#alterations.set(name, { statements, columns: result.columns })
        // Until then, the old columns must not receive what is no longer declared.
        const columns = old.columns.map((column, at) =>
          relation.columns[at]?.isDeclared ? relation.columns[at] : undeclared(column),
        )
        this.relations.set(name, { ...result, columns })
      }
    }
    // A rollback before `complete` would match the stored hash, although rows were written for this version.
    if (this.isFillDue(name)) this.relations.set(name, { ...this.relation(name), filled: '' })
    await this.#catalog.createTables(result)
  }

  /** Recomputes the typed rows of the keys that `filter` selects, and writes those that differ. */
  async refill(relation: Relation, filter: KeyFilter, values: unknown[] = []): Promise<void> {
    const run = async () => {
      await this.#target.query(`DELETE ${surplusRows(relation, filter)}`, values, WHOLE_TABLE_MS_MAX)
      await this.#target.query(upsertTyped(relation, wrongRows(relation, filter)), values, WHOLE_TABLE_MS_MAX)
    }
    // Archiving leaves a large raw table with few rows, which the planner would scan once for each archived row.
    await (filter === ALL_KEYS && !relation.isArchived ? this.#target.withScans(run) : run())
  }

  /** Fills the new columns and updates the views. Call this just before a commit. */
  async complete(): Promise<void> {
    if (this.isComplete) return
    for (const relation of this.relations.values()) await this.#fill(relation)
    const problems = problemsQuery([...this.relations.values()])
    const changes = await this.#catalog.defineView('_problems', problems, this.#problems)
    const ready = [...this.relations.values()].filter(({ name }) => !this.#alterations.has(name))
    for (const relation of ready) {
      const replacement = await this.#catalog.defineView(relation.name, viewQuery(relation), relation.shown)
      if (replacement.length > 0) changes.push(...(await this.#catalog.renameViewColumns(relation)), ...replacement)
    }
    await this.places.readNew()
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
      if (relation.isRetired) {
        const forget = `DELETE FROM ${tablesOf(relation).raw}; DELETE FROM _unstorable WHERE relation = ${literal(relation.name)}`
        await this.#target.query(forget, [], WHOLE_TABLE_MS_MAX)
      }
      await this.refill(relation, ALL_KEYS)
      await this.#target.query(`ANALYZE ${tablesOf(relation).typed}`, [], WHOLE_TABLE_MS_MAX)
      this.relations.set(relation.name, { ...relation, filled })
    }
    await this.#catalog.indexTyped(relation)
  }

  /** Adds, renames and removes the columns of typed tables, and commits. Call this just after a commit. */
  async alterTables(): Promise<void> {
    const statements = [...this.#alterations.values()].flatMap(({ statements }) => statements)
    if (statements.length === 0 || !(await this.#tryToAlter(statements))) return
    for (const [name, { columns }] of this.#alterations)
      this.relations.set(name, { ...this.relation(name), columns, filled: '' })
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
    const relations = JSON.stringify(
      Array.from(this.relations.values(), (each) => ({ ...each, place: this.places.of(each) })),
    )
    await this.#target.query('UPDATE _decree_mirror SET relations = $1, problems = $2', [relations, this.#problems])
  }
}
