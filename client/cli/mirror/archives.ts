import { isDeepStrictEqual } from 'node:util'
import {
  ARCHIVES_PREFIX,
  type ArchiveRecord,
  hasSameLayout,
  lacksLayout,
  writeNewLayouts,
} from '../../admin/modules/archives.ts'
import { countText } from '../../admin/words.ts'
import { key } from '../../key.ts'
import { deleteBatch, writeProgress } from './archive-progress.ts'
import { type Rule, timeOf } from './archive-rules.ts'
import { describeForeign, describeUnknown, type RelationSides, readSides } from './archive-sides.ts'
import { ArchiveTable, type DueRecord } from './archive-table.ts'
import type { History } from './history.ts'
import type { Layout } from './layout.ts'
import { type Acceptance, Refusal } from './refusal.ts'
import { declarationOf, describeLayoutChange, type Relation, refuseLayout } from './relations.ts'
import type { Source } from './source.ts'
import { GIVEN_KEYS, tablesOf } from './statements.ts'
import type { Target } from './target.ts'
import {
  type Basis,
  type Batch,
  basisOf,
  describeFaults,
  judge,
  NO_TOTALS,
  newRecords,
  REPAIR_ADVICE,
  remediesFor,
  totalsAfter,
} from './verdict.ts'

interface Options {
  readonly rules: readonly Rule[]
  /** By key, the reasons against the rules that this version of the module does not allow. */
  readonly problems: ReadonlyMap<string, string>
  readonly accepted: readonly Acceptance[]
  log(line: string): void
}

/** What the user has asked for. It counts only before the copy changes. */
interface Consent extends Pick<History, 'isReloading' | 'isReplaced'> {
  readonly accepted: readonly Acceptance[]
}

const NO_CONSENT: Consent = { accepted: [], isReloading: false, isReplaced: false }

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
  readonly #history: History
  readonly #options: Options
  /** The relations whose rows have been counted for the next filling of their typed tables. */
  readonly #counted = new Set<string>()
  #sides: readonly RelationSides[] = []
  #unknown: readonly ArchiveRecord[] = []
  #id = ''
  #notices: string | undefined

  /** Call this before the copy changes, because it may still have rows that an archive has lost. */
  static async open(source: Source, target: Target, layout: Layout, history: History, options: Options) {
    const archives = new Archives(source, target, layout, history, options)
    if (options.rules.length > 0) await archives.#requireFsync()
    await target.query('UPDATE _archives SET problem = NULL WHERE problem IS NOT NULL')
    const { isReloading, isReplaced } = history
    await archives.reconcile({ accepted: options.accepted, isReloading, isReplaced })
    return archives
  }

  private constructor(source: Source, target: Target, layout: Layout, history: History, options: Options) {
    this.#source = source
    this.#target = target
    this.#layout = layout
    this.#history = history
    this.#options = options
  }

  async #requireFsync(): Promise<void> {
    if ((await this.#target.query(`SELECT WHERE current_setting('fsync') = 'off'`)).length > 0)
      throw new Refusal('PostgreSQL runs with fsync = off, so a crash could destroy the archive; turn fsync on')
  }

  /** Commits a batch durably, and then deletes its records from Decree. Call this just after a commit. */
  async move(relation: Relation, before: number, due: readonly DueRecord[]): Promise<void> {
    const { progress } = this.#sidesOf(relation)
    if (progress === undefined) throw new Refusal(`Decree has lost its record of the archive of ${relation.name}`)
    await this.#send(progress, await new ArchiveTable(this.#target, relation).prepare(progress, before, due))
  }

  async #send(progress: ArchiveRecord, batch: Batch): Promise<void> {
    await this.#requireFsync()
    await deleteBatch(this.#source.bulkRequest, progress, batch)
  }

  /** Stores the archives' layouts in Decree, where `deploy` and other mirrors find them. Call this just after a commit. */
  async announce(): Promise<void> {
    const outdated = this.#sides.filter(
      ({ relation, progress }) =>
        (progress ? relation.isArchived : this.#ruleOf(relation)) &&
        !isDeepStrictEqual(progress?.parts, relation.key.parts),
    )
    for (const sides of outdated) await this.#writeProgress(sides, sides.progress ?? NO_TOTALS)
    // A deployed layout that the archive has adopted stays, so that it still reveals an outdated file.
    const accepted = this.#sides.flatMap(({ relation, progress }) =>
      this.#acceptsLayout && !relation.isRetired && progress && lacksLayout(progress, relation.key) ? progress : [],
    )
    for (const progress of accepted) await writeNewLayouts(this.#source.request, { ...progress, newLayouts: undefined })
    if (outdated.length + accepted.length > 0) await this.#read()
  }

  #writeProgress({ relation, progress }: RelationSides, { batch, skipped = [], records, checksum, moved }: Basis) {
    const name = progress?.key ?? ARCHIVES_PREFIX + key(this.#source.module.name, relation.key.name)
    const { parts } = relation.key
    const isReplacing = progress?.parts !== undefined && records > 0 && !isDeepStrictEqual(progress.parts, parts)
    const earlier = [...(progress?.earlier ?? []), ...(isReplacing ? [{ parts: progress.parts }] : [])]
    const value = {
      copy: this.#id,
      parts,
      earlier,
      batch,
      skipped,
      records,
      checksum,
      moved,
      before: progress?.before ?? 0,
    }
    return writeProgress(this.#source.request, name, progress?.revision, value)
  }

  #ruleOf({ name }: Relation): Rule | undefined {
    return this.#options.rules.find(({ key }) => this.#layout.names.get(key) === name)
  }

  #sidesOf({ name }: Relation): RelationSides {
    return this.#sides.find(({ relation }) => relation.name === name) as RelationSides
  }

  async #read(): Promise<void> {
    // SQL that changes an archive needs this lock, so the rows stay as they are until the commit.
    await this.#target.query('SELECT FROM _archives FOR UPDATE')
    const { archives, nowMs } = await this.#source.readArchives()
    const { id, sides, unknown } = await readSides(this.#target, [...this.#layout.relations.values()], archives)
    this.nowMs = nowMs
    this.#id = id
    this.#sides = sides
    this.#unknown = unknown
  }

  /**
   * Brings the archives to Decree's current state, or throws a Refusal. Call this before each commit. Returns the revision
   * that the copy must reach first.
   */
  async reconcile(consent: Consent = NO_CONSENT): Promise<bigint> {
    await this.#read()
    // An option applies to all archives, so the message must name all their faults.
    const refusals: Refusal[] = []
    for (const { relation } of this.#sides)
      await this.#reconcile(relation, consent).catch((error) => {
        if (!(error instanceof Refusal) || error.options.length === 0) throw error
        refusals.push(error)
      })
    const problems = new Set(refusals.map(({ problem }) => problem))
    if (problems.size > 0)
      throw new Refusal(
        [...problems].join('. Also, '),
        refusals.flatMap(({ options }) => options),
      )
    await this.#writeNotices()
    return BigInt(Math.max(0, ...this.#sides.map(({ progress }) => progress?.revision ?? 0)))
  }

  async #reconcile(relation: Relation, consent: Consent): Promise<void> {
    const { name } = relation
    const found = this.#sidesOf(relation)
    if (found.foreign !== undefined && this.#ruleOf(relation))
      throw new Refusal(`${describeForeign(found.foreign, relation)}, and a key can have only one archive`)
    // A filling replaces the values in the view, which may be the last good ones.
    const isFillDue = this.#layout.isFillDue(name)
    if (!relation.isArchived && (!found.progress?.records || (relation.isRetired && !isFillDue))) return
    if (!relation.isRetired) this.#checkLayout(found)
    if (!isFillDue) this.#counted.delete(name)
    const mustCount = (isFillDue && !this.#counted.has(name)) || consent.accepted.length > 0
    const sides = { ...found, isCounted: found.isCounted && !mustCount, isReplaced: consent.isReplaced }
    const verdict = judge(sides)
    if (verdict.type === 'agree') return
    if (verdict.type === 'settle') return this.#settle(relation, verdict.batch, verdict.progress)
    let left = NO_CONSENT
    if (verdict.type === 'count') left = await this.#adopt(sides, consent)
    else await this.#send(verdict.progress, verdict.batch)
    await this.#read()
    await this.#reconcile(relation, left)
  }

  get #acceptsLayout(): boolean {
    return this.#options.accepted.includes('layout')
  }

  /** The schema alone does not notice a change if it was restored, or if the module's file is outdated. */
  #checkLayout({ relation, progress }: RelationSides): void {
    const { parts = relation.key.parts } = progress ?? {}
    const problem = `a deployment has changed the layout of the archived key ${relation.declared}`
    const isOutdated = progress !== undefined && lacksLayout(progress, relation.key)
    if (isOutdated && this.#source.readsFile)
      throw new Refusal(`${problem}; update the module's file, or pass the module's name instead`)
    if (this.#acceptsLayout) return
    if (!hasSameLayout({ parts }, relation.key))
      throw refuseLayout(
        describeLayoutChange({ ...relation, key: { ...relation.key, parts } }, declarationOf(relation)),
      )
    if (isOutdated) throw refuseLayout(problem)
  }

  async #settle(relation: Relation, batch: Batch, progress: ArchiveRecord): Promise<void> {
    const added = newRecords(batch, progress.moved)
    await new ArchiveTable(this.#target, relation).settle(added, progress)
    await this.#layout.refill(relation, GIVEN_KEYS, [added.map(({ key }) => key)])
    const moved = progress.moved.replaceAll('0', '').length
    this.onSettled(relation.name, moved, batch.records.length - moved)
  }

  /** Counts the rows, and shows those of Decree's state. Returns the consent that it has not used. */
  async #adopt(sides: RelationSides, consent: Consent): Promise<Consent> {
    const { relation, own, progress, pending } = sides
    const { accepted, isReloading } = consent
    await this.#history.check()
    const table = new ArchiveTable(this.#target, relation)
    const basis = basisOf(sides)
    const count = await table.count(basis)
    const adoption = judge(sides, count)
    const { faults, setsPendingAside, isBehind, isForked } = adoption
    const isRewound = faults.includes('rewound')
    const kept = isRewound ? { ...own, moved: '' } : adoption.recoverable
    if (kept !== undefined && accepted.includes('rewound')) {
      if (isForked)
        throw new Refusal(
          `--keep-archive would hide records that this store has moved from ${relation.name}; use --reload without it`,
        )
      // The reload asks only at its end, but a rollback in PostgreSQL would not undo this write.
      const effect = isRewound ? 'make the store take over the archive' : 'show the hidden rows'
      const unfinished = pending
        ? ` That includes ${countText(pending.records.length, 'record')} of an unfinished batch, even if the application has deleted any since.`
        : ''
      if (isReloading || !isRewound || pending)
        await this.#history.confirm(`This would ${effect} of ${relation.name}.${unfinished}`, 'continue')
      // All of a pending batch counts as moved, so a kill loses no row. Its records that Decree still has are repeats.
      const moved = pending === undefined ? kept.moved : '1'.repeat(pending.records.length)
      await this.#writeProgress(sides, { ...(pending === undefined ? kept : totalsAfter(pending, moved)), moved })
      await table.branch()
      return { ...consent, accepted: accepted.filter((fault) => fault !== 'rewound') }
    }
    const rule = this.#ruleOf(relation)
    const open = faults.filter((fault) => !(fault === 'rewound' ? isReloading : accepted.includes(fault)))
    if (open.length > 0 || (isBehind && !rule)) {
      const problem = describeFaults(relation.name, open.length > 0 ? open : faults, basis, count)
      const remedies = remediesFor({ ...adoption, faults: open }, rule ? undefined : relation.declared)
      const sentences = [
        `${problem}; the copy is unchanged`,
        own.batch === 0 && 'A second mirror needs another --schema',
        isBehind && relation.isRetired && 'Declare and select the key again',
        !isBehind && 'The view may have the last good values',
        REPAIR_ADVICE,
      ]
      throw new Refusal(sentences.filter(Boolean).join('. '), remedies)
    }
    const damage = faults.filter((fault) => fault !== 'rewound')
    if (damage.length > 0) this.#options.log(`accepting that ${describeFaults(relation.name, damage, basis, count)}`)
    if (isRewound) {
      await this.#history.noteRows(this.#layout)
      this.#history.hidesArchivedRows ||= !isForked
      const moved = '1'.repeat(pending?.records.length ?? 0)
      const { batch, skipped, records, checksum } = pending === undefined ? own : totalsAfter(pending, moved)
      await table.update('hidden = $1', [JSON.stringify({ batch, skipped, records, checksum, moved })])
    }
    if (pending !== undefined && setsPendingAside) {
      await table.copyAside(pending)
      await table.removePending()
    } else if (pending !== undefined && sides.isReplaced) await table.copyAside(pending, progress?.moved)
    await table.show(basis)
    if (faults.includes('changed')) await table.acceptChanges()
    if (isBehind && rule)
      await table.salvage(this.#source.bulkRequest, timeOf(rule), progress?.before ?? 0, basis.batch)
    const saved = isBehind ? await table.count(basis) : count
    if (judge(sides, saved).faults.includes('lost')) {
      if (isBehind) await table.setLastCopiesAside(this.#source.bulkRequest)
      await table.acceptLoss(basis, saved, describeFaults(relation.name, ['lost'], basis, saved))
    }
    if (sides.isReplaced || isRewound || basis.batch < own.batch) await table.branch()
    await table.markCounted(basis)
    if (own.records + basis.records > 0) await this.#layout.invalidate(relation.name)
    this.#counted.add(relation.name)
    return NO_CONSENT
  }

  /** Erases the archived rows of a view or key for which the SQL `condition` is true. Call this just after a commit. */
  async erase(name: string, condition: string): Promise<{ erased: number; live: number | null }> {
    await this.reconcile()
    const relation = this.#layout.relations.get(this.#layout.names.get(name) ?? name)
    if (!relation?.isArchived) throw new Refusal(`${name} has no archive in ${this.#target.subject}`)
    const counts = await new ArchiveTable(this.#target, relation).erase(condition, this.#sidesOf(relation).own)
    await this.#layout.refill(relation, (column) => `${column} IN (SELECT key FROM ${tablesOf(relation).raw})`)
    return relation.isRetired ? { ...counts, live: null } : counts
  }

  /** Lists in `_problems` why a view lacks records or an archive stands still. */
  async #writeNotices(): Promise<void> {
    const notices = [...this.#options.problems].map(([key, reason]) => [
      key,
      `archiving is suspended, because ${reason}`,
    ])
    for (const { relation, foreign } of this.#sides)
      if (foreign?.records && !relation.isRetired)
        notices.push([relation.name, `${describeForeign(foreign, relation)}, so this view lacks them`])
    for (const archive of this.#unknown) notices.push([archive.name, describeUnknown(archive)])
    const text = JSON.stringify(notices)
    if (text === this.#notices) return
    await this.#target.query('DELETE FROM _notices')
    await this.#target.query('INSERT INTO _notices SELECT r ->> 0, r ->> 1 FROM jsonb_array_elements($1) r', [text])
    this.#notices = text
  }
}
