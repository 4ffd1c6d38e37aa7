import { LIMITS } from '../../limits.ts'
import type { Request } from '../../program/requests.ts'
import { readRecords, type StoredRecord } from './records.ts'
import { type Column, literal, type Relation } from './relations.ts'
import { jsonOfValue } from './rows.ts'
import { ALL_KEYS, absentFrom, CURRENT_HASH, columnName, objectOf, REUSED, tablesOf, wrongRows } from './statements.ts'
import { type Target, WHOLE_TABLE_MS_MAX } from './target.ts'

/**
 * Saves the rows of an archived key that the copy is about to lose, although it may have their last copies. They belong to
 * no batch, so no restore shows them again. `_problems` reports those that are saved `isInDoubt`.
 */
export class LastCopies {
  readonly #request: Request
  readonly #target: Target
  readonly #relation: Relation

  constructor(request: Request, target: Target, relation: Relation) {
    this.#request = request
    this.#target = target
    this.#relation = relation
  }

  #setAside(isInDoubt: boolean, rows: string, values: unknown[] = []): Promise<unknown> {
    const text = `INSERT INTO _set_aside SELECT ${literal(this.#relation.name)}, *, ${isInDoubt ? 'NULL' : 0} FROM (${rows}) rows`
    return this.#target.query(text, values, WHOLE_TABLE_MS_MAX)
  }

  /** Keeps the view's rows whose JSON is gone. */
  async keepViewRows(isInDoubt: boolean): Promise<void> {
    const { raw, archive } = tablesOf(this.#relation)
    // If a live record has an archived one's key, the view shows the archived record.
    await this.#keepTyped(isInDoubt, `${absentFrom(archive)} AND (_problem = ${literal(REUSED)} OR ${absentFrom(raw)})`)
  }

  /** Keeps the view's rows that differ from a valid archived row, as after a repair from an older dump. `filled` is the view's version. */
  async keepNewerViewRows(filled: Relation): Promise<void> {
    const valid = `SELECT key FROM ${tablesOf(filled).archive} WHERE hash = ${CURRENT_HASH}`
    await this.#keepTyped(true, `_key IN (${valid} INTERSECT SELECT _key FROM (${wrongRows(filled, ALL_KEYS)}) wrong)`)
  }

  /** The saved rows contain only the declared fields. */
  async #keepTyped(isInDoubt: boolean, condition: string): Promise<void> {
    const { columns } = this.#relation
    const whole = columns.findLast(({ json, origin }) => origin && json === 'value')
    const value = `coalesce(${whole ? asJson(whole) : 'NULL'}, ${objectOf(columns, 'field ', asJson)})`
    const rows = `FROM ${tablesOf(this.#relation).typed} t WHERE ${condition}`
    await this.#setAside(isInDoubt, `SELECT _key, ${objectOf(columns, 'part ', asJson)}, ${value} ${rows}`)
  }

  /** Archives the copied records that meet the SQL condition `isDue`, and whose key neither Decree nor the archive has. */
  async archive(isDue: string, batch: number): Promise<void> {
    const { raw, archive } = tablesOf(this.#relation)
    const insert = `INSERT INTO ${archive} SELECT key, parts, value, $3, ${CURRENT_HASH} FROM ${raw}
      WHERE key = ANY($1) AND key <> ALL($2) ON CONFLICT DO NOTHING`
    for await (const { keys, live } of this.#pages(raw, isDue))
      await this.#target.query(insert, [keys, live.map(({ key }) => key), batch])
  }

  /**
   * Keeps the copied records that neither Decree nor the archive has with their value, except for those `arriving` there.
   * Of another relation, it keeps only the deleted records, because an update has not moved a record to the archived key.
   */
  async keepLiveRows(
    isInDoubt: boolean,
    arriving: readonly { readonly key: string }[],
    other?: Relation,
  ): Promise<void> {
    const { raw } = tablesOf(other ?? this.#relation)
    const { archive } = tablesOf(this.#relation)
    const isGone = other ? '$2::jsonb -> key IS NULL' : 'value IS DISTINCT FROM $2::jsonb -> key'
    const rows = `SELECT key, parts, value FROM ${raw} r WHERE key = ANY($1) AND key <> ALL($3) AND ${isGone}
      AND NOT EXISTS (SELECT FROM ${archive} WHERE key = r.key AND value = r.value OFFSET 0)`
    for await (const { keys, live } of this.#pages(raw, 'true')) {
      const values = live.map(({ key, value }) => `${JSON.stringify(key)}:${jsonOfValue(value)}`)
      await this.#setAside(isInDoubt, rows, [keys, `{${values.join()}}`, arriving.map(({ key }) => key)])
    }
  }

  /** Yields the keys of a raw table that meet an SQL condition, with the records that Decree has of them. */
  async *#pages(
    raw: string,
    condition: string,
  ): AsyncGenerator<{ keys: readonly string[]; live: readonly StoredRecord[] }> {
    const query = `SELECT key FROM ${raw} WHERE key > $1 AND ${condition} ORDER BY key LIMIT ${LIMITS.pageEntriesMax}`
    for (let after = ''; ; ) {
      const keys = (await this.#target.query<{ key: string }>(query, [after], WHOLE_TABLE_MS_MAX)).map(({ key }) => key)
      if (keys.length === 0) return
      const { records, count } = await readRecords(this.#request, keys)
      yield { keys: keys.slice(0, count), live: records }
      after = keys[count - 1] ?? after
    }
  }
}

function asJson(column: Column): string {
  const name = columnName(column)
  if (column.type !== 'bytea') return `to_jsonb(${name})`
  return `nullif(jsonb_build_object('$bytes', translate(encode(${name}, 'base64'), E'\\n', '')), '{"$bytes": null}')`
}
