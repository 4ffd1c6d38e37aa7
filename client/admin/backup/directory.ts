import { readdir } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { invalid } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import { systemReason } from '../words.ts'
import { type ChangeFile, type Coverage, compareCoverage, type Neighbours, readTitle } from './change-file.ts'
import type { BackupHead } from './format.ts'
import { epochOf, type History, type Span, spansOf, splitHistories } from './histories.ts'
import { openValidBackup, readBackupHead } from './reader.ts'
import { OPEN, parseName } from './series.ts'

// The files' headers determine their order and what they can restore. The time in a name comes from the clock of the
// backup machine, which may have been wrong. See "Backup directories" in docs/internals/formats.md.

interface Named {
  readonly path: string
  /** The time in the file's name. */
  readonly namedMs: number
  /** The number of a change file, or 0 for a full backup. */
  readonly number: number
  /** Whether a change file is not finished yet. Its name then consists of `path` and `OPEN`. */
  readonly isOpen: boolean
}

type Readable = Named &
  ChangeFile &
  Neighbours &
  Pick<BackupHead, 'restoredFrom' | 'timeAheadMs'> & { readonly spans: readonly Span[] }

/** A directory can have a file for every minute of several days, and may be on a network share. */
const CONCURRENT_READS = 16

/** A full backup, and the change files that lead from it to the next one. */
export interface Chain extends Named, ChangeFile, Pick<BackupHead, 'restoredFrom' | 'timeAheadMs'> {
  /** Shared by the chains whose files can be combined. A cluster has several histories only after a rollback. */
  readonly history: Pick<History<Readable>, 'spans'>
  readonly changes: readonly Readable[]
  /** The state in the history's next backup. */
  readonly next: Coverage | undefined
  /** For each revision of the history that has a backup, the time of the latest one. */
  readonly backedUpMs: ReadonlyMap<number, number>
  /** The backup's last change file, if it is absent or still open. Retention never deletes such a file alone. */
  readonly unfinished: string | undefined
}

/** The contents of a directory that `backup --every` writes to. */
export interface Directory {
  readonly path: string
  readonly files: readonly Named[]
  /** Grouped by history, oldest first. */
  readonly chains: readonly Chain[]
  readonly unusable: readonly (Named & { readonly problem: string })[]
}

/**
 * Reads the headers of a directory's files, and the whole of each backup for which `shouldVerify` returns true. Throws
 * a `DecreeError` if the directory cannot be listed.
 */
export async function readDirectory(path: string, shouldVerify = (_backup: string) => false): Promise<Directory> {
  const files = await listFiles(path)
  const readable: Readable[] = []
  const headless: Named[] = []
  const unusable: Directory['unusable'][number][] = []
  const read = (file: Named) => (file.number > 0 ? readTitle(file.path) : readBackup(file, shouldVerify(file.path)))
  for (let from = 0; from < files.length; from += CONCURRENT_READS) {
    const group = files.slice(from, from + CONCURRENT_READS)
    const titles = await Promise.allSettled(group.map(read))
    for (const [index, file] of group.entries()) {
      const title = titles[index]
      if (title?.status === 'rejected' && !(title.reason instanceof DecreeError)) throw title.reason
      if (title?.status === 'rejected') unusable.push({ ...file, problem: title.reason.message })
      else if (title?.value !== undefined) readable.push({ ...file, ...title.value })
      else if (!file.isOpen) headless.push(file)
    }
  }
  // A crash of version 0.4.0 could leave such a file too, but no finished file would name it.
  for (const file of headless)
    if (readable.some(({ next }) => next === basename(file.path)))
      unusable.push({ ...file, problem: `${file.path} cannot be used: it is truncated` })
  const chains = historiesOf(readable).flatMap((history) => {
    const found = chainsOf(history)
    if (found.length === 0) {
      for (const file of history.files)
        unusable.push({ ...file, problem: `${file.path} is from another cluster or history, or its backup is missing` })
    }
    return found
  })
  return { path, files, chains, unusable }
}

/** Lists the backups and change files by name. Throws a `DecreeError` if the directory cannot be listed. */
export async function listFiles(directory: string): Promise<readonly Named[]> {
  const names = await readdir(directory).catch((error: unknown) => {
    throw invalid(`${directory} cannot be read: ${systemReason(error)}`)
  })
  const all = new Set(names)
  const files = names.flatMap((name) => {
    const parsed = parseName(name)
    // A file can exist in both forms while it is being finished.
    if (parsed === undefined || all.has(name + OPEN)) return []
    const isOpen = name.endsWith(OPEN)
    return { ...parsed, isOpen, path: join(directory, isOpen ? name.slice(0, -OPEN.length) : name) }
  })
  return files.sort((a, b) => a.namedMs - b.namedMs || a.number - b.number)
}

/** Reads a backup's header, and with `shouldVerify` the whole backup. */
export async function readBackup(
  { path, namedMs }: Pick<Named, 'path' | 'namedMs'>,
  shouldVerify = false,
): Promise<Omit<Readable, keyof Named>> {
  if (shouldVerify) await (await openValidBackup(path)).close()
  const { cluster, revision, timeMs, timeAheadMs, restoredFrom, epochs } = await readBackupHead(path)
  // Change files use the cluster's time. A cluster without decrees has none yet, and its backup must not stand for the
  // time before it existed.
  const origin = { cluster, revision, timeMs: timeMs === 0 ? namedMs : timeMs + (timeAheadMs ?? 0) }
  const spans = spansOf(epochs?.epochs ?? [], 0, revision)
  return { origin: { ...origin, epoch: spans.at(-1)?.id }, timeAheadMs, restoredFrom, spans }
}

/** Divides the files, which are sorted by name, into histories. The one that was in use last comes last. */
function historiesOf(files: readonly Readable[]): readonly History<Readable>[] {
  const aheadMs = new Map(files.flatMap(({ namedMs, timeAheadMs }) => (timeAheadMs ? [[namedMs, timeAheadMs]] : [])))
  const lastMs = (history: History<Readable>) =>
    history.files.reduce((ms, { namedMs, origin }) => Math.max(ms, origin.timeMs - (aheadMs.get(namedMs) ?? 0)), 0)
  return [...new Set(files.map(({ origin }) => origin.cluster))]
    .flatMap((cluster) => splitHistories(files.filter(({ origin }) => origin.cluster === cluster)))
    .sort((a, b) => lastMs(a) - lastMs(b))
}

/** Links the files of one history. */
function chainsOf(history: History<Readable>): readonly Chain[] {
  const files = history.files.toSorted((a, b) => compareCoverage(a.origin, b.origin))
  const backups = files.filter(({ number }) => number === 0)
  const changes = files.filter(({ number }) => number > 0)
  const revisionByName = new Map(backups.map(({ namedMs, origin }) => [namedMs, origin.revision]))
  const backedUpMs = new Map(backups.map(({ origin }) => [origin.revision, origin.timeMs]))
  const unfinished = unfinishedFiles(changes)
  return backups.map((backup) => {
    const { revision } = backup.origin
    const next = backups.find(({ origin }) => origin.revision > revision)?.origin
    const end = next?.revision ?? Number.POSITIVE_INFINITY
    // The writer starts a change file just before each backup. If the backup was renamed, that file has no namesake.
    const before = changes.findLast(({ origin }) => origin.revision <= revision)
    const isInRange = (file: Readable) =>
      file.origin.revision < revision
        ? file === before && !revisionByName.has(file.namedMs)
        : file.origin.revision < end
    const own = changes.filter((file) => file.namedMs === backup.namedMs || isInRange(file))
    const linked = own.flatMap((file) => {
      const itsRevision = revisionByName.get(file.namedMs) ?? revision
      if (itsRevision === revision) return file
      return isAcrossRollback(file, backup, backups) ? [] : { ...file, isOptional: true }
    })
    return { ...backup, history, next, backedUpMs, changes: linked, unfinished: unfinished.get(backup.namedMs) }
  })
}

/** Finds each backup's `Chain.unfinished`, by the time in its name. */
function unfinishedFiles(changes: readonly Readable[]): ReadonlyMap<number, string | undefined> {
  const last = new Map<number, { readonly number: number; readonly path: string | undefined }>()
  const note = (file: Pick<Named, 'namedMs' | 'number'> | undefined, path: string | undefined) => {
    if (file && file.number > (last.get(file.namedMs)?.number ?? 0)) last.set(file.namedMs, { ...file, path })
  }
  for (const file of changes) note(file, file.isOpen ? file.path : undefined)
  for (const { path, previous = '', next = '' } of changes)
    for (const name of [previous, next]) note(parseName(name), join(dirname(path), name))
  return new Map([...last].map(([namedMs, { path }]) => [namedMs, path]))
}

/**
 * Whether a change file only seems to follow `backup`, because all nodes were started from older copies of their data.
 * The names and times are the only evidence if either begins before the first epoch.
 */
function isAcrossRollback(file: Readable, backup: Readable, backups: readonly Readable[]): boolean {
  if ([file, backup].every(({ spans, origin }) => epochOf(spans, origin.revision))) return false
  // A file that begins at the backup's last transaction does not cover that millisecond yet.
  if (file.namedMs < backup.namedMs) return file.origin.timeMs < backup.origin.timeMs - 1
  return backups.some(
    ({ namedMs, origin }) =>
      namedMs > backup.namedMs && namedMs <= file.namedMs && origin.revision < backup.origin.revision,
  )
}
