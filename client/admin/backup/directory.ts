import { readdir } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { invalid } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import { systemReason } from '../words.ts'
import { type ChangeFile, type Coverage, compareCoverage, type Neighbours, readTitle } from './change-file.ts'
import type { BackupHead } from './format.ts'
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

type Readable = Named & ChangeFile & Neighbours

/** A directory can have a file for every minute of several days, and may be on a network share. */
const CONCURRENT_READS = 16

/** A full backup, and the change files that lead from it to the next one. */
export interface Chain extends Named, ChangeFile, Pick<BackupHead, 'restoredFrom'> {
  readonly changes: readonly Readable[]
  /** The state in the cluster's next backup. */
  readonly next: Coverage | undefined
  /** The backup's last change file, if it is absent or still open. Retention never deletes such a file alone. */
  readonly unfinished: string | undefined
}

/** The contents of a directory that `backup --every` writes to. */
export interface Directory {
  readonly path: string
  readonly files: readonly Named[]
  /** Grouped by cluster, oldest first. */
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
  readable.sort((a, b) => a.origin.timeMs - b.origin.timeMs)
  const newestFirst = new Set(readable.map(({ origin }) => origin.cluster).reverse())
  const chains = [...newestFirst].reverse().flatMap((cluster) => {
    const own = readable.filter(({ origin }) => origin.cluster === cluster)
    const found = chainsOf(own.sort((a, b) => compareCoverage(a.origin, b.origin)))
    for (const file of found.length === 0 ? own : [])
      unusable.push({ ...file, problem: `${file.path} is from another cluster, or its backup is missing` })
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

async function readBackup(
  { path, namedMs }: Named,
  shouldVerify: boolean,
): Promise<Pick<Chain, 'origin' | 'restoredFrom'>> {
  if (shouldVerify) await (await openValidBackup(path)).close()
  const { cluster, revision, timeMs, restoredFrom } = await readBackupHead(path)
  // A cluster without decrees has no time yet. Its backup must not stand for the time before it existed.
  return { origin: { cluster, revision, timeMs: timeMs || namedMs }, restoredFrom }
}

/** Links the sorted files of one cluster. */
function chainsOf(files: readonly Readable[]): readonly Chain[] {
  const [backups, changes] = [files.filter(({ number }) => number === 0), files.filter(({ number }) => number > 0)]
  const revisionByName = new Map(backups.map(({ namedMs, origin }) => [namedMs, origin.revision]))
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
      return isAcrossRollback(file, backup, backups) ? [] : { ...file, isOptional: itsRevision > revision }
    })
    return { ...backup, next, changes: linked, unfinished: unfinished.get(backup.namedMs) }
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
 * Whether a change file only seems to follow `backup`. If all nodes are started from older copies of their data, the
 * cluster keeps its ID and reuses revisions for other transactions.
 */
function isAcrossRollback(file: Readable, backup: Readable, backups: readonly Readable[]): boolean {
  // A file that begins at the backup's last transaction does not cover that millisecond yet.
  if (file.namedMs < backup.namedMs) return file.origin.timeMs < backup.origin.timeMs - 1
  return backups.some(
    ({ namedMs, origin }) =>
      namedMs > backup.namedMs && namedMs <= file.namedMs && origin.revision < backup.origin.revision,
  )
}
