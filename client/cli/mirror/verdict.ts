// Decides what the states of Decree and PostgreSQL mean for one archive. The mirror and `--verify` both ask here.
import type { ArchiveRecord, Progress, Totals } from '../../admin/modules/archives.ts'
import { countText, formatIsoSeconds } from '../../admin/words.ts'
import type { Fault } from './refusal.ts'

/** Records that PostgreSQL has committed, and that Decree may or may not have deleted. */
export interface Batch {
  /** The state that the batch continues, and the revision of Decree's record in that state. Version 0.9.0 has no revision. */
  readonly from: Totals & { readonly revision?: number }
  readonly to: Required<Pick<Totals, 'batch' | 'skipped'>>
  readonly before: number
  /** `row` is the JSON text of `[key, parts, value]`. A repeat equals a row that the archive already has. */
  readonly records: readonly { key: string; revision: number; hash: number; row: string; isRepeat?: boolean }[]
}

/** The batches whose rows the view should show. */
export type Basis = Totals & Pick<Progress, 'moved'>

export interface Sides {
  readonly progress: ArchiveRecord | undefined
  /** Decree's totals when the schema last agreed with them. */
  readonly own: Totals
  /** Whether the schema depends on Decree's record: it shows archived rows, or has been archiving. */
  readonly isInUse: boolean
  /** Whether the rows have been counted, and only the mirror has changed them since. */
  readonly isCounted: boolean
  readonly pending: Batch | undefined
  /** The time of the latest erasure or change in SQL that the schema knows of. */
  readonly amendedMs?: number | undefined
  /** Whether the store has another history than the copy. */
  readonly isReplaced?: boolean
}

/** The rows that PostgreSQL has of a basis, whether they are shown or set aside. The totals include the erased rows. */
export interface Count extends Pick<Totals, 'records' | 'checksum'> {
  /** The rows that no longer have their hash. */
  readonly changed: number
  /** The rows that are shown although the basis lacks their batch. */
  readonly outside: number
}

export interface Verdict {
  /** Decree has yet to delete the pending batch, or has deleted it. */
  readonly step:
    | { readonly type: 'send' | 'settle'; readonly batch: Batch; readonly progress: ArchiveRecord }
    | undefined
  /** Whether Decree's record was deleted or restored, although the store has kept its history. */
  readonly isAhead: boolean
  /** The state whose rows the archive should have, apart from a pending batch. */
  readonly basis: Basis
  /** Whether Decree may have moved batches that the schema has never had, so that its live rows are their last copies. */
  readonly isBehind: boolean
  /** Whether a restore of PostgreSQL has undone an erasure or a change in SQL. */
  readonly isReverted: boolean
  /** Whether the schema has an erasure or a change in SQL that Decree has not recorded. */
  readonly isAmended: boolean
  /** Whether the totals agree, and can stand for the rows. Otherwise only `findFaults` can decide. */
  readonly isTrusted: boolean
}

export const NO_TOTALS: Basis = { batch: 0, records: 0, checksum: 0, moved: '' }

export function judge(sides: Sides): Verdict {
  const { progress, own, pending, isInUse, isCounted, amendedMs = 0, isReplaced = false } = sides
  const step = stepOf(sides)
  const known = progress ?? NO_TOTALS
  const isUnexplained = pending !== undefined && step === undefined
  const lacksPending = isUnexplained && hasBatch(own, known.batch) && !hasBatch(known, pending.to.batch)
  const isAhead = !isReplaced && (lacksPending || (isInUse && !(progress && hasBatch(progress, own.batch))))
  const basis = isAhead ? { ...own, moved: '' } : step ? { ...step.batch.from, moved: '' } : known
  const isBehind = isAhead || (!step && !hasBatch(own, basis.batch))
  const isReverted = (progress?.amendedMs ?? 0) > amendedMs
  const isAmended = (progress?.amendedMs ?? 0) < amendedMs
  const isTrusted = isCounted && !isReplaced && !isAhead && !isUnexplained && !isReverted && hasSameTotals(own, basis)
  return { step, isAhead, basis, isBehind, isReverted, isAmended, isTrusted }
}

/** `count` must be that of the verdict's basis. */
export function findFaults(name: string, sides: Sides, count: Count): readonly Fault[] {
  const { basis, isAhead, isBehind, isReverted, isAmended } = judge(sides)
  const faults: Fault[] = []
  const add = (acceptance: Fault['acceptance'], text: string) =>
    faults.push({ acceptance, text: `the archive of ${name} ${text}` })
  const missing = basis.records - count.records
  const hint = isBehind && sides.own.batch === 0 ? ' (if this is a second mirror, give it another --schema)' : ''
  if (count.changed > 0)
    add(
      'changes',
      `has ${countText(count.changed, 'row')} that SQL has changed (the view may have the last good values)`,
    )
  if (isReverted)
    add(
      'changes',
      `lacks erasures or changes in SQL, the last from ${formatIsoSeconds(sides.progress?.amendedMs ?? 0)} (repeat those that are missing)`,
    )
  if (sides.isReplaced && isAmended)
    add(
      'changes',
      'has erasures or changes in SQL that are newer than this store (repeat them in Decree, or undo them)',
    )
  if (isAhead) add('loss', "may lack records, because Decree's key under archive-progress/ was deleted or restored")
  const to = sides.progress?.database ? ` to ${sides.progress.database.place}` : ''
  // The totals cannot show which rows differ, and an older dump's rows have valid hashes.
  const older = sides.amendedMs
    ? `; rows from a dump that is older than ${formatIsoSeconds(sides.amendedMs)} miss an erasure or a change in SQL (repeat it)`
    : ''
  if (missing > 0) add('loss', `lacks ${countText(missing, 'record')} that Decree has moved${to}${hint}${older}`)
  else if (missing < 0 || count.checksum !== basis.checksum || (count.outside > 0 && !sides.isReplaced))
    add('loss', `has other records than Decree has moved${older}`)
  return faults
}

/**
 * Returns the totals that replace a lost record in Decree. They end with a `batch` that has a checksum but no rows, so
 * that an older dump of the schema does not agree with them either. They count at least one record, because the lost
 * batches may have been the first, and other mirrors ignore an empty archive.
 */
export function successorOf(own: Totals, batch: number): Basis {
  return { ...numberAfter(own, batch), records: Math.max(1, own.records), checksum: own.checksum + 1, moved: '' }
}

/** Returns the batches of a history whose next one has at least the number `wanted`. */
export function numberAfter({ batch: last, skipped = [] }: Totals, wanted: number): Batch['to'] {
  if (wanted <= last + 1) return { batch: last + 1, skipped }
  return { batch: wanted, skipped: [...skipped, [last + 1, wanted - 1]] }
}

/** Returns undefined if there is no pending batch, or if Decree's record does not show its outcome. */
function stepOf({ progress, pending: batch, isReplaced }: Sides) {
  if (progress === undefined || batch === undefined) return undefined
  if (hasSameTotals(progress, totalsAfter(batch, progress.moved))) return { type: 'settle', batch, progress } as const
  // A restore can bring back the earlier state although the batch has been deleted since.
  const isUntouched = !isReplaced && (batch.from.revision ?? progress.revision) === progress.revision
  return isUntouched && hasSameTotals(progress, batch.from) ? ({ type: 'send', batch, progress } as const) : undefined
}

/** Returns the records that a batch adds to the archive. */
export function newRecords({ records }: Batch, moved: string): Batch['records'] {
  return records.filter(({ isRepeat }, at) => moved[at] === '1' && !isRepeat)
}

function totalsAfter(batch: Batch, moved: string): Totals {
  const added = newRecords(batch, moved)
  const checksum = added.reduce((sum, { hash }) => sum + hash, batch.from.checksum)
  return { ...batch.to, records: batch.from.records + added.length, checksum }
}

function hasSameTotals(a: Totals, b: Totals): boolean {
  return a.batch === b.batch && a.records === b.records && a.checksum === b.checksum
}

function hasBatch({ batch, skipped = [] }: Pick<Totals, 'batch' | 'skipped'>, number: number): boolean {
  return number <= batch && !skipped.some(([first, last]) => first <= number && number <= last)
}
