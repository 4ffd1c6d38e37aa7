import type { ArchiveRecord, Totals } from '../../admin/modules/archives.ts'
import { describeReordering, isReordering } from './inherit.ts'
import { literal, type Relation } from './relations.ts'
import { CURRENT_HASH, rowHash, tablesOf, valueWithDefaults } from './statements.ts'
import { type Target, WHOLE_TABLE_MS_MAX } from './target.ts'
import { type Basis, type Batch, type Count, numberAfter } from './verdict.ts'

export type DueRecord = Pick<Batch['records'][number], 'key' | 'revision' | 'row'>
type Rows = readonly { readonly row: string }[]

export interface Erasure {
  /** Another history may have another record under the same key, which counts separately. */
  readonly erased: number
  /** The live records that meet the condition, or null if their key is not copied. */
  readonly live: number | null
  /**
   * The remaining rows in `_set_aside` that may belong to another version of the module: they have an erased key, or the
   * condition is NULL for them.
   */
  readonly setAside: number
}

const jsonOf = (rows: Rows) => `[${rows.map(({ row }) => row).join()}]`

/** Returns the condition for the rows of a history's batches. */
function inHistory({ batch, skipped = [] }: Totals): string {
  const gaps = skipped.map(([first, last]) => ` AND batch NOT BETWEEN ${Number(first)} AND ${Number(last)}`)
  return `(batch <= ${Number(batch)}${gaps.join('')})`
}

/** PostgreSQL's side of one archive. `Archives` decides when each change is right. */
export class ArchiveTable {
  readonly #target: Target
  readonly #relation: Relation
  /** The relation's name as an SQL literal. */
  readonly #name: string
  readonly #tables: ReturnType<typeof tablesOf>

  constructor(target: Target, relation: Relation) {
    this.#target = target
    this.#relation = relation
    this.#name = literal(relation.name)
    this.#tables = tablesOf(relation)
  }

  #run<Row>(text: string, values: unknown[] = []): Promise<Row[]> {
    return this.#target.query<Row>(text, values, WHOLE_TABLE_MS_MAX)
  }

  async #update(assignments: string, values: unknown[] = []): Promise<void> {
    await this.#target.query(`UPDATE _archives SET ${assignments} WHERE relation = ${this.#name}`, values)
  }

  /** Commits the next batch durably to `_moving`. It omits the records that differ from an archived row with their key. */
  async prepare(progress: ArchiveRecord, before: number, due: readonly DueRecord[]): Promise<Batch> {
    const { batch: last, skipped = [], checksum, revision } = progress
    const found = await this.#target.query<{ hash: number; isRepeat: boolean | null; next: number }>(
      `SELECT ${rowHash('r')} AS hash, (SELECT next::float8 FROM _archives WHERE relation = ${this.#name}),
          (SELECT (parts, value) = (r -> 1, r -> 2) FROM ${this.#tables.archive} WHERE key = r ->> 0) AS "isRepeat"
        FROM jsonb_array_elements($1) WITH ORDINALITY rows (r, at) ORDER BY at`,
      [jsonOf(due)],
    )
    const records = due.flatMap((record, at) => {
      const { hash = 0, isRepeat } = found[at] ?? {}
      return isRepeat === false ? [] : { ...record, hash, ...(isRepeat && { isRepeat }) }
    })
    const to = numberAfter(progress, found[0]?.next ?? 0)
    const batch = { from: { batch: last, skipped, records: progress.records, checksum, revision }, to, before, records }
    await this.#target.query(`INSERT INTO _moving VALUES (${this.#name}, $1)`, [JSON.stringify(batch)])
    await this.#target.commitDurably()
    return batch
  }

  /** Adds the rows that Decree has deleted, and removes the pending batch. */
  async settle(rows: Rows, totals: Totals): Promise<void> {
    await this.#target.query(
      `INSERT INTO ${this.#tables.archive} SELECT r ->> 0, r -> 1, r -> 2, $2, ${rowHash('r')} FROM jsonb_array_elements($1) r`,
      [jsonOf(rows), totals.batch],
    )
    await this.removePending()
    await this.#agree(totals, `records = records + ${rows.length}`)
  }

  async removePending(): Promise<void> {
    await this.#target.query(`DELETE FROM _moving WHERE relation = ${this.#name}`)
  }

  #agree({ batch, skipped = [], records, checksum }: Totals, assignments: string): Promise<void> {
    const values = [batch, JSON.stringify(skipped), records, checksum]
    return this.#update(`batch = $1, skipped = $2, moved = $3, checksum = $4, ${assignments}`, values)
  }

  /** Returns a query for the rows in `_set_aside` that the archive needs for the basis. */
  #returning(basis: Basis): string {
    const isMoved = `place IS NULL OR (batch = ${Number(basis.batch)} AND substr(${literal(basis.moved)}, place, 1) = '1')`
    return `SELECT DISTINCT ON (key) ctid AS id, key, parts, value, batch, hash FROM _set_aside s
      WHERE relation = ${this.#name} AND batch > 0 AND ${inHistory(basis)} AND (${isMoved})
        AND NOT EXISTS (SELECT FROM ${this.#tables.archive} WHERE key = s.key AND ${inHistory(basis)} OFFSET 0)`
  }

  /** Reads every row, and computes its hash again. */
  async count(basis: Basis): Promise<Count> {
    if (!(await this.#target.has(this.#tables.archive))) return { records: 0, checksum: 0, changed: 0, outside: 0 }
    const rowsOf = (table: string) =>
      `SELECT batch, 1 AS records, hash AS checksum, hash <> ${CURRENT_HASH} AS is_changed FROM ${table} t`
    const sum = (column: string) =>
      `coalesce(sum(${column}) FILTER (WHERE ${inHistory(basis)}), 0)::float8 AS ${column}`
    const [count] = await this.#run<Count>(
      `SELECT ${sum('records')}, ${sum('checksum')}, count(*) FILTER (WHERE is_changed)::float8 AS changed,
          count(*) FILTER (WHERE NOT ${inHistory(basis)})::float8 AS outside
        FROM (${rowsOf(this.#tables.archive)} UNION ALL ${rowsOf(`(${this.#returning(basis)})`)} UNION ALL
          SELECT batch, records, checksum, false FROM _amendments WHERE relation = ${this.#name} AND ${inHistory(basis)}) rows`,
    )
    return count as Count
  }

  /** Keeps the records of a batch that are not known to be `moved`. Another backup of Decree may have moved them. */
  async copyAside({ to, records }: Batch, moved = ''): Promise<void> {
    await this.#run(
      `INSERT INTO _set_aside SELECT ${this.#name}, r ->> 0, r -> 1, r -> 2, $2, ${rowHash('r')}, place
        FROM jsonb_array_elements($1) WITH ORDINALITY rows (r, place) WHERE NOT ($3::boolean[])[place]`,
      [jsonOf(records), to.batch, records.map(({ isRepeat }, at) => isRepeat === true || moved[at] === '1')],
    )
  }

  /** Exchanges rows with `_set_aside`, until the archive has those of the basis. */
  async show(basis: Basis): Promise<void> {
    const { archive } = this.#tables
    await this.#run(`WITH hidden AS (DELETE FROM ${archive} WHERE NOT ${inHistory(basis)} RETURNING *)
      INSERT INTO _set_aside SELECT ${this.#name}, key, parts, value, batch, hash FROM hidden`)
    await this.#run(`WITH shown AS (DELETE FROM _set_aside s USING (${this.#returning(basis)}) r WHERE s.ctid = r.id RETURNING s.*)
      INSERT INTO ${archive} SELECT key, parts, value, batch, hash FROM shown`)
  }

  /** Sets aside the rows that have the keys of `arriving` records. An older dump can bring back an erased key. */
  async makeRoom(arriving: Batch['records']): Promise<void> {
    await this.#run(
      `WITH old AS (DELETE FROM ${this.#tables.archive} WHERE key = ANY($1) RETURNING *),
        amended AS (INSERT INTO _amendments SELECT ${this.#name}, batch, 1, hash FROM old)
      INSERT INTO _set_aside SELECT ${this.#name}, key, parts, value FROM old`,
      [arriving.map(({ key }) => key)],
    )
  }

  /** Records that the rows match the basis. A restored table has another oid, so it is counted again. */
  markCounted(basis: Basis): Promise<void> {
    const { archive } = this.#tables
    return this.#agree(basis, `records = (SELECT count(*) FROM ${archive}), counted = ${literal(archive)}::regclass`)
  }

  /** Continues with a batch number from the clock, which no other history has used, and returns it. */
  async branch(): Promise<number> {
    const highest = `(SELECT max(batch) FROM _set_aside WHERE relation = ${this.#name})`
    const [row] = await this.#run<{ next: number }>(
      `UPDATE _archives SET next = greatest($1, batch + 1, ${highest} + 1), archived_before = NULL
        WHERE relation = ${this.#name} RETURNING next::float8`,
      [Date.now()],
    )
    return row?.next ?? 0
  }

  /** Updates the hashes of the changed rows. Decree's totals stay valid, including those in its backups. */
  async acceptChanges(): Promise<void> {
    const { archive } = this.#tables
    await this.#run(`WITH accepted AS (UPDATE ${archive} SET hash = ${CURRENT_HASH} WHERE hash <> ${CURRENT_HASH})
      INSERT INTO _amendments SELECT ${this.#name}, batch, 0, sum(hash::bigint - ${CURRENT_HASH}) FROM ${archive}
        WHERE hash <> ${CURRENT_HASH} GROUP BY batch`)
  }

  async acceptLoss(basis: Basis, { records, checksum }: Count): Promise<void> {
    const difference = [basis.batch, basis.records - records, basis.checksum - checksum]
    await this.#run(`INSERT INTO _amendments VALUES (${this.#name}, $1, $2, $3)`, difference)
  }

  /** The view is not `complete` until the user has removed the doubt. */
  addDoubt(text: string): Promise<void> {
    return this.#update(`doubt = concat_ws('; ', doubt, $1::text)`, [text])
  }

  /** Renames the parts of all rows to the `names` of their columns in the view. The rows must have been counted. */
  async renameParts(names: ReadonlyMap<string, string>): Promise<void> {
    const { raw, archive } = this.#tables
    const rename = `SET parts = (SELECT jsonb_object_agg(coalesce($1::jsonb ->> key, key), value) FROM jsonb_each(parts))`
    for (const update of [
      `${raw} ${rename}`,
      `${archive} ${rename}`,
      `_set_aside ${rename} WHERE relation = ${this.#name}`,
    ])
      await this.#run(`UPDATE ${update}`, [JSON.stringify(Object.fromEntries(names))])
    await this.acceptChanges()
    if (isReordering(names)) await this.addDoubt(describeReordering(this.#relation))
  }

  /**
   * Deletes the rows for which the SQL `condition` is true, including those that are set aside, and their typed rows.
   * No batch may be pending.
   */
  async erase(condition: string, own: Totals): Promise<Erasure> {
    const { raw, typed, archive } = this.#tables
    const matches = (table: string, truth = 'TRUE') => `ctid IN (SELECT _row FROM
      (SELECT ctid AS _row, key, key AS stored_key, parts, value AS stored, ${valueWithDefaults(this.#relation)} AS value FROM ${table}) rows
      WHERE (${condition}\n) IS ${truth})`
    const aside = (truth: string) => matches('_set_aside WHERE relation = $1', truth)
    const [counts] = await this.#run<Erasure>(
      `WITH shown AS (DELETE FROM ${archive} WHERE ${matches(archive)} RETURNING key, value, batch, hash),
        hidden AS (DELETE FROM _set_aside WHERE relation = $1 AND ${aside('TRUE')} RETURNING key, value, batch, hash),
        typed AS (DELETE FROM ${typed} USING shown WHERE _key = shown.key),
        counted AS (UPDATE _archives SET records = records - n, archived_before = CASE WHEN records > n THEN archived_before END
          FROM (SELECT count(*) FROM shown) erased (n) WHERE relation = $1),
        amended AS (INSERT INTO _amendments SELECT $1, batch, count(*), sum(hash)
          FROM (TABLE shown UNION ALL SELECT * FROM hidden WHERE NOT ${inHistory(own)}) rows GROUP BY batch)
      SELECT count(DISTINCT (key, value))::float8 AS erased, (SELECT count(*) FROM ${raw} WHERE ${matches(raw)})::float8 AS live,
          (SELECT count(*) FROM (SELECT ctid FROM _set_aside WHERE ${aside('NOT TRUE')} AND key IN (SELECT key FROM shown)
            UNION SELECT ctid FROM _set_aside WHERE ${aside('NULL')}) rows)::float8 AS "setAside"
        FROM (TABLE shown UNION ALL TABLE hidden) rows`,
      [this.#relation.name],
    )
    return counts as Erasure
  }
}
