import { quoted } from '../../../lang/tools/visible.ts'
import { countText } from '../../admin/words.ts'
import { DecreeError } from '../../errors.ts'
import { LIMITS } from '../../limits.ts'
import {
  type Batch,
  deleteBatch,
  hasSameTotals,
  NO_TOTALS,
  overwriteProgress,
  type Progress,
  progressKey,
  progressPrefix,
  readProgress,
  type Totals,
} from './archive-progress.ts'
import { type Rule, timeOf } from './archive-rules.ts'
import type { Layout } from './layout.ts'
import { readRecords } from './records.ts'
import type { Relation } from './relations.ts'
import type { Source } from './source.ts'
import { GIVEN_KEYS, ROW_HASH, tablesOf } from './statements.ts'
import { type Target, WHOLE_TABLE_MS_MAX } from './target.ts'

/** How often a schema without an archive looks for one in Decree. */
const LOOK_INTERVAL_MS = 5_000

/** PostgreSQL and Decree disagree about an archive. The mirror stops, because its next commit could delete the last copies. */
export class ArchiveMismatch extends DecreeError {
  constructor(relation: string, problem: string) {
    const advice = 'the copy is unchanged. Restore what is missing, or see --accept-loss in docs/archive.md'
    super('invalid_argument', `the archive of ${relation} ${problem}; ${advice}`)
  }
}

interface Options {
  readonly rules: readonly Rule[]
  readonly acceptsLoss: boolean
}

/** One archive, as each side sees it. */
interface Comparison {
  readonly relation: Relation
  readonly own: Totals
  readonly progress: (Progress & { readonly revision: number }) | undefined
  readonly pending: Batch | undefined
}

const listOfRows = (records: readonly { readonly row: string }[]) => `[${records.map(({ row }) => row).join()}]`

export async function readTotals(target: Target): Promise<ReadonlyMap<string, Totals>> {
  const rows = await target.query<Totals & { relation: string }>(
    'SELECT relation, batch::float8, records::float8, checksum::float8 FROM _archives',
  )
  return new Map(rows.map(({ relation, ...totals }) => [relation, totals]))
}

/**
 * Keeps the schema's archives in agreement with Decree. A batch is first committed to `_moving`, and then deleted from
 * Decree. Its records enter the archive in the transaction in which the mirror applies those deletions.
 */
export class Archives {
  /** The cluster's time at the latest commit. */
  nowMs = 0
  /** Called with the number of a batch's records that were moved, and of those that had changed. */
  onSettled = (_relation: string, _moved: number, _left: number): void => {}
  readonly #source: Source
  readonly #target: Target
  readonly #layout: Layout
  readonly #options: Options
  readonly #log: (line: string) => void
  readonly #pending = new Map<string, Batch>()
  readonly #foreign = new Set<string>()
  #id = ''
  #lookAtMs = 0
  /** The records in Decree that last disagreed with the schema, and the revision at which they were first read. */
  #disagreement = { text: '', revision: 0n }

  static async open(source: Source, target: Target, layout: Layout, options: Options, log: (line: string) => void) {
    const archives = new Archives(source, target, layout, options, log)
    const [schema] = await target.query<{ id: string }>('SELECT id FROM _decree_mirror')
    archives.#id = schema?.id ?? ''
    await target.query('UPDATE _archives SET problem = NULL WHERE problem IS NOT NULL')
    const pending = await target.query<{ relation: string; batch: Batch }>('SELECT relation, batch::json FROM _moving')
    for (const { relation, batch } of pending) await archives.#delete(layout.relation(relation), batch)
    for (const comparison of (await archives.#compare()).differing)
      if (archives.#isBehind(comparison)) await archives.#salvage(comparison)
    return archives
  }

  private constructor(source: Source, target: Target, layout: Layout, options: Options, log: (line: string) => void) {
    this.#source = source
    this.#target = target
    this.#layout = layout
    this.#options = options
    this.#log = log
  }

  /** Reports that a new version of the module does not allow a rule. The copy continues. */
  async suspend(key: string, reason: string): Promise<void> {
    const problem = `archiving is suspended, because ${reason}`
    this.#log(`warning: ${problem}`)
    const name = [...this.#layout.relations.values()].find((relation) => relation.key.name === key)?.name
    await this.#target.query('UPDATE _archives SET problem = $2 WHERE relation = $1', [name, problem])
  }

  /** Commits a batch durably, and then deletes its records from Decree. Call this just after a commit. */
  async move(relation: Relation, before: number, due: readonly Omit<Batch['records'][number], 'hash'>[]) {
    const from = await this.#totalsOf(relation)
    const hashes = await this.#target.query<{ hash: number }>(
      `SELECT ${ROW_HASH} AS hash FROM jsonb_array_elements($1) WITH ORDINALITY rows (r, at) ORDER BY at`,
      [listOfRows(due)],
    )
    const batch = { from, before, records: due.map((record, at) => ({ ...record, hash: hashes[at]?.hash ?? 0 })) }
    await this.#target.query(`SELECT set_config('synchronous_commit', 'on', true)
      WHERE current_setting('synchronous_commit') <> 'remote_apply'`)
    await this.#target.query('INSERT INTO _moving VALUES ($1, $2)', [relation.name, JSON.stringify(batch)])
    await this.#target.commit()
    await this.#delete(relation, batch)
  }

  #delete(relation: Relation, batch: Batch): Promise<void> {
    this.#pending.set(relation.name, batch)
    return deleteBatch(this.#source.bulkRequest, this.#keyOf(relation), this.#id, batch).catch((error) =>
      this.#explain(error),
    )
  }

  async #totalsOf({ name }: Relation): Promise<Totals> {
    return (await readTotals(this.#target)).get(name) ?? NO_TOTALS
  }

  #keyOf({ key }: Relation): string {
    return progressKey(this.#source.module.name, key.name)
  }

  #explain(cause: unknown): never {
    const { code, message } = DecreeError.from(cause)
    const prefix = quoted(progressPrefix(this.#source.module.name))
    const advice = `an archive needs --read and --write for its records and for ${prefix}`
    throw code === 'not_allowed' ? new DecreeError(code, `${message.replace(/\.$/, '')}; ${advice}`, { cause }) : cause
  }

  async #compare(): Promise<{ readonly differing: readonly Comparison[]; readonly revision: bigint }> {
    const relations = [...this.#layout.relations.values()]
    const hasArchive = relations.some(({ isArchived }) => isArchived)
    if (!hasArchive && performance.now() < this.#lookAtMs) return { differing: [], revision: 0n }
    const read = await readProgress(this.#source.request, this.#source.module.name).catch((error) => {
      // The token of a mirror that has never archived needs no right to these records.
      if (hasArchive || DecreeError.from(error).code !== 'not_allowed') return this.#explain(error)
      return { byKey: new Map<string, never>(), revision: 0n, nowMs: 0 }
    })
    this.nowMs = read.nowMs
    const totals = await readTotals(this.#target)
    const differing = relations.flatMap((relation) => {
      const own = totals.get(relation.name) ?? NO_TOTALS
      const progress = read.byKey.get(this.#keyOf(relation))
      const pending = this.#pending.get(relation.name)
      if (this.#isForeign(progress) && !relation.isArchived) {
        if (!this.#foreign.has(relation.name))
          this.#log(`warning: ${relation.name} lacks the records that another mirror moves to its archive`)
        this.#foreign.add(relation.name)
        return []
      }
      const agrees = pending === undefined && !this.#isForeign(progress) && hasSameTotals(own, progress ?? NO_TOTALS)
      return agrees ? [] : { relation, own, progress, pending }
    })
    if (differing.length === 0) this.#lookAtMs = performance.now() + LOOK_INTERVAL_MS
    return { differing, revision: read.revision }
  }

  #isForeign(progress: Progress | undefined): boolean {
    return progress !== undefined && progress.copy !== this.#id
  }

  /** Whether Decree has deleted batches that this schema has never had, or has lost. */
  #isBehind({ own, progress, pending }: Comparison): boolean {
    return this.#isForeign(progress) || (progress?.batch ?? 0) > own.batch + (pending ? 1 : 0)
  }

  /**
   * Call this before a commit of the copy at `revision`. Returns the revision that the copy must reach first, if that
   * is higher. Otherwise the archives then agree with Decree. `flush` writes the changes up to `revision`.
   */
  async reconcile(revision: bigint, flush: () => Promise<void>): Promise<bigint> {
    const { differing, revision: current } = await this.#compare()
    const isMoved = ({ own, progress, pending }: Comparison) =>
      pending !== undefined && progress?.batch === own.batch + 1 && !this.#isForeign(progress)
    const text = JSON.stringify(differing.map(({ progress }) => progress))
    if (text !== this.#disagreement.text) this.#disagreement = { text, revision: current }
    // Any other difference may come from a new or restored cluster, which the watch must reach first.
    if (current < revision && !differing.every(isMoved))
      throw new DecreeError('unreachable', 'the cluster has been replaced by one with a lower revision')
    for (const each of differing) {
      const needed = isMoved(each) ? BigInt(each.progress?.revision ?? 0) : this.#disagreement.revision
      if (revision < needed) return needed
    }
    // Settling comes first, so that the deletions leave the typed rows in place.
    const refills: [Relation, string[]][] = []
    for (const each of differing.filter(isMoved)) refills.push([each.relation, await this.#settle(each)])
    if (differing.length > 0) await flush()
    for (const [relation, keys] of refills) await this.#layout.refill(relation, GIVEN_KEYS, [keys])
    for (const each of differing) {
      if (!isMoved(each) && !this.#isBehind(each)) await this.#rollBack(each)
      await this.#check(each)
    }
    return revision
  }

  /** Moves the records that Decree has deleted to the archive, and returns their keys. */
  async #settle({ relation, progress, pending }: Comparison): Promise<string[]> {
    const moved = pending?.records.filter((_, at) => progress?.moved[at] === '1') ?? []
    await this.#insert(relation, moved, progress?.batch ?? 0)
    this.onSettled(relation.name, moved.length, (pending?.records.length ?? 0) - moved.length)
    return moved.map(({ key }) => key)
  }

  /** Ends the pending batch. `batch` becomes the number of the archive's last batch. */
  async #insert(relation: Relation, records: readonly { readonly row: string }[], batch: number): Promise<void> {
    await this.#target.query(
      `INSERT INTO ${tablesOf(relation).archive} SELECT r ->> 0, r -> 1, r -> 2, $2, ${ROW_HASH} FROM jsonb_array_elements($1) r`,
      [listOfRows(records), batch],
    )
    await this.#setBatch(relation, batch)
  }

  async #setBatch({ name }: Relation, batch: number): Promise<void> {
    await this.#target.query(
      'WITH ended AS (DELETE FROM _moving WHERE relation = $1) UPDATE _archives SET batch = $2 WHERE relation = $1',
      [name, batch],
    )
    this.#pending.delete(name)
  }

  /** After a restore of Decree, takes the later batches out of the archive. Records that Decree now lacks are set aside. */
  async #rollBack({ relation, own, progress, pending }: Comparison): Promise<void> {
    const { batch } = progress ?? NO_TOTALS
    if (batch === own.batch && pending === undefined) return
    const { raw, archive } = tablesOf(relation)
    const run = (text: string, values: unknown[] = []) => this.#target.query(text, values, WHOLE_TABLE_MS_MAX)
    const isLive = `EXISTS (SELECT FROM ${raw} WHERE key = a.key AND value = a.value)`
    if (pending !== undefined) await this.#insert(relation, pending.records, own.batch + 1)
    // Without any record, the cluster may be a new or incomplete one. It must not take the whole history out of the view.
    const keepsAll =
      progress === undefined && (await run(`SELECT FROM ${archive} a WHERE NOT ${isLive} LIMIT 1`)).length > 0
    const later = `batch > ${batch} ${keepsAll ? `AND ${isLive}` : ''}`
    await run(`CREATE TEMPORARY TABLE _returned ON COMMIT DROP AS SELECT key FROM ${archive} a WHERE ${later}`)
    await run(
      `WITH a AS (DELETE FROM ${archive} a WHERE ${later} RETURNING *)
        INSERT INTO _set_aside SELECT $1, key, parts, value FROM a WHERE NOT ${isLive}`,
      [relation.name],
    )
    await this.#layout.refill(relation, (column) => `${column} IN (SELECT key FROM _returned)`)
    await run('DROP TABLE _returned')
    if (keepsAll) return
    await this.#setBatch(relation, batch)
    await run('UPDATE _archives SET archived_before = NULL WHERE relation = $1', [relation.name])
    this.#log(`Decree was restored, so the archive of ${relation.name} has returned to batch ${batch}`)
  }

  /** Throws unless both sides now have the same totals, or the user accepts the archive as it is. */
  async #check(comparison: Comparison): Promise<void> {
    const { relation, progress } = comparison
    const own = await this.#totalsOf(relation)
    if (!this.#isForeign(progress) && hasSameTotals(own, progress ?? NO_TOTALS)) return
    const { problem } = this.#acceptLoss({ ...comparison, own })
    const batch = Math.max(own.batch, progress?.batch ?? 0) + 1
    await this.#setBatch(relation, batch)
    const accepted = { ...own, batch, copy: this.#id, before: progress?.before ?? 0, moved: '' }
    await overwriteProgress(this.#source.request, this.#keyOf(relation), accepted).catch((error) =>
      this.#explain(error),
    )
    this.#log(`warning: the archive of ${relation.name} ${problem}; it continues with these records`)
  }

  #acceptLoss({ relation, own, progress }: Comparison): { readonly problem: string; readonly rule: Rule } {
    const has = `has ${countText(own.records, 'record')}`
    const where = this.#isForeign(progress) ? ' to another schema' : ''
    const problem =
      progress === undefined
        ? `${has}, but Decree has no ${quoted(this.#keyOf(relation))}`
        : progress.records === own.records && where === ''
          ? 'has other records than Decree has moved'
          : `${has}, but Decree has moved ${countText(progress.records, 'record')}${where}`
    const rule = this.#options.rules.find(({ key }) => key === relation.key.name)
    if (!this.#options.acceptsLoss || rule === undefined) throw new ArchiveMismatch(relation.name, problem)
    return { problem, rule }
  }

  /** After a restore of PostgreSQL, archives the rows that Decree has moved since. Catching up would delete them. */
  async #salvage(comparison: Comparison): Promise<void> {
    const { relation, own, progress } = comparison
    const { rule } = this.#acceptLoss(comparison)
    const { raw, archive } = tablesOf(relation)
    const batch = Math.max(own.batch, progress?.batch ?? 0)
    for (let after = ''; ; ) {
      const rows = await this.#target.query<{ key: string; row: string }>(
        `SELECT key, jsonb_build_array(key, parts, value)::text AS row FROM ${raw} r
          WHERE key > $1 AND ${timeOf(rule, relation)} < $2 AND NOT EXISTS (SELECT FROM ${archive} WHERE key = r.key)
          ORDER BY key LIMIT ${LIMITS.pageEntriesMax}`,
        [after, progress?.before],
        WHOLE_TABLE_MS_MAX,
      )
      if (rows.length === 0) break
      const { records, count } = await readRecords(
        this.#source.bulkRequest,
        rows.map(({ key }) => key),
      )
      const live = new Set(records.map(({ key }) => key))
      const gone = rows.slice(0, count).filter(({ key }) => !live.has(key))
      await this.#insert(relation, gone, batch)
      after = rows[count - 1]?.key ?? after
    }
    await this.#setBatch(relation, batch)
    const { records } = await this.#totalsOf(relation)
    this.#log(`${countText(records - own.records, 'record')} of ${relation.name} recovered from the copy`)
  }
}
