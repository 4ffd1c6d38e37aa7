import { isDeepStrictEqual } from 'node:util'
import type { DeclaredKey } from '../../../lang/ast.ts'
import { failureKindOf } from '../../../node/postgres/failures.ts'
import { DecreeError } from '../../errors.ts'
import type { WatchBatch } from '../../watch/options.ts'
import {
  claimName,
  columnsOf,
  declarationOf,
  hasSameKeys,
  identifier,
  problemsQuery,
  type Relation,
  recordsQuery,
  storedKeyOf,
  tableOf,
} from './relations.ts'
import type { PendingRows } from './rows.ts'
import { type Target, WHOLE_TABLE_MS_MAX } from './target.ts'

/** Replacing a view waits for the queries that use it, and later queries wait behind us. So we try briefly, and repeatedly. */
const VIEW_LOCK_MS_MAX = 200
const VIEW_RETRY_MS = 3_000

/** Changes the tables and views for one version of a module. Nothing is visible before `commit`. */
export class Copy {
  /** Where the watch resumes. */
  position = '0'
  /** The declarations, renamed to their relations. Includes those of earlier versions whose tables still exist. */
  readonly keys: DeclaredKey[] = []
  /** Those of `keys` whose records up to `position` are not in their tables. */
  readonly unloaded: DeclaredKey[] = []
  readonly #target: Target
  readonly #log: (line: string) => void
  /** The relations with the columns that they should have. */
  readonly #relations: Relation[] = []
  #viewChanges: string[] = []
  #viewsDueMs = 0
  readonly #cleared = new Set<string>()
  /** The names in the schema, with the options of its views. */
  #existing = new Map<string, string | null>()

  private constructor(target: Target, log: (line: string) => void) {
    this.#target = target
    this.#log = log
  }

  static async open(target: Target, keys: readonly DeclaredKey[], log: (line: string) => void): Promise<Copy> {
    const copy = new Copy(target, log)
    await copy.#adopt(keys)
    return copy
  }

  get hasCurrentViews(): boolean {
    return this.#viewChanges.length === 0
  }

  async #adopt(keys: readonly DeclaredKey[]): Promise<void> {
    const stored = await this.#load()
    const taken = new Set([...this.#existing.keys(), ...stored.map(({ name }) => name)])
    /** The relations with the columns that they have until `#viewChanges` have run. */
    const current: Relation[] = []
    for (const declared of keys) {
      const old = stored.find(({ key }) => key.name === declared.name)
      const name = old?.name ?? (await this.#createTable(declared, taken))
      const earlier = this.#existing.has(name) ? old?.columns : undefined
      const key = old && hasSameKeys(old.key, declared) ? old.key : storedKeyOf(declared)
      const relation = { name, key, columns: columnsOf(declared, key, earlier ?? []) }
      this.keys.push(declarationOf(relation, declared.value))
      if (key !== old?.key) this.unloaded.push(declarationOf(relation))
      this.#renameColumns(relation, earlier ?? [])
      if (!isDeepStrictEqual(relation.columns, earlier)) await this.#defineView(name, recordsQuery(relation))
      this.#relations.push(relation)
      current.push({ ...relation, columns: earlier ?? relation.columns })
    }
    for (const retired of stored.filter(({ key }) => !keys.some(({ name }) => name === key.name))) {
      this.keys.push(declarationOf(retired))
      this.#relations.push({ ...retired, columns: retired.columns.map(({ fits, ...rest }) => rest) })
      current.push(retired)
    }
    await this.#defineView('_problems', problemsQuery(this.#relations))
    await this.#save(current)
  }

  /** Returns the relations whose tables the user has not dropped. */
  async #load(): Promise<readonly Relation[]> {
    const names = await this.#target.query<{ name: string; options: string | null }>(
      `SELECT relname AS name, array_to_string(reloptions, ',') AS options FROM pg_class WHERE pg_table_is_visible(oid)
        UNION ALL SELECT typname, NULL FROM pg_type WHERE typtype IN ('d', 'e') AND pg_type_is_visible(oid)`,
    )
    this.#existing = new Map(names.map(({ name, options }) => [name, options]))
    const [state] = await this.#target.query<{ position: string; relations: Relation[] }>(
      'SELECT position, relations::json FROM _status, _decree_mirror',
    )
    this.position = state?.position ?? '0'
    return state?.relations.filter(({ name }) => this.#existing.has(tableOf(name))) ?? []
  }

  /** Returns the name for the table's view. Names that begin with `_` are the mirror's own. */
  async #createTable(declared: DeclaredKey, taken: Set<string>): Promise<string> {
    const wanted = declared.name.replace(/^_+/, '')
    const name = claimName(wanted, taken)
    if (name !== claimName(wanted, new Set()))
      this.#log(`the view of ${declared.name} is called ${name}, because its name is taken`)
    await this.#target.query(`CREATE TABLE ${identifier(tableOf(name))} (
      key text COLLATE "C" CONSTRAINT ${identifier(`_key_${name}`)} PRIMARY KEY, parts jsonb NOT NULL, value jsonb NOT NULL)`)
    return name
  }

  #renameColumns({ name: view, columns }: Relation, earlier: Relation['columns']): void {
    for (const [at, { name }] of earlier.entries()) {
      const renamed = columns[at]?.name ?? name
      if (renamed === name) continue
      this.#viewChanges.push(
        `ALTER VIEW ${identifier(view)} RENAME COLUMN ${identifier(name)} TO ${identifier(renamed)}`,
      )
      this.#log(
        `${view}.${name} has a new type; the previous column is now ${renamed}, so recreate the views that use it`,
      )
    }
  }

  /** Replacing a view keeps its grants and the views that depend on it, but not options such as `security_invoker`. */
  async #defineView(name: string, query: string): Promise<void> {
    const options = this.#existing.get(name)
    const view = `VIEW ${identifier(name)} ${options ? `WITH (${options})` : ''} AS ${query}`
    if (options === undefined) await this.#target.query(`CREATE ${view}`)
    else this.#viewChanges.push(`CREATE OR REPLACE ${view}`)
  }

  /** Unlike TRUNCATE, DELETE lets concurrent queries see the old rows. */
  async clear(keys: readonly DeclaredKey[]): Promise<void> {
    for (const { name } of keys) {
      await this.#target.query(`DELETE FROM ${identifier(tableOf(name))}`, [], WHOLE_TABLE_MS_MAX)
      await this.#target.query('DELETE FROM _unstorable WHERE relation = $1', [name], WHOLE_TABLE_MS_MAX)
      this.#cleared.add(name)
    }
  }

  async write({ byRelation, unstorable }: PendingRows): Promise<void> {
    for (const [name, rows] of byRelation) {
      const table = identifier(tableOf(name))
      const written = [...rows.values()].filter((row) => row !== null)
      await this.#delete(
        table,
        [...rows.keys()].filter((key) => rows.get(key) === null),
      )
      if (written.length === 0) continue
      await this.#target.query(
        `INSERT INTO ${table} (key, parts, value) SELECT r ->> 0, r -> 1, r -> 2 FROM jsonb_array_elements($1) r
          ON CONFLICT (key) DO UPDATE SET parts = excluded.parts, value = excluded.value`,
        [`[${written.join()}]`],
      )
    }
    await this.#delete('_unstorable', [...unstorable.keys()])
    const problems = [...unstorable].filter(([, problem]) => problem !== null).map((entry) => entry.flat())
    if (problems.length === 0) return
    await this.#target.query(
      'INSERT INTO _unstorable SELECT r ->> 0, r ->> 1, r ->> 2 FROM jsonb_array_elements($1) r',
      [JSON.stringify(problems)],
    )
  }

  async #delete(table: string, keys: readonly string[]): Promise<void> {
    if (keys.length > 0) await this.#target.query(`DELETE FROM ${table} WHERE key = ANY($1)`, [keys])
  }

  /** `currentAtMs` is a time from `performance.now()`. It is converted to PostgreSQL's clock, which queries compare it with. */
  async advance(
    { position, revision }: Pick<WatchBatch, 'position' | 'revision'>,
    currentAtMs: number | undefined,
  ): Promise<void> {
    for (const name of this.#cleared)
      await this.#target.query(`ANALYZE ${identifier(tableOf(name))}`, [], WHOLE_TABLE_MS_MAX)
    this.#cleared.clear()
    // The condition protects the copy even if a pooler lets two mirrors share the lock.
    const updated = await this.#target.query(
      `UPDATE _status SET position = $1, revision = $2,
        current_at = coalesce(clock_timestamp() - $3 * interval '1 ms', current_at) WHERE position = $4 RETURNING 1`,
      [position, revision, currentAtMs === undefined ? null : performance.now() - currentAtMs, this.position],
    )
    if (updated.length === 0)
      throw new DecreeError('unreachable', 'another process has changed the position of the copy')
    this.position = position
  }

  async commit(): Promise<void> {
    if (!this.hasCurrentViews && performance.now() >= this.#viewsDueMs) await this.#changeViews()
    await this.#target.commit()
  }

  async #changeViews(): Promise<void> {
    try {
      await this.#target.query(
        ['SAVEPOINT views', `SET LOCAL lock_timeout = ${VIEW_LOCK_MS_MAX}`, ...this.#viewChanges].join(';'),
      )
      await this.#save(this.#relations)
      this.#viewChanges = []
    } catch (error) {
      if (failureKindOf(DecreeError.from(error).cause) !== 'conflict') throw error
      await this.#target.query('ROLLBACK TO views')
      if (this.#viewsDueMs === 0) this.#log('the views will be updated when no query is using them')
      this.#viewsDueMs = performance.now() + VIEW_RETRY_MS
    }
  }

  async #save(relations: readonly Relation[]): Promise<void> {
    await this.#target.query('UPDATE _decree_mirror SET relations = $1', [JSON.stringify(relations)])
  }

  async countProblems(): Promise<number> {
    const [row] = await this.#target.query<{ count: string }>(
      'SELECT count(DISTINCT key) FROM _problems',
      [],
      WHOLE_TABLE_MS_MAX,
    )
    return Number(row?.count)
  }
}
