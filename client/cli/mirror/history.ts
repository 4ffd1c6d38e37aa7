import { countText } from '../../admin/words.ts'
import type { Layout } from './layout.ts'
import { Refusal } from './refusal.ts'
import { literal } from './relations.ts'
import type { Source } from './source.ts'
import { tablesOf } from './statements.ts'
import { type Target, WHOLE_TABLE_MS_MAX } from './target.ts'

/** Asks the user, and throws unless the answer is yes. `act` completes "To … anyway". */
export type Confirm = (warning: string, act: string) => Promise<unknown>

/** Binds a copy to one history of one store. Only a reload that the user has confirmed moves the copy to another one. */
export class History {
  /** A position in the history, or 0 before the first copy. */
  position = '0'
  /** Until the first commit: whether the user has asked for a reload, and whether it changes the history. */
  isReloading = false
  isReplaced = false
  hidesArchivedRows = false
  readonly confirm: Confirm
  readonly #source: Source
  readonly #target: Target
  #hasNotedRows = false

  constructor(source: Source, target: Target, confirm: Confirm) {
    this.#source = source
    this.#target = target
    this.confirm = confirm
  }

  /** The schema must exist, in any format. */
  async load(isReloading: boolean): Promise<void> {
    const [status] = await this.#target.query<{ position: string }>(
      `SELECT coalesce(to_jsonb(s) ->> 'history', position) AS position FROM _status s`,
    )
    this.position = status?.position ?? '0'
    this.isReloading = isReloading
    if (!isReloading) return this.check()
    const { isSame, current } = await this.#source.compareHistory(this.position)
    this.isReplaced = !isSame
    this.position = current
  }

  /** Throws a Refusal unless the store certainly continues the copy's history. */
  async check(): Promise<void> {
    if ((await this.#source.compareHistory(this.position)).isSame) return
    const problem = `${this.#target.subject} may be a copy of another store, or the store was restored or rolled back`
    throw new Refusal(`${problem}; the copy is unchanged. Check both addresses`, ['--reload'])
  }

  /** Call this before rows can leave the views. `advance` then asks the user. */
  async noteRows(layout: Layout): Promise<void> {
    if (this.#hasNotedRows) return
    this.#hasNotedRows = true
    const keys = [...layout.relations.values()].map((relation) => {
      const { raw, typed } = tablesOf(relation)
      return `SELECT ${literal(relation.name)}, * FROM (SELECT _key FROM ${typed} UNION SELECT key FROM ${raw}) keys`
    })
    await this.#run(`CREATE UNLOGGED TABLE _before (relation, key) AS ${keys.join(' UNION ALL ')}`)
  }

  /** Call this when the copy has the records of `position`, before its commit. */
  async advance(position: string, layout: Layout): Promise<void> {
    if (this.#hasNotedRows) {
      let removed = 0
      for (const relation of layout.relations.values()) {
        const { raw, archive } = tablesOf(relation)
        const tables = relation.isRetired ? [] : relation.isArchived ? [raw, archive] : [raw]
        const absent = tables.map((table) => ` AND NOT EXISTS (SELECT FROM ${table} WHERE key = b.key OFFSET 0)`)
        const query = `SELECT count(*)::float8 AS n FROM _before b WHERE relation = ${literal(relation.name)}${absent.join('')}`
        removed += (await this.#run<{ n: number }>(query))[0]?.n ?? 0
      }
      await this.#run('DROP TABLE _before')
      const effect = `would remove ${countText(removed, 'row')} from the views of ${this.#target.subject}`
      const hint = this.hidesArchivedRows ? ' To keep showing the archived rows, use --keep-archive.' : ''
      await this.confirm(`The reload ${effect}, and give the other rows this store's values.${hint}`, 'reload')
    }
    this.position = position
    this.isReloading = false
    this.isReplaced = false
    this.#hasNotedRows = false
  }

  #run<Row>(text: string): Promise<Row[]> {
    return this.#target.query<Row>(text, [], WHOLE_TABLE_MS_MAX)
  }
}
