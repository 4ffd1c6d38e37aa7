import { LIMITS } from '../../limits.ts'
import type { Request } from '../../program/requests.ts'
import { type Batch, NO_TOTALS, type Totals } from './archive-progress.ts'
import type { Layout } from './layout.ts'
import { readRecords } from './records.ts'
import type { Relation } from './relations.ts'
import { ROW_HASH, tablesOf } from './statements.ts'
import { type Target, WHOLE_TABLE_MS_MAX } from './target.ts'

export type DueRecord = Omit<Batch['records'][number], 'hash'>
type Rows = readonly { readonly row: string }[]

const jsonOf = (rows: Rows) => `[${rows.map(({ row }) => row).join()}]`

export async function readTotals(target: Target): Promise<ReadonlyMap<string, Totals>> {
  const rows = await target.query<Totals & { relation: string }>(
    'SELECT relation, batch::float8, records::float8, checksum::float8 FROM _archives',
  )
  return new Map(rows.map(({ relation, ...totals }) => [relation, totals]))
}

/** PostgreSQL's side of one archive. `Archives` decides when each change is right. */
export class ArchiveTable {
  readonly relation: Relation
  readonly #target: Target
  readonly #layout: Layout

  constructor(target: Target, layout: Layout, relation: Relation) {
    this.#target = target
    this.#layout = layout
    this.relation = relation
  }

  #run<Row>(text: string, values: unknown[] = []): Promise<Row[]> {
    return this.#target.query<Row>(text, values, WHOLE_TABLE_MS_MAX)
  }

  async totals(): Promise<Totals> {
    return (await readTotals(this.#target)).get(this.relation.name) ?? NO_TOTALS
  }

  /** Commits the next batch durably to `_moving`. */
  async prepare(before: number, due: readonly DueRecord[]): Promise<Batch> {
    const hashes = await this.#target.query<{ hash: number }>(
      `SELECT ${ROW_HASH} AS hash FROM jsonb_array_elements($1) WITH ORDINALITY rows (r, at) ORDER BY at`,
      [jsonOf(due)],
    )
    const records = due.map((record, at) => ({ ...record, hash: hashes[at]?.hash ?? 0 }))
    const batch = { from: await this.totals(), before, records }
    await this.#target.query('INSERT INTO _moving VALUES ($1, $2)', [this.relation.name, JSON.stringify(batch)])
    await this.#target.commitDurably()
    return batch
  }

  /** Adds the rows, and removes the prepared batch. `batch` becomes the number of the last batch. */
  async append(rows: Rows, batch: number): Promise<void> {
    const { archive } = tablesOf(this.relation)
    await this.#target.query(
      `INSERT INTO ${archive} SELECT r ->> 0, r -> 1, r -> 2, $2, ${ROW_HASH} FROM jsonb_array_elements($1) r`,
      [jsonOf(rows), batch],
    )
    await this.#target.query(
      'WITH ended AS (DELETE FROM _moving WHERE relation = $1) UPDATE _archives SET batch = $2 WHERE relation = $1',
      [this.relation.name, batch],
    )
  }

  /** Whether the archive is empty, or the copy has one of its records again. */
  async isFromSameStore(): Promise<boolean> {
    const { raw, archive } = tablesOf(this.relation)
    const shared = await this.#run(`SELECT FROM ${raw} JOIN ${archive} USING (key, value) LIMIT 1`)
    return shared.length > 0 || (await this.totals()).records === 0
  }

  /** Takes the batches after `batch` out of the archive, and sets aside those of their records that the copy lacks. */
  async rollBackTo(batch: number): Promise<void> {
    const { name } = this.relation
    const { raw, typed, archive } = tablesOf(this.relation)
    await this.#run(
      `WITH later AS (DELETE FROM ${archive} WHERE batch > $2 RETURNING *),
        shown AS (DELETE FROM ${typed} t USING later WHERE t._key = later.key)
      INSERT INTO _set_aside SELECT $1, key, parts, value FROM later
        WHERE NOT EXISTS (SELECT FROM ${raw} WHERE key = later.key AND value = later.value)`,
      [name, batch],
    )
    await this.#layout.refill(this.relation, (column) => `${column} IN (SELECT key FROM ${raw})`)
    await this.#run('UPDATE _archives SET archived_before = NULL WHERE relation = $1', [name])
    await this.append([], batch)
  }

  /** Archives the copy's rows that Decree lacks, if the SQL expression `time` is below `before`. */
  async salvage(request: Request, time: string, before: number, batch: number): Promise<void> {
    const { raw, archive } = tablesOf(this.relation)
    for (let after = ''; ; ) {
      const rows = await this.#run<{ key: string; row: string }>(
        `SELECT key, jsonb_build_array(key, parts, value)::text AS row FROM ${raw} r
          WHERE key > $1 AND ${time} < $2 AND NOT EXISTS (SELECT FROM ${archive} WHERE key = r.key)
          ORDER BY key LIMIT ${LIMITS.pageEntriesMax}`,
        [after, before],
      )
      const keys = rows.map(({ key }) => key)
      if (keys.length === 0) return
      const { records, count } = await readRecords(request, keys)
      const live = new Set(records.map(({ key }) => key))
      const gone = rows.slice(0, count).filter(({ key }) => !live.has(key))
      await this.append(gone, batch)
      after = keys[count - 1] ?? after
    }
  }
}
