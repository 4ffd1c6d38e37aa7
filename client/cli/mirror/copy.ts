import type { DeclaredKey } from '../../../lang/ast.ts'
import { quoted } from '../../../lang/tools/visible.ts'
import { sqlStateOf } from '../../../node/postgres/failures.ts'
import { DecreeError } from '../../errors.ts'
import type { WatchBatch } from '../../watch/options.ts'
import type { Layout } from './layout.ts'
import type { Relation } from './relations.ts'
import type { PendingRows } from './rows.ts'
import { checkTables } from './schema.ts'
import { GIVEN_KEYS, projectionOf, surplusRows, tablesOf, upsertTyped } from './statements.ts'
import { type Target, WHOLE_TABLE_MS_MAX } from './target.ts'

/** The SQLSTATE classes with which an index, a constraint or a trigger rejects a row. */
const REJECTIONS = /^(22|23|54|P0)/
/** The rejected rows that can wait for a correction. */
const REJECTED_MAX = 1_000
const STATEMENT_ROWS_MAX = 5_000

/** A key, with the JSON text of its row, or null for a deletion. */
type Change = readonly [key: string, row: string | null]

/** PostgreSQL has rejected a row, and has aborted the transaction. Only savepoints can find that row. */
export class SavepointsNeeded extends Error {}

/** Writes records to the tables of a `Layout`. Nothing is visible before `commit`. */
export class Copy {
  readonly layout: Layout
  /** Where the watch resumes. */
  position: string
  readonly #target: Target
  readonly #usesSavepoints: boolean
  readonly #cleared = new Set<Relation>()
  /** By relation and key, the changes that PostgreSQL has rejected. A later change of the key replaces its entry. */
  readonly #rejected = new Map<
    string,
    { readonly name: string; readonly change: Change; readonly error: DecreeError }
  >()

  /** A session caches only 64 subtransactions, and more would slow down all queries, so `usesSavepoints` is the exception. */
  static async open(target: Target, layout: Layout, usesSavepoints: boolean): Promise<Copy> {
    const [status] = await target.query<{ position: string }>('SELECT position FROM _status')
    return new Copy(target, layout, status?.position ?? '0', usesSavepoints)
  }

  private constructor(target: Target, layout: Layout, position: string, usesSavepoints: boolean) {
    this.#usesSavepoints = usesSavepoints
    this.#target = target
    this.layout = layout
    this.position = position
  }

  /** Removes the records that are not archived. Unlike TRUNCATE, DELETE lets concurrent queries see the old rows. */
  async clear(keys: readonly DeclaredKey[]): Promise<void> {
    for (const { name } of keys) {
      const relation = this.layout.relation(name)
      const { raw, typed, archive } = tablesOf(relation)
      const run = (text: string, values: unknown[] = []) =>
        this.#target.query<{ key: string }>(text, values, WHOLE_TABLE_MS_MAX)
      // These subqueries look up each live record. As joins, they could read the whole archive.
      const isReused = `EXISTS (SELECT FROM ${archive} WHERE key = r.key OFFSET 0)`
      const isLive = `ctid = ANY(ARRAY(SELECT (SELECT ctid FROM ${typed} WHERE _key = r.key) FROM ${raw} r))`
      const reused = relation.isArchived ? await run(`SELECT key FROM ${raw} r WHERE ${isReused}`) : []
      await run(`DELETE FROM ${typed} WHERE ${relation.isArchived ? isLive : 'true'}`)
      await run(`DELETE FROM ${raw}`)
      await run('DELETE FROM _unstorable WHERE relation = $1', [name])
      await this.layout.refill(relation, GIVEN_KEYS, [reused.map(({ key }) => key)])
      for (const [id, rejected] of this.#rejected) if (rejected.name === name) this.#rejected.delete(id)
      this.#cleared.add(relation)
    }
  }

  async write({ byRelation, unstorable }: PendingRows): Promise<void> {
    for (const [name, rows] of byRelation) {
      if (this.#rejected.size > 0) for (const key of rows.keys()) this.#rejected.delete(`${name}\0${key}`)
      const changes = [...rows]
      for (let at = 0; at < changes.length; at += STATEMENT_ROWS_MAX)
        await this.#writeOrHold(name, changes.slice(at, at + STATEMENT_ROWS_MAX))
    }
    if (unstorable.size > 0)
      await this.#target.query('DELETE FROM _unstorable WHERE key = ANY($1)', [[...unstorable.keys()]])
    const problems = [...unstorable].filter(([, problem]) => problem !== null).map((entry) => entry.flat())
    if (problems.length === 0) return
    await this.#target.query(
      'INSERT INTO _unstorable SELECT r ->> 0, r ->> 1, r ->> 2 FROM jsonb_array_elements($1) r',
      [JSON.stringify(problems)],
    )
  }

  /** Finds the changes that PostgreSQL rejects, and holds them back. The record may have been corrected since. */
  async #writeOrHold(name: string, changes: readonly Change[]): Promise<void> {
    if (!this.#usesSavepoints)
      return this.#apply(this.layout.relation(name), changes).catch((error) => {
        throw REJECTIONS.test(sqlStateOf(DecreeError.from(error).cause) ?? '') ? new SavepointsNeeded() : error
      })
    const apply = (changes: readonly Change[]) =>
      this.#target.attempt(REJECTIONS, () => this.#apply(this.layout.relation(name), changes))
    const error = await apply(changes)
    const [change] = changes
    if (error === undefined || change === undefined) return
    if (changes.length > 1) {
      await this.#writeOrHold(name, changes.slice(0, changes.length >> 1))
      return this.#writeOrHold(name, changes.slice(changes.length >> 1))
    }
    const [key] = change
    const message = `${error.message}; correct the record ${quoted(key)}, or remove what rejects it`
    const named = new DecreeError(error.code, message, { cause: error.cause })
    if (this.#rejected.size >= REJECTED_MAX) throw named
    this.#rejected.set(`${name}\0${key}`, { name, change, error: named })
    // If two records exchange their values in a unique index, each one's old row rejects the other.
    await apply([[key, null]])
  }

  async #apply(relation: Relation, changes: readonly Change[]): Promise<void> {
    const { raw } = tablesOf(relation)
    const deleted = changes.flatMap(([key, row]) => (row === null ? key : []))
    const written = changes.filter(([, row]) => row !== null)
    if (deleted.length > 0) {
      await this.#target.query(`DELETE FROM ${raw} WHERE key = ANY($1)`, [deleted])
      if (relation.isArchived) await this.layout.refill(relation, GIVEN_KEYS, [deleted])
      else await this.#target.query(`DELETE ${surplusRows(relation, GIVEN_KEYS)}`, [deleted])
    }
    if (written.length === 0) return
    await this.#target.query(
      `INSERT INTO ${raw} (key, parts, value) SELECT r ->> 0, r -> 1, r -> 2 FROM jsonb_array_elements($1) r
        ON CONFLICT (key) DO UPDATE SET parts = excluded.parts, value = excluded.value`,
      [`[${written.map(([, row]) => row).join()}]`],
    )
    await this.#target.query(upsertTyped(relation, projectionOf(relation, GIVEN_KEYS)), [written.map(([key]) => key)])
  }

  /** Writes the rejected changes again. Returns the error of one that is still rejected, which rules out a commit. */
  async retryRejected(): Promise<DecreeError | undefined> {
    const held = [...this.#rejected.values()]
    this.#rejected.clear()
    for (const { name, change } of held) await this.#writeOrHold(name, [change])
    return this.#rejected.values().next().value?.error
  }

  /** `currentAtMs` is a time from `performance.now()`. It is converted to PostgreSQL's clock, which queries compare it with. */
  async advance(
    { position, revision }: Pick<WatchBatch, 'position' | 'revision'>,
    currentAtMs: number | undefined,
  ): Promise<void> {
    for (const { raw, typed } of [...this.#cleared].map(tablesOf))
      await this.#target.query(`ANALYZE ${raw}, ${typed}`, [], WHOLE_TABLE_MS_MAX)
    this.#cleared.clear()
    // The update may wait for a lock, so it cannot read the clock itself.
    const [clock] = await this.#target.query<{ s: number }>('SELECT extract(epoch FROM clock_timestamp())::float8 AS s')
    const currentAt = clock && currentAtMs !== undefined ? clock.s - (performance.now() - currentAtMs) / 1_000 : null
    const updated = await this.#target.query(
      `UPDATE _status SET position = $1, history = $1, revision = $2,
        current_at = coalesce(to_timestamp($3), current_at) WHERE position = $4 RETURNING 1`,
      [position, revision, currentAt, this.position],
    )
    if (updated.length === 0) throw new DecreeError('unreachable', 'a reload was requested, or SQL has changed a table')
    this.position = position
  }

  async commit({ isDurable = false } = {}): Promise<void> {
    await this.layout.complete()
    const relations = [...this.layout.relations.values()]
    await this.layout.places.check(relations)
    await checkTables(this.#target, relations)
    const complete = this.layout.isComplete ? 'NOT EXISTS (SELECT FROM _problems)' : 'false'
    await this.#target.query(`UPDATE _status SET complete = NOT complete WHERE complete <> (${complete})`)
    await (isDurable ? this.#target.commitDurably() : this.#target.commit())
    await this.layout.alterTables()
  }
}
