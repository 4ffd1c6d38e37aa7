import { quoted } from '../../../lang/tools/visible.ts'
import { countText } from '../../admin/words.ts'
import { DecreeError } from '../../errors.ts'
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
import { ArchiveTable, type DueRecord, readTotals } from './archive-table.ts'
import type { Layout } from './layout.ts'
import type { Relation } from './relations.ts'
import type { Source } from './source.ts'
import { ALL_KEYS, GIVEN_KEYS } from './statements.ts'
import type { Target } from './target.ts'

/** How often a schema without an archive looks for one in Decree. */
const LOOK_INTERVAL_MS = 5_000

/** PostgreSQL and Decree disagree about an archive. The mirror stops, because its next commit could delete the last copies. */
export class ArchiveMismatch extends DecreeError {
  constructor(relation: string, problem: string) {
    const advice = 'the copy is unchanged. See "After a restore" in docs/archive.md'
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
      if (archives.#isBehind(comparison)) await archives.#recover(comparison)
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
    const name = this.#layout.names.get(key)
    await this.#target.query('UPDATE _archives SET problem = $2 WHERE relation = $1', [name, problem])
  }

  /** Commits a batch durably, and then deletes its records from Decree. Call this just after a commit. */
  async move(relation: Relation, before: number, due: readonly DueRecord[]): Promise<void> {
    await this.#delete(relation, await this.#tableOf(relation).prepare(before, due))
  }

  #delete(relation: Relation, batch: Batch): Promise<void> {
    this.#pending.set(relation.name, batch)
    return deleteBatch(this.#source.bulkRequest, this.#keyOf(relation), this.#id, batch).catch((error) =>
      this.#explain(error),
    )
  }

  #tableOf(relation: Relation): ArchiveTable {
    return new ArchiveTable(this.#target, this.#layout, relation)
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
      this.#pending.delete(each.relation.name)
      await this.#check(each)
    }
    return revision
  }

  /** Moves the records that Decree has deleted to the archive, and returns their keys. */
  async #settle({ relation, progress, pending }: Comparison): Promise<string[]> {
    const moved = pending?.records.filter((_, at) => progress?.moved[at] === '1') ?? []
    await this.#tableOf(relation).append(moved, progress?.batch ?? 0)
    this.onSettled(relation.name, moved.length, (pending?.records.length ?? 0) - moved.length)
    return moved.map(({ key }) => key)
  }

  /** After a restore of Decree, takes the later batches out of the archive. */
  async #rollBack({ relation, own, progress, pending }: Comparison): Promise<void> {
    const { batch } = progress ?? NO_TOTALS
    if (batch === own.batch && pending === undefined) return
    const table = this.#tableOf(relation)
    if (pending !== undefined) await table.append(pending.records, own.batch + 1)
    // An empty or unrelated cluster must not take the whole history out of the view.
    if (progress === undefined && !(await table.isFromSameStore())) return
    await table.rollBackTo(batch)
    this.#log(`Decree was restored, so the archive of ${relation.name} has returned to batch ${batch}`)
  }

  /** Throws unless both sides now have the same totals, or the user accepts the archive as it is. */
  async #check(comparison: Comparison): Promise<void> {
    const { relation, progress } = comparison
    const table = this.#tableOf(relation)
    const own = await table.totals()
    if (!this.#isForeign(progress) && hasSameTotals(own, progress ?? NO_TOTALS)) return
    const problem = this.#describe({ ...comparison, own })
    if (!this.#options.acceptsLoss || !relation.isArchived) throw new ArchiveMismatch(relation.name, problem)
    const batch = Math.max(own.batch, progress?.batch ?? 0) + 1
    await table.append([], batch)
    await this.#layout.refill(relation, ALL_KEYS)
    const accepted = { ...own, batch, copy: this.#id, before: progress?.before ?? 0, moved: '' }
    await overwriteProgress(this.#source.request, this.#keyOf(relation), accepted).catch((error) =>
      this.#explain(error),
    )
    this.#log(`warning: the archive of ${relation.name} ${problem}; it continues with these records`)
  }

  #describe({ relation, own, progress }: Comparison): string {
    const has = `has ${countText(own.records, 'record')}`
    if (progress === undefined) return `${has}, but Decree has no ${quoted(this.#keyOf(relation))}`
    const moved = `${has}, but Decree has moved ${countText(progress.records, 'record')}`
    if (this.#isForeign(progress)) return `${moved} to another schema`
    return progress.records === own.records ? 'has other records than Decree has moved' : moved
  }

  /** Handles a schema that lacks batches, before catching up deletes the rows that it may still have of them. */
  async #recover(comparison: Comparison): Promise<void> {
    const { relation, own, progress } = comparison
    const table = this.#tableOf(relation)
    const batch = Math.max(own.batch, progress?.batch ?? 0)
    const isReinserted = !this.#isForeign(progress) && hasSameTotals({ ...own, batch }, progress ?? NO_TOTALS)
    const rule = this.#options.rules.find(({ key }) => this.#layout.names.get(key) === relation.name)
    const isDeclared = [...this.#layout.names.values()].includes(relation.name)
    if (!isReinserted) {
      // Only the rule says which rows can be saved. A key that is no longer declared cannot have one.
      const mayAccept = this.#options.acceptsLoss && relation.isArchived && (rule !== undefined || !isDeclared)
      if (!mayAccept) throw new ArchiveMismatch(relation.name, this.#describe(comparison))
      if (rule) await table.salvage(this.#source.bulkRequest, timeOf(rule, relation), progress?.before ?? 0, batch)
      const recovered = (await table.totals()).records - own.records
      this.#log(`${countText(recovered, 'record')} of ${relation.name} recovered from the copy`)
    }
    await table.append([], batch)
    this.#pending.delete(relation.name)
    await this.#layout.refill(relation, ALL_KEYS)
  }
}
