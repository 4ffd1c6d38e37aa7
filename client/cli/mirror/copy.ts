import { isDeepStrictEqual } from 'node:util'
import type { DeclaredKey } from '../../../lang/ast.ts'
import { failureKindOf } from '../../../node/postgres/failures.ts'
import { keyFingerprint } from '../../admin/modules/verify.ts'
import { DecreeError } from '../../errors.ts'
import type { WatchBatch } from '../../watch/options.ts'
import { claimName, columnsOf, identifier, problemsView, type Relation, tableOf, viewStatements } from './relations.ts'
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
  #isInTransaction = false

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
    const [state] = await this.#query<{ position: string; relations: string; names: string[] }>(
      `SELECT position, relations, ARRAY(SELECT relname::text FROM pg_class WHERE pg_table_is_visible(oid)) AS names
        FROM _status, _decree_mirror`,
    )
    this.position = state?.position ?? '0'
    const existing = new Set(state?.names)
    const stored = (JSON.parse(state?.relations ?? '[]') as Relation[]).filter(({ name }) =>
      existing.has(tableOf(name)),
    )
    const taken = new Set([...existing, ...stored.map(({ name }) => name)])
    const current: Relation[] = []
    for (const declared of keys) {
      const old = stored.find(({ key }) => key.name === declared.name)
      const name = old?.name ?? (await this.#createTable(declared, taken))
      const earlier = existing.has(name) ? (old?.columns ?? []) : []
      const relation: Relation = {
        name,
        key: { ...declared, value: { kind: 'any' } },
        columns: columnsOf(declared, earlier),
      }
      this.keys.push({ ...declared, name })
      if (!old || keyFingerprint(old.key) !== keyFingerprint(relation.key)) this.unloaded.push({ ...declared, name })
      if (!existing.has(name) || !isDeepStrictEqual(relation.columns, earlier)) this.#planView(relation, earlier)
      this.#relations.push(relation)
      current.push({ ...relation, columns: earlier })
    }
    const retired = stored.filter(({ key }) => !keys.some(({ name }) => name === key.name))
    this.keys.push(...retired.map(({ key, name }) => ({ ...key, name })))
    this.#relations.push(
      ...retired.map((each) => ({ ...each, columns: each.columns.map(({ fits, ...rest }) => rest) })),
    )
    current.push(...retired)
    if (!existing.has('_problems') || !isDeepStrictEqual(current, this.#relations))
      this.#viewChanges.push(problemsView(this.#relations))
    await this.#save(current)
  }

  /** Returns the name for the table's view. Names that begin with `_` are the mirror's own. */
  async #createTable(declared: DeclaredKey, taken: Set<string>): Promise<string> {
    const wanted = declared.name.replace(/^_+/, '')
    const name = claimName(wanted, taken)
    if (name !== claimName(wanted, new Set()))
      this.#log(`the view of ${declared.name} is called ${name}, because its name is taken`)
    await this.#query(
      `CREATE TABLE ${identifier(tableOf(name))} (key text COLLATE "C" PRIMARY KEY, parts jsonb NOT NULL, value jsonb NOT NULL)`,
    )
    return name
  }

  #planView(relation: Relation, earlier: Relation['columns']): void {
    this.#viewChanges.push(...viewStatements(relation, earlier))
    for (const [at, { name }] of earlier.entries()) {
      const renamed = relation.columns[at]?.name
      if (renamed !== name)
        this.#log(`${relation.name}.${name} has a new type; your views read ${renamed} until you recreate them`)
    }
  }

  /** Unlike TRUNCATE, DELETE lets concurrent queries see the old rows. */
  async clear(keys: readonly DeclaredKey[]): Promise<void> {
    for (const { name } of keys) {
      await this.#query(`DELETE FROM ${identifier(tableOf(name))}`, [], WHOLE_TABLE_MS_MAX)
      await this.#query('DELETE FROM _unstorable WHERE relation = $1', [name], WHOLE_TABLE_MS_MAX)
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
      await this.#query(
        `INSERT INTO ${table} (key, parts, value) SELECT r ->> 0, r -> 1, r -> 2 FROM jsonb_array_elements($1) r
          ON CONFLICT (key) DO UPDATE SET parts = excluded.parts, value = excluded.value`,
        [`[${written.join()}]`],
      )
    }
    await this.#delete('_unstorable', [...unstorable.keys()])
    const problems = [...unstorable].filter(([, problem]) => problem !== null).map((entry) => entry.flat())
    if (problems.length === 0) return
    await this.#query('INSERT INTO _unstorable SELECT r ->> 0, r ->> 1, r ->> 2 FROM jsonb_array_elements($1) r', [
      JSON.stringify(problems),
    ])
  }

  async #delete(table: string, keys: readonly string[]): Promise<void> {
    if (keys.length > 0) await this.#query(`DELETE FROM ${table} WHERE key = ANY($1)`, [keys])
  }

  /** `currentAtMs` is a time from `performance.now()`. It is converted to PostgreSQL's clock, which queries compare it with. */
  async commit(
    { position, revision }: Pick<WatchBatch, 'position' | 'revision'>,
    currentAtMs: number | undefined,
  ): Promise<void> {
    for (const name of this.#cleared) await this.#query(`ANALYZE ${identifier(tableOf(name))}`, [], WHOLE_TABLE_MS_MAX)
    this.#cleared.clear()
    // The condition protects the copy even if a pooler lets two mirrors share the lock.
    const updated = await this.#query(
      `UPDATE _status SET position = $1, revision = $2,
        current_at = coalesce(clock_timestamp() - $3 * interval '1 ms', current_at) WHERE position = $4 RETURNING 1`,
      [position, revision, currentAtMs === undefined ? null : performance.now() - currentAtMs, this.position],
    )
    if (updated.length === 0)
      throw new DecreeError('unreachable', 'another process has changed the position of the copy')
    if (!this.hasCurrentViews && performance.now() >= this.#viewsDueMs) await this.#changeViews()
    await this.#query('COMMIT')
    this.#isInTransaction = false
    this.position = position
  }

  async #changeViews(): Promise<void> {
    try {
      await this.#query(
        ['SAVEPOINT views', `SET LOCAL lock_timeout = ${VIEW_LOCK_MS_MAX}`, ...this.#viewChanges].join(';'),
      )
      await this.#save(this.#relations)
      this.#viewChanges = []
    } catch (error) {
      if (failureKindOf(DecreeError.from(error).cause) !== 'conflict') throw error
      await this.#query('ROLLBACK TO views')
      if (this.#viewsDueMs === 0) this.#log('the views will be updated when no query is using them')
      this.#viewsDueMs = performance.now() + VIEW_RETRY_MS
    }
  }

  async #save(relations: readonly Relation[]): Promise<void> {
    await this.#query('UPDATE _decree_mirror SET relations = $1', [JSON.stringify(relations)])
  }

  async countProblems(): Promise<number> {
    const [row] = await this.#query<{ count: string }>(
      'SELECT count(DISTINCT key) FROM _problems',
      [],
      WHOLE_TABLE_MS_MAX,
    )
    return Number(row?.count)
  }

  async #query<Row>(...statement: Parameters<Target['query']>): Promise<Row[]> {
    if (!this.#isInTransaction) await this.#target.begin()
    this.#isInTransaction = true
    return this.#target.query(...statement)
  }
}
