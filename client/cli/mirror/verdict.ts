// Decides what the states of Decree and PostgreSQL mean for one archive. The mirror and `--verify` both ask `judge`.
import type { ArchiveRecord, Progress, Totals } from '../../admin/modules/archives.ts'
import { countText } from '../../admin/words.ts'
import { REMEDIES, ruleOptions } from './refusal.ts'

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
  /** The number of rows that the archive should have, by the schema's own count. */
  readonly shown?: number | undefined
  /** The schema's state before it last hid rows, including the batch that was pending then. */
  readonly hidden?: Basis | undefined
  /** Whether the rows have been counted, and only the mirror has changed them since. */
  readonly isCounted: boolean
  readonly pending: Batch | undefined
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

export type Fault = 'changed' | 'rewound' | 'lost'

/** What to do next. */
export type Verdict =
  | { readonly type: 'agree' }
  /** Decree has yet to delete the pending batch, or has deleted it. */
  | { readonly type: 'send' | 'settle'; readonly batch: Batch; readonly progress: ArchiveRecord }
  /** Only the rows can decide. Count them, and ask again. */
  | { readonly type: 'count' }

/** The schema can show the rows of the basis, provided that the user accepts the faults. */
export interface Adoption {
  readonly faults: readonly Fault[]
  readonly setsPendingAside: boolean
  /** Whether the lost rows are of batches that the schema has never had, so that the copy may still have them. */
  readonly isBehind: boolean
  /** Whether each side has batches that the other lacks. The schema's totals then cannot replace Decree's. */
  readonly isForked: boolean
  /** The totals with which the view would show the rows again that were hidden last, if Decree has moved none since. */
  readonly recoverable: Basis | undefined
}

export const NO_TOTALS: Basis = { batch: 0, records: 0, checksum: 0, moved: '' }

/** Returns the state whose rows the archive should have, apart from a pending batch. */
export function basisOf(sides: Sides): Basis {
  const step = stepOf(sides)
  return step === undefined ? (sides.progress ?? NO_TOTALS) : { ...step.batch.from, moved: '' }
}

export function judge(sides: Sides): Verdict
export function judge(sides: Sides, count: Count): Adoption
export function judge(sides: Sides, count?: Count): Verdict | Adoption {
  const { own, shown = 0, hidden, pending } = sides
  const step = stepOf(sides)
  const basis = basisOf(sides)
  const setsPendingAside = pending !== undefined && step === undefined
  if (count === undefined) {
    const isKnown = sides.isCounted && !sides.isReplaced && !setsPendingAside && hasSameTotals(own, basis)
    return isKnown ? (step ?? { type: 'agree' }) : { type: 'count' }
  }
  const faults: Fault[] = []
  if (count.changed > 0) faults.push('changed')
  // Rows that SQL has deleted must not hide that the schema is ahead.
  const isAhead = count.outside > 0 || (shown > 0 && !hasBatch(basis, own.batch))
  if (isAhead || (setsPendingAside && !hasBatch(basis, pending.to.batch))) faults.push('rewound')
  if (count.records !== basis.records || count.checksum !== basis.checksum) faults.push('lost')
  const isBehind = faults.includes('lost') && !hasBatch(own, basis.batch)
  const isForked = faults.includes('rewound') && !hasBatch(pending?.to ?? own, basis.batch)
  const isRecoverable = hidden && !pending && hasBatch(hidden, basis.batch) && !hasBatch(basis, hidden.batch)
  return { faults, setsPendingAside, isBehind, isForked, recoverable: isRecoverable ? hidden : undefined }
}

/** Returns undefined if there is no pending batch, or if Decree's record does not tell what has become of it. */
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

export function totalsAfter(batch: Batch, moved: string): Totals {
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

export function describeFaults(name: string, faults: readonly Fault[], basis: Totals, count: Count): string {
  const missing = basis.records - count.records
  const texts: Record<Fault, string> = {
    changed: `has ${countText(count.changed, 'row')} that SQL has changed`,
    rewound: "is ahead of Decree's key under archive-progress/, which was deleted or restored",
    lost:
      missing > 0
        ? `lacks ${countText(missing, 'record')} that Decree has moved`
        : 'has other records than Decree has moved',
  }
  return `the archive of ${name} ${faults.map((fault) => texts[fault]).join(', and ')}`
}

/** Returns the options with which the mirror continues. Only a rule says which of the copy's rows can replace lost ones. */
export function remediesFor({ faults, isBehind, isForked }: Adoption, keyWithoutRule?: string): readonly string[] {
  const options = faults.map((fault) => (fault === 'rewound' && isForked ? '--reload' : REMEDIES[fault]))
  return isBehind && keyWithoutRule ? [...options, ruleOptions(keyWithoutRule)] : options
}

export const REPAIR_ADVICE = 'Repair the archive if you can; see "When the mirror stops" in docs/archive.md'
