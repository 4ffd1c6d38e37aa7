import { hash } from 'node:crypto'
import { stat } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { compareKeys } from '../../../lang/values.ts'
import type { PatchEntry } from '../../../proto/gen/decree/v1/record.ts'
import type { KeyChange } from '../../../proto/gen/decree/v1/store.ts'
import { unshared } from '../../../proto/wire/encode.ts'
import { describeArgument, invalid } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import { ChangeReader, type Coverage } from './change-file.ts'
import type { BackupHead } from './format.ts'
import { type BackupFile, openBackup, readBackupHead } from './reader.ts'
import { backupName, changeFiles, recordedTimes, type Series } from './series.ts'

/** Selects a state in a directory of backups. */
export interface RecoveryPoint {
  /** A time or a revision. No later change is included. Default: the latest state in the directory. */
  readonly at?: Date | bigint | number | undefined
}

const PAGE_ENTRIES = 1_000
/** The changes after one backup overlap with those after the next, and may be more detailed or reach further. */
const ATTEMPTS_MAX = 2
/** If the transactions of a longer period were recorded as one, the operator should know before restoring. */
const UNRECORDED_MS_MAX = 10_000

/** Opens the backup that is named after `ms` for reading its changes. Throws a `DecreeError` if it is unreadable. */
export async function openChanges(directory: string, ms: number) {
  const path = join(directory, backupName(ms))
  const stored = await readBackupHead(path)
  // A cluster without decrees has no time yet. Its backup must not stand for the time before it existed.
  const head = { ...stored, timeMs: stored.timeMs || ms }
  return { path, head, reader: new ChangeReader(head, changeFiles(directory, ms)) }
}

/** Opens a backup file, or one of the states in a directory of backups. Throws a `DecreeError` if that is impossible. */
export async function openBackupAt(path: string, { at }: RecoveryPoint = {}): Promise<BackupFile> {
  if (at !== undefined && !(['object', 'bigint', 'number'].includes(typeof at) && Number.isSafeInteger(Number(at))))
    throw invalid(`at is ${describeArgument(at)}; it must be a Date or a revision`)
  // `openBackup` explains why a path cannot be read.
  const found = await stat(path).catch(() => undefined)
  if (found?.isDirectory()) return recover(path, recordedTimes(path), at)
  if (at === undefined) return openBackup(path)
  if (found === undefined) throw invalid(`${path} does not exist`)
  const times = recordedTimes(dirname(path)).filter((ms) => backupName(ms) === basename(path))
  if (times.length > 0) return recover(dirname(path), times, at)
  throw invalid(`a time or revision needs the directory of a continuous backup, or one of its backups, but not ${path}`)
}

/** Searches the backups that are named after `times`, newest first. */
async function recover(directory: string, times: readonly number[], at: RecoveryPoint['at']): Promise<BackupFile> {
  const limit = at === undefined ? Number.POSITIVE_INFINITY : Number(at)
  const positionOf = ({ revision, timeMs }: Coverage): number => (at instanceof Date ? timeMs : revision)
  const problems: string[] = []
  // The directory may contain the backups of several clusters, whose revisions are unrelated.
  const best = new Map<string, BackupFile>()
  const attempts = new Map<string, number>()
  for (const ms of times) {
    try {
      const { path, head, reader } = await openChanges(directory, ms)
      const [known, attempt = 0] = [best.get(head.cluster), attempts.get(head.cluster)]
      if (positionOf(head) > limit || attempt === ATTEMPTS_MAX) continue
      attempts.set(head.cluster, attempt + 1)
      const { changes, reached, next } = replay(reader, (batch) => positionOf(batch) <= limit)
      if (reader.problem !== undefined) problems.push(reader.problem)
      const isCovered = at === undefined ? problems.length === 0 : positionOf(next ?? reader.coverage) >= limit
      if (!isCovered || reached.revision <= (known?.head.revision ?? -1)) continue
      const isExact = next?.merged !== true || positionOf(reader.coverage) >= limit
      const isMuchEarlier = !isExact && next.timeMs - reader.coverage.timeMs > UNRECORDED_MS_MAX
      best.set(head.cluster, { ...(await withChanges(await openBackup(path), changes, reached)), isMuchEarlier })
      await known?.close()
      if (at !== undefined && isExact) attempts.set(head.cluster, ATTEMPTS_MAX)
    } catch (error) {
      if (!(error instanceof DecreeError)) throw error
      problems.push(error.message)
    }
  }
  const [found] = best.values()
  const isAmbiguous = (at === undefined ? attempts : best).size > 1
  if (found !== undefined && !isAmbiguous) return found
  for (const { close } of best.values()) await close()
  const wanted = at === undefined ? 'the latest state' : at instanceof Date ? at.toISOString() : `revision ${at}`
  const why = isAmbiguous
    ? `has ${wanted} of several clusters; specify a time, or a backup file and a point`
    : `does not cover ${wanted}`
  throw invalid([`${directory} ${why}`, ...problems, ...(await describeRanges(directory))].join('\n'))
}

/** Collects the latest change to each key, up to the first batch that is not wanted, which is returned as `next`. */
function replay(reader: ChangeReader, isWanted: (batch: Coverage) => boolean) {
  const changes = new Map<string, KeyChange>()
  let reached = reader.coverage
  for (const batch of reader.batches()) {
    if (!isWanted(batch)) return { changes, reached, next: batch }
    for (const change of batch.changes) {
      change.value &&= unshared(change.value)
      changes.set(change.key, change)
    }
    reached = { revision: batch.revision, timeMs: Math.max(reached.timeMs, batch.timeMs) }
  }
  return { changes, reached, next: undefined }
}

/** Presents a backup and the changes after it as the backup that would have been made at `reached`. */
async function withChanges(
  base: BackupFile,
  changes: ReadonlyMap<string, KeyChange>,
  reached: Coverage,
): Promise<BackupFile> {
  const byKey = (a: PatchEntry, b: PatchEntry): number => compareKeys(a.key, b.key)
  const written = [...changes.values()].filter(({ value }) => value !== undefined).sort(byKey)
  const read = async function* (): AsyncGenerator<readonly PatchEntry[]> {
    let next = 0
    for await (const page of base.read()) {
      const merged: PatchEntry[] = []
      for (const entry of page) {
        for (let change = written[next]; change && byKey(change, entry) < 0; change = written[++next])
          merged.push(change)
        if (!changes.has(entry.key)) merged.push(entry)
      }
      yield* pagesOf(merged)
    }
    yield* pagesOf(written.slice(next))
  }
  let entries = 0
  for await (const page of read()) entries += page.length
  // The hash identifies the state, so that an interrupted restore resumes only with the same one.
  const trailer = { entries, sha256: hash('sha256', `${base.head.cluster} ${reached.revision}`) }
  const recovered = { revision: reached.revision, time: new Date(reached.timeMs) }
  return {
    recovered,
    head: { ...base.head, ...reached, expires: true, tracked: true },
    trailer,
    read,
    close: base.close,
  }
}

function* pagesOf(entries: readonly PatchEntry[]): Generator<readonly PatchEntry[]> {
  for (let from = 0; from < entries.length; from += PAGE_ENTRIES) yield entries.slice(from, from + PAGE_ENTRIES)
}

/** Yields each backup's changes, oldest first, or the reason why the backup is unreadable. */
export async function* allChanges(directory: string) {
  for (const ms of recordedTimes(directory).toReversed()) yield await openChanges(directory, ms).catch(DecreeError.from)
}

async function describeRanges(directory: string): Promise<readonly string[]> {
  const ranges: { readonly from: BackupHead; to: Coverage }[] = []
  for await (const found of allChanges(directory)) {
    if (found instanceof DecreeError) continue
    const [from, to, last] = [found.head, found.reader.skipToEnd().coverage, ranges.at(-1)]
    const isJoined =
      last?.from.cluster === from.cluster && from.revision <= last.to.revision && from.timeMs <= last.to.timeMs
    if (!isJoined) ranges.push({ from, to })
    else if (to.timeMs > last.to.timeMs) last.to = to
  }
  const textOf = ({ timeMs, revision }: Coverage) => `${new Date(timeMs).toISOString()} (revision ${revision})`
  if (ranges.length === 0) return ['available: nothing; specify the directory that `backup --every` writes to']
  return ranges.map(({ from, to }) => `available: ${textOf(from)} to ${textOf(to)}`)
}

/** Measures how far a continuous backup is behind. Returns undefined if the backups are not continuous. */
export async function changeLagOf({ directory, latestMs, isContinuous }: Series): Promise<Series['changes']> {
  const recent = recordedTimes(directory)
    .filter((ms) => latestMs !== null && ms <= latestMs)
    .slice(0, 2)
  const ms = recent.find((each) => changeFiles(directory, each).length > 0) ?? (isContinuous ? recent[0] : undefined)
  if (ms === undefined) return undefined
  const found = await openChanges(directory, ms).catch(DecreeError.from)
  if (found instanceof DecreeError) return { lagMs: Date.now() - ms, problem: found.message }
  const { coverage, problem } = found.reader.skipToEnd()
  return { lagMs: Math.max(0, Date.now() - coverage.timeMs), problem }
}
