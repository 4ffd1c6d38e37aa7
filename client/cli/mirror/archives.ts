import { isDeepStrictEqual } from 'node:util'
import { ARCHIVES_PREFIX } from '../../../proto/wire/modules.ts'
import { type ArchiveRecord, lacksLayout, writeNewLayouts } from '../../admin/modules/archives.ts'
import { DecreeError } from '../../errors.ts'
import { key } from '../../key.ts'
import { checkLayout, checkLocation, rejectKeyCondition, rejectSecondArchive } from './archive-identity.ts'
import { checkRights, deleteBatch, writeProgress } from './archive-progress.ts'
import { type Rule, timeOf } from './archive-rules.ts'
import { describeForeign, describeUnknown, type RelationSides, readSides } from './archive-sides.ts'
import { ArchiveTable, type DueRecord, type Erasure } from './archive-table.ts'
import type { History } from './history.ts'
import { LastCopies } from './last-copies.ts'
import type { Layout } from './layout.ts'
import { findLostValues } from './lost-values.ts'
import { type Acceptance, adviseOptions, type Fault, Refusal } from './refusal.ts'
import type { Relation } from './relations.ts'
import type { Source } from './source.ts'
import { GIVEN_KEYS, tableName, tablesOf } from './statements.ts'
import type { Target } from './target.ts'
import { type Basis, type Batch, type Count, findFaults, judge, NO_TOTALS, newRecords, successorOf } from './verdict.ts'

const LACKS_THEM = ', so this view lacks them (if they have been moved back, run --reload)'

const LACKS_AMENDMENTS =
  "may have the archive, without this schema's erasures or changes in SQL; if the archive has moved here, run the mirror with --once, --archive and --accept-database"

const isLoss = ({ acceptance }: Fault) => acceptance === 'loss'

interface Options {
  readonly rules: readonly Rule[]
  /** By key, the reasons against the rules that this version of the module does not allow. */
  readonly problems: ReadonlyMap<string, string>
  readonly accepted: readonly Acceptance[]
  log(line: string): void
}

interface Inspection {
  readonly sides: RelationSides
  readonly count: Count
  readonly faults: readonly Fault[]
}

/**
 * Keeps the schema's archives in agreement with Decree. A batch is first committed to `_moving`, and then deleted from
 * Decree. Its records enter the archive in the transaction in which the mirror applies those deletions.
 *
 * All archives are inspected before any is changed. What the user accepts changes only the schema, until that has
 * committed. It deletes no row that could be an archived record's last copy, and leaves any doubt in `_problems`.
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
  /** By key, the records that stand in for Decree's until `announce` has written them. */
  readonly #recreated = new Map<string, ArchiveRecord>()
  /** Cleared after the first commit, so that the user's consent does not cover a later change. */
  #consent: readonly Acceptance[]
  #sides: readonly RelationSides[] = []
  #unknown: readonly ArchiveRecord[] = []
  #notices: string | undefined

  /** Call this before the copy changes, because it may still have rows that an archive has lost. */
  static async open(source: Source, target: Target, layout: Layout, history: History, options: Options) {
    const archives = new Archives(source, target, layout, history, options)
    if (options.rules.length > 0) await archives.#requireFsync()
    await target.query('UPDATE _archives SET problem = NULL WHERE problem IS NOT NULL')
    await archives.reconcile(options.accepted, history.isReplaced)
    for (const [name, names] of layout.formerParts) {
      await new ArchiveTable(target, layout.relation(name)).renameParts(names)
      await layout.invalidate(name)
    }
    return archives
  }

  private constructor(source: Source, target: Target, layout: Layout, history: History, options: Options) {
    this.#source = source
    this.#target = target
    this.#layout = layout
    this.#history = history
    this.#options = options
    this.#consent = options.accepted
  }

  async #requireFsync(): Promise<void> {
    if ((await this.#target.query(`SELECT WHERE current_setting('fsync') = 'off'`)).length > 0)
      throw new Refusal('PostgreSQL runs with fsync = off, so a crash could destroy the archive; turn fsync on')
  }

  /** Commits a batch durably, and then deletes its records from Decree. Call this just after a commit. */
  async move(relation: Relation, before: number, due: readonly DueRecord[]): Promise<void> {
    const { progress } = this.#sidesOf(relation)
    if (progress === undefined) throw new Refusal(`Decree has lost its record of the archive of ${relation.name}`)
    // A deployment may have changed the layout since the last check, before the records were read.
    const now = (await this.#source.readArchives()).archives.find(({ key }) => key === progress.key)
    if (now === undefined || lacksLayout(now, relation.key) || !this.#isHere(now))
      throw new DecreeError('unreachable', `Decree's record of the archive of ${relation.name} has changed`)
    await this.#send(progress, await new ArchiveTable(this.#target, relation).prepare(progress, before, due))
  }

  async #send(progress: ArchiveRecord, batch: Batch): Promise<void> {
    await this.#requireFsync()
    await deleteBatch(this.#source.bulkRequest, progress, batch)
  }

  /** Stores the archives' layouts, locations and amendments in Decree, where `deploy` and other mirrors find them. Call this just after a commit. */
  async announce(): Promise<void> {
    const { request } = this.#source
    let hasWritten = false
    for (const sides of this.#sides) {
      const { relation, amendedMs } = sides
      const progress = sides.progress ?? (this.#ruleOf(relation) && this.#firstProgress(relation))
      if (progress === undefined) continue
      // A deployed layout that the archive has adopted stays, so that it still reveals an outdated file.
      const isSuperseded =
        this.#consent.includes('layout') && !relation.isRetired && lacksLayout(progress, relation.key)
      if (isSuperseded) await writeNewLayouts(request, { ...progress, newLayouts: undefined })
      const isMoved = !progress.database || (this.#options.rules.length > 0 && !this.#isHere(progress))
      const record = isMoved ? { ...progress, database: this.#database } : { ...progress }
      // An erasure in a copy of the schema does not concern the original.
      if (this.#isHere(record) && judge(sides).isAmended) record.amendedMs = amendedMs
      const isOutdated =
        this.#recreated.delete(progress.key) || !isDeepStrictEqual({ ...record, parts: relation.key.parts }, progress)
      if (isOutdated) await writeProgress(request, record, relation.key)
      hasWritten ||= isSuperseded || isOutdated
    }
    this.#consent = []
    if (hasWritten) await this.#read()
  }

  /** A snapshot of a server's disk has the same id, so the address counts too. */
  get #database() {
    return { id: this.#layout.places.database, place: this.#target.subject }
  }

  #isHere({ database }: ArchiveRecord): boolean {
    return isDeepStrictEqual(database, this.#database)
  }

  #firstProgress({ key: { name } }: Relation): ArchiveRecord {
    const { id, module } = this.#layout.identity
    return { ...NO_TOTALS, key: ARCHIVES_PREFIX + key(module, name), revision: 0, module, name, copy: id, before: 0 }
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
    const all = [...this.#recreated.values(), ...archives.filter(({ key }) => !this.#recreated.has(key))]
    this.#sides = await readSides(this.#target, this.#layout.identity, [...this.#layout.relations.values()], all)
    const known = this.#sides.flatMap(({ relation, progress, foreign }) => [progress, !relation.isRetired && foreign])
    const isUndeclared = ({ module, newLayouts }: ArchiveRecord) =>
      module === this.#layout.identity.module && newLayouts?.length === 0
    this.#unknown = all.filter(
      (each) => (each.parts === undefined || isUndeclared(each)) && each.records > 0 && !known.includes(each),
    )
    this.nowMs = nowMs
  }

  /**
   * Brings the archives to Decree's current state, or throws a Refusal. Call this before each commit. Returns the revision
   * that the copy must reach first. Only `open` passes arguments, because consent counts only before the copy changes.
   */
  async reconcile(accepted: readonly Acceptance[] = [], isReplaced = false): Promise<bigint> {
    await this.#read()
    // Only a new `Layout` can claim such an archive. The live rows may be its last copies.
    if (this.#sides.some(({ foreign }) => foreign && this.#layout.isUnclaimed(foreign)))
      throw new DecreeError('unreachable', 'a schema with this name in another database has begun an archive')
    const inspections = await this.#inspectAll(accepted, isReplaced)
    for (const inspection of inspections) await this.#adopt(inspection)
    if (inspections.length > 0) await this.#read()
    for (const sides of this.#sides) {
      const { step } = judge(sides)
      if (step?.type === 'settle') await this.#settle(sides.relation, step.batch, step.progress)
      if (step?.type === 'send') return this.#send(step.progress, step.batch).then(() => this.reconcile())
    }
    await this.#writeNotices()
    return BigInt(Math.max(0, ...this.#sides.map(({ progress }) => progress?.revision ?? 0)))
  }

  /** Counts the `needed` archive, and those whose totals cannot be trusted. Changes nothing, and throws unless all faults are `accepted`. */
  async #inspectAll(
    accepted: readonly Acceptance[],
    isReplaced: boolean,
    needed?: Relation,
  ): Promise<readonly Inspection[]> {
    // Where Decree knows of no archive, the only loss to accept is that of its keys.
    const mayTakeOver = isReplaced && this.#sides.every(({ progress }) => progress === undefined)
    const follows = isReplaced && !(mayTakeOver && accepted.includes('loss'))
    this.#history.hidesArchives ||= mayTakeOver && follows && this.#sides.some(({ isInUse }) => isInUse)
    const all = this.#sides.flatMap((sides) => (sides.relation.isArchived ? { ...sides, isReplaced: follows } : []))
    const inspections: Inspection[] = []
    const count = async (chosen: readonly RelationSides[]) => {
      if (chosen.length > 0) await this.#history.check()
      for (const sides of chosen) {
        const count = await new ArchiveTable(this.#target, sides.relation).count(judge(sides).basis)
        inspections.push({ sides, count, faults: findFaults(sides.relation.name, sides, count) })
      }
    }
    const layouts = this.#layout.changes.splice(0)
    const checksLocation = this.#options.rules.length > 0 && !this.#consent.includes('database')
    for (const sides of all) {
      if (this.#ruleOf(sides.relation) || judge(sides).isAhead) rejectSecondArchive(this.#layout.identity, sides)
      layouts.push(...(await checkLayout(this.#source, sides, this.#consent.includes('layout'))))
      if (checksLocation) layouts.push(...checkLocation(sides, this.#database))
    }
    const suspects = all.filter((sides) => this.#mustCount(sides) || sides.relation.name === needed?.name)
    await count(suspects)
    // An option applies to all archives, so a message must name all their faults.
    if (accepted.length + layouts.length > 0 || inspections.some(({ faults }) => faults.length > 0))
      await count(all.filter((sides) => !suspects.includes(sides)))
    const faults = [...layouts, ...inspections.flatMap(({ faults }) => faults)]
    const acceptances = [...accepted, ...faults.map(({ acceptance }) => acceptance)]
    const texts = [...new Set(faults.map(({ text }) => text))].join('. Also, ')
    const advice = adviseOptions(isReplaced ? '--reload' : '--once', acceptances)
    if (acceptances.some((each) => !accepted.includes(each)))
      throw new Refusal(`${texts}; the copy is unchanged. ${advice}`)
    if (!isReplaced && accepted.includes('loss') && !faults.some(isLoss))
      throw new Refusal(
        'no archive has a loss to accept, so omit --accept-loss; if a reload has moved rows to _set_aside, import them as in "When the mirror stops" in docs/archive.md',
      )
    if (faults.length > 0) this.#options.log(`accepting that ${texts}`)
    return inspections
  }

  /** A filling replaces the values in the view, which may be the last good ones. */
  #mustCount(sides: RelationSides): boolean {
    const { name } = sides.relation
    const isFillDue = this.#layout.isFillDue(name)
    if (!isFillDue) this.#counted.delete(name)
    return !judge(sides).isTrusted || (isFillDue && !this.#counted.has(name))
  }

  async #settle(relation: Relation, batch: Batch, progress: ArchiveRecord): Promise<void> {
    const added = newRecords(batch, progress.moved)
    await new ArchiveTable(this.#target, relation).settle(added, progress)
    await this.#layout.refill(relation, GIVEN_KEYS, [added.map(({ key }) => key)])
    const moved = progress.moved.replaceAll('0', '').length
    this.onSettled(relation.name, moved, batch.records.length - moved)
  }

  /** Shows the rows of Decree's state, and makes the totals agree. */
  async #adopt(inspection: Inspection): Promise<void> {
    const { sides, count, faults } = inspection
    const { relation, own, progress, pending, isReplaced } = sides
    const { step, isAhead, isReverted, basis: found } = judge(sides)
    const table = new ArchiveTable(this.#target, relation)
    const copies = new LastCopies(this.#source.bulkRequest, this.#target, relation)
    const hasLoss = faults.some(isLoss)
    if (isReplaced || hasLoss) await copies.keepViewRows(hasLoss)
    const previous = this.#layout.previous.get(relation.name)
    if (hasLoss && previous) await copies.keepNewerViewRows(previous)
    // After a fault, nothing that was prepared before it may leave Decree.
    const isDropped = pending !== undefined && step?.type !== 'settle' && (step === undefined || faults.length > 0)
    if (pending && (isDropped || isReplaced)) await table.copyAside(pending, isDropped ? '' : progress?.moved)
    if (isDropped) await table.removePending()
    const next = isReplaced || isDropped || isAhead || own.batch !== found.batch ? await table.branch() : 0
    const basis = isAhead ? successorOf(own, next) : found
    const before = Math.max(progress?.before ?? 0, pending?.before ?? 0)
    if (isAhead) {
      const record = { ...(progress ?? this.#firstProgress(relation)), ...basis, before }
      this.#recreated.set(record.key, record)
    }
    await table.show(basis)
    if (count.changed > 0) await table.acceptChanges()
    if (count.changed > 0) await this.#markAmended(sides)
    else if (isReverted) await this.#layout.markAmended(relation.name, progress?.amendedMs ?? 0)
    const arriving = step?.type === 'settle' ? newRecords(step.batch, step.progress.moved) : []
    if (count.changed > 0 && arriving.length > 0)
      await table.addDoubt(`the changes in SQL have missed the batch ${progress?.batch} of ${relation.name}`)
    const isInDoubt = await this.#acceptLoss(inspection, copies, basis, before)
    if (isReplaced || isInDoubt) await copies.keepLiveRows(isInDoubt, arriving)
    if (isInDoubt)
      for (const other of this.#layout.findForerunners(relation)) await copies.keepLiveRows(true, arriving, other)
    if (hasLoss) await table.makeRoom(arriving)
    await table.markCounted(basis)
    // SQL may have changed the parts of a row, but not its key.
    if (own.records + basis.records + faults.length > 0) await this.#layout.invalidate(relation.name, count.changed > 0)
    this.#counted.add(relation.name)
  }

  /** Archives the old rows that a restored copy still has, and records the doubts. Returns whether a loss remains. */
  async #acceptLoss({ sides, count, faults }: Inspection, copies: LastCopies, basis: Basis, before: number) {
    const { relation } = sides
    const { isAhead, isBehind } = judge(sides)
    const table = new ArchiveTable(this.#target, relation)
    const losses = faults.filter(isLoss)
    const rule = this.#ruleOf(relation)
    const salvages = losses.length > 0 && isBehind && rule !== undefined
    if (salvages) await copies.archive(`${timeOf(rule)} < ${before}`, basis.batch)
    const saved = salvages ? { ...(await table.count(basis)), outside: count.outside } : count
    const remaining = findFaults(relation.name, sides, { ...saved, changed: 0 })
    const doubts = isAhead ? losses : remaining.filter(isLoss)
    // The restored copy's rows may be older than a migration or an erasure.
    const previous = salvages && this.#layout.previous.get(relation.name)
    const unmigrated = previous ? (await findLostValues(this.#target, previous, relation)).faults : []
    const reverted = salvages ? remaining.filter((fault) => !isLoss(fault)) : []
    for (const { text } of [...doubts, ...unmigrated, ...reverted]) await table.addDoubt(text)
    if (doubts.length > 0) await table.acceptLoss(basis, saved)
    return doubts.length > 0
  }

  #markAmended({ relation, progress, amendedMs = 0 }: RelationSides): Promise<void> {
    return this.#layout.markAmended(relation.name, Math.max(this.nowMs, amendedMs + 1, (progress?.amendedMs ?? 0) + 1))
  }

  /** Erases the archived rows of a key, view or table for which the SQL `condition` is true. Call this just after a commit. */
  async erase(name: string, condition: string): Promise<Erasure> {
    await this.reconcile()
    const [relation, other] = [...this.#layout.relations.values()].filter(
      (each) =>
        (each.isArchived || !each.isRetired) &&
        [each.declared, each.name, tableName('archive', each.name)].includes(name),
    )
    if (other !== undefined)
      throw new Refusal(
        `${name} names both a key and another key's view; name the archive's table instead, such as ${tableName('archive', name)}`,
      )
    if (!relation?.isArchived) throw new Refusal(`${name} has no archive in ${this.#target.subject}`)
    const sides = this.#sidesOf(relation)
    // Decree must record the erasure afterwards.
    if (sides.progress) await checkRights(this.#source.request, sides.progress)
    const [elsewhere] = checkLocation(sides, this.#database)
    if (elsewhere && !this.#options.accepted.includes('database'))
      throw new Refusal(`${elsewhere.text}; correct the URL, or to erase here, add --accept-database`)
    rejectKeyCondition(relation, condition)
    // The view keeps a record whose archived row was changed or deleted without the trigger.
    await this.#inspectAll([], false, relation)
    const counts = await new ArchiveTable(this.#target, relation).erase(condition, sides.own)
    if (counts.erased > 0) await this.#markAmended(sides)
    const { raw, typed } = tablesOf(relation)
    const affected = `SELECT key FROM ${raw} UNION SELECT _key FROM ${typed} WHERE _problem IS NOT NULL`
    await this.#layout.refill(relation, (column) => `${column} IN (${affected})`)
    await this.#read()
    await this.#writeNotices()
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
        notices.push([relation.name, describeForeign(this.#layout.identity, foreign, relation, LACKS_THEM)])
    for (const sides of this.#sides) {
      const { relation, progress } = sides
      if (judge(sides).isAmended && progress?.database && !this.#isHere(progress) && this.#options.rules.length === 0)
        notices.push([relation.name, `${progress.database.place} ${LACKS_AMENDMENTS}`])
    }
    for (const archive of this.#unknown) notices.push([archive.name, describeUnknown(archive)])
    const text = JSON.stringify(notices)
    if (text === this.#notices) return
    // Another schema's archive keeps its records if Decree's key is deleted, so only a reload removes that notice.
    const unknown = this.#sides.flatMap(({ relation, foreign }) => (foreign || relation.isRetired ? [] : relation.name))
    const isKept = `relation = ANY($1) AND problem LIKE '%${LACKS_THEM}'`
    await this.#target.query(`DELETE FROM _notices WHERE NOT (${isKept})`, [unknown])
    await this.#target.query('INSERT INTO _notices SELECT r ->> 0, r ->> 1 FROM jsonb_array_elements($1) r', [text])
    this.#notices = text
  }
}
