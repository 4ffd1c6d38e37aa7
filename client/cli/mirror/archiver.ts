import { countText, formatIsoSeconds } from '../../admin/words.ts'
import { LIMITS } from '../../limits.ts'
import type { Meter } from '../meter.ts'
import { dueRow, type Rule, TIME_MIN_MS, timeOf } from './archive-rules.ts'
import type { Archives } from './archives.ts'
import type { Layout } from './layout.ts'
import type { Reporter } from './part-writer.ts'
import { readRecords } from './records.ts'
import type { Relation } from './relations.ts'
import type { Source } from './source.ts'
import { hashOf, hasOldKey, tablesOf } from './statements.ts'
import { type Target, WHOLE_TABLE_MS_MAX } from './target.ts'

const PASS_INTERVAL_MS = 1_000
/** Each pass reads the records that must stay again, so it rests this long for each of them. */
const KEPT_RECORD_MS = 10
const KEPT =
  'they expire, have an owner, own other keys, contain a map that looks like bytes, or do not fit their declaration'

/** One walk through the records of a key that are older than `before`, from the oldest. */
interface Pass {
  readonly before: number
  after: readonly [time: string, key: string]
  isExhausted: boolean
  /** Whether a record has changed while it was being moved. The next pass tries it again. */
  isRaced: boolean
  moved: number
  kept: number
  readonly meter: Meter
}

/** Chooses the records to archive, one batch per key and step. */
export class Archiver {
  readonly #source: Source
  readonly #module: Source['module']
  readonly #target: Target
  readonly #layout: Layout
  readonly #archives: Archives
  readonly #rules: readonly Rule[]
  readonly #reporter: Reporter
  /** The current pass of each relation, or the time at which the next one begins. */
  readonly #passes = new Map<string, Pass | number>()
  readonly #finished = new Set<Rule>()

  constructor(
    source: Source,
    module: Source['module'],
    target: Target,
    layout: Layout,
    archives: Archives,
    rules: readonly Rule[],
    reporter: Reporter,
    onMoved: (records: number) => void,
  ) {
    this.#source = source
    this.#module = module
    this.#target = target
    this.#layout = layout
    this.#archives = archives
    this.#rules = rules
    this.#reporter = reporter
    archives.onSettled = (name, moved, left) => {
      onMoved(moved)
      const pass = this.#passes.get(name)
      if (typeof pass !== 'object') return
      pass.moved += moved
      pass.isRaced ||= left > 0
    }
  }

  /** Whether each rule has finished a pass that has missed no record. */
  get isDone(): boolean {
    return this.#finished.size === this.#rules.length
  }

  /** Call this just after a commit of the copy. Returns true if the next commit may have a batch to complete. */
  async step(): Promise<boolean> {
    let isMoving = false
    for (const rule of this.#rules) {
      const relation = this.#layout.relation(this.#layout.names.get(rule.key) ?? '')
      const state = this.#passes.get(relation.name)
      if (typeof state === 'number' && performance.now() < state) continue
      if (state === undefined) await this.#prepare(rule, relation)
      const pass = typeof state === 'object' ? state : this.#begin(rule, relation)
      if (!pass.isExhausted && (await this.#moveBatch(rule, relation, pass))) isMoving = true
      else await this.#finish(rule, relation, pass)
    }
    return isMoving
  }

  async #prepare(rule: Rule, relation: Relation): Promise<void> {
    const { raw } = tablesOf(relation)
    const definition = `${raw} (${timeOf(rule)}, key)`
    const index = `CREATE INDEX IF NOT EXISTS _due_${hashOf(definition)} ON ${definition}; ANALYZE ${raw}`
    await this.#target.query(index, [], WHOLE_TABLE_MS_MAX)
  }

  #begin({ ageMs }: Rule, { name }: Relation): Pass {
    // If either clock is ahead, records would leave before the module rejects their repeated requests.
    const before = Math.min(this.#archives.nowMs, Date.now()) - ageMs
    const after = [`${TIME_MIN_MS}`, ''] as const
    const meter = this.#reporter.progress.meter('record', `of ${name} archived`)
    const pass = { before, after, isExhausted: false, isRaced: false, moved: 0, kept: 0, meter }
    this.#passes.set(name, pass)
    return pass
  }

  /** Returns false if no record is left. The batch is read from Decree, so the archive does not depend on the copy. */
  async #moveBatch(rule: Rule, relation: Relation, pass: Pass): Promise<boolean> {
    const { raw, archive } = tablesOf(relation)
    const time = timeOf(rule)
    const candidates = await this.#target.query<{ key: string; time: string }>(
      `SELECT key, ${time} AS time FROM ${raw} own WHERE ${time} < $1 AND (${time}, key) > ($2, $3) AND NOT ${hasOldKey(relation)}
          AND NOT EXISTS (SELECT FROM ${archive} WHERE key = own.key AND (parts, value) <> (own.parts, own.value) OFFSET 0)
        ORDER BY ${time}, key LIMIT ${LIMITS.pageEntriesMax}`,
      [pass.before, ...pass.after],
    )
    if (candidates.length === 0) return false
    const { records: found, count } = await readRecords(
      this.#source.bulkRequest,
      candidates.map(({ key }) => key),
    )
    // A newer version may give these keys another meaning. It gets a new `Archiver` before the next commit.
    await this.#source.loadModule()
    if (this.#source.module !== this.#module) return true
    // The earlier batches of this pass have been moved.
    if (pass.moved > 0 && !pass.isRaced)
      await this.#target.query(
        `UPDATE _archives SET archived_before = greatest(archived_before, to_timestamp($2::bigint / 1000.0))
          WHERE relation = $1`,
        [relation.name, pass.after[0]],
      )
    const last = candidates[count - 1]
    if (last !== undefined) pass.after = [last.time, last.key]
    pass.isExhausted = count === candidates.length && count < LIMITS.pageEntriesMax
    const records = found.flatMap((record) => {
      const { key, revision } = record
      const row = dueRow(rule, record, pass.before)
      if (row === null) pass.kept += 1
      return typeof row === 'string' ? { key, revision: Number(revision), row } : []
    })
    this.#showProgress(pass)
    if (records.length > 0) await this.#archives.move(relation, pass.before, records)
    return true
  }

  #showProgress({ moved, meter, after, isExhausted }: Pass): void {
    if (isExhausted || moved === 0) return
    meter(moved, undefined, `up to ${formatIsoSeconds(Number(after[0]))}`)
  }

  async #finish(rule: Rule, relation: Relation, { before, kept, isRaced }: Pass): Promise<void> {
    const { name } = relation
    this.#passes.set(name, performance.now() + PASS_INTERVAL_MS + kept * KEPT_RECORD_MS)
    this.#reporter.progress.clear()
    if (isRaced) return
    const early = await this.#target.query(
      `SELECT FROM ${tablesOf(relation).raw} WHERE ${timeOf(rule)} < ${TIME_MIN_MS} LIMIT 1`,
    )
    const problems = [
      kept > 0 && `${countText(kept, 'old record')} of ${name} cannot be archived, because ${KEPT}`,
      early.length > 0 &&
        `records of ${name} stay in Decree, because ${rule.by} is before 1980; it must be in milliseconds`,
    ]
    const problem = problems.filter(Boolean).join('; ') || null
    await this.#target.query(
      'UPDATE _archives SET archived_before = to_timestamp($2 / 1000.0), problem = $3 WHERE relation = $1',
      [name, before, problem],
    )
    await this.#target.query('UPDATE _status SET complete = false WHERE $1', [problem !== null])
    await this.#target.commit()
    this.#finished.add(rule)
  }
}
