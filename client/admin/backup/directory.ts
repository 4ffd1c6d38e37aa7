import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { invalid } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import { systemReason } from '../words.ts'
import { type ChangeFile, type Coverage, compareCoverage, type Origin, readOrigin } from './change-file.ts'
import { openBackup, readBackupHead } from './reader.ts'
import { parseName } from './series.ts'

// The files' headers determine their order and what they can restore. The time in a name comes from the clock of the
// backup machine, which may have been wrong. See "Backup directories" in docs/internals/formats.md.

interface Named {
  readonly path: string
  /** The time in the file's name. */
  readonly namedMs: number
  /** The number of a change file, or 0 for a full backup. */
  readonly number: number
}

type Readable = Named & ChangeFile

/** A full backup, and the change files that lead from it to the next one. */
export interface Chain extends Readable {
  readonly changes: readonly Readable[]
  /** The state in the cluster's next backup. */
  readonly next: Coverage | undefined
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
  const unusable: Directory['unusable'][number][] = []
  for (const file of files) {
    try {
      const origin = await (file.number > 0 ? readOrigin(file.path) : readBackup(file, shouldVerify(file.path)))
      if (origin !== undefined) readable.push({ ...file, origin })
    } catch (error) {
      if (!(error instanceof DecreeError)) throw error
      unusable.push({ ...file, problem: error.message })
    }
  }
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
  const files = names.flatMap((name) => {
    const parsed = parseName(name)
    return parsed === undefined ? [] : { ...parsed, path: join(directory, name) }
  })
  return files.sort((a, b) => a.namedMs - b.namedMs || a.number - b.number)
}

async function readBackup({ path, namedMs }: Named, shouldVerify: boolean): Promise<Origin> {
  if (shouldVerify) await (await openBackup(path)).close()
  const { cluster, revision, timeMs } = await readBackupHead(path)
  // A cluster without decrees has no time yet. Its backup must not stand for the time before it existed.
  return { cluster, revision, timeMs: timeMs || namedMs }
}

/** Links the sorted files of one cluster. */
function chainsOf(files: readonly Readable[]): readonly Chain[] {
  const [backups, changes] = [files.filter(({ number }) => number === 0), files.filter(({ number }) => number > 0)]
  const revisionByName = new Map(backups.map(({ namedMs, origin }) => [namedMs, origin.revision]))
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
    return { ...backup, next, changes: linked }
  })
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
