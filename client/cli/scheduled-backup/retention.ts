import { rm, stat } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { SerialQueue } from '../../../proto/util/serial-queue.ts'
import type { Backup } from '../../admin/backup/backup.ts'
import { type Chain, type Directory, listFiles, readDirectory } from '../../admin/backup/directory.ts'
import { findEnd } from '../../admin/backup/periods.ts'
import { openBackup } from '../../admin/backup/reader.ts'
import { countKeysAndClose } from '../../admin/backup/recovery.ts'
import { backupName, isInFuture, OPEN, outdatedBackups } from '../../admin/backup/series.ts'
import { undefinedIfMissing } from '../../admin/backup/whole-file.ts'
import { countText, entriesText } from '../../admin/words.ts'
import { DecreeError } from '../../errors.ts'

/** `keys` excludes the hidden entries, whose number changes with every index that is added or removed. */
type Summary = Pick<Backup, 'cluster'> & { readonly keys: number; readonly history?: Chain['history'] | undefined }

/**
 * Checks for signs of data loss between two backups. Returns a phrase that describes the later backup, such as "is from
 * a different cluster", or undefined if the later backup can safely supersede the earlier one.
 */
function describeLoss(earlier: Summary, later: Summary): string | undefined {
  if (later.cluster !== earlier.cluster) return 'is from a different cluster'
  if (later.history !== earlier.history) return 'is from after a rollback of the cluster'
  return 2 * later.keys < earlier.keys ? 'has fewer than half as many entries' : undefined
}

/** Lists the backups that `--keep` applies to, newest state first. */
function countedBackups({ chains }: Directory): readonly number[] {
  return chains
    .map(({ namedMs }) => namedMs)
    .filter((ms) => !isInFuture(ms, Date.now()))
    .reverse()
}

/** Lists the backups whose files the latest state and a resumed recording need, whatever their names. */
async function neededBackups(directory: Directory): Promise<readonly number[]> {
  const newest = directory.chains.at(-1)
  const end = await findEnd(directory)
  // After an idle period, the newest backup is also linked to its predecessor's last file, which adds nothing.
  const own = newest && { ...newest, changes: newest.changes.filter(({ namedMs }) => namedMs === newest.namedMs) }
  const ownEnd = own?.changes.length ? await findEnd({ ...directory, chains: [own] }) : undefined
  const chains = ownEnd && end && ownEnd.coverage.revision >= end.coverage.revision ? [own] : [newest, end?.chain]
  return chains.flatMap((chain) => (chain ? [chain, ...chain.changes] : [])).map(({ namedMs }) => namedMs)
}

/** Returns the total size of the files. */
export async function bytesOf(files: Directory['files']): Promise<number> {
  let bytes = 0
  for (const { path, isOpen } of files)
    bytes += (await stat(isOpen ? path + OPEN : path).catch(undefinedIfMissing))?.size ?? 0
  return bytes
}

/** Returns a warning if the directory contains backups or change files that are older than `maxAgeMs`. */
export async function describeOverdueFiles(directory: string, maxAgeMs: number): Promise<string | undefined> {
  const overdue = (await listFiles(directory)).filter(({ namedMs }) => Date.now() - namedMs > maxAgeMs)
  const [oldest] = overdue
  if (oldest === undefined) return undefined
  return (
    `keeping ${countText(overdue.length, 'file')} older than --max-age, starting with ${basename(oldest.path)}; a backup ` +
    "is kept if --keep covers it, if it is not copied yet or unreadable, if data may have been lost, or if it is younger by the cluster's clock"
  )
}

/** Whether the archive command still has to copy a file. */
export type IsPending = (path: string) => boolean

function pendingBackups({ chains }: Directory, isPending: IsPending): readonly number[] {
  const hasPendingFile = (chain: Chain) =>
    // A later backup's open file is linked to all backups of an idle cluster, and may stay open for days.
    [chain, ...chain.changes].some(
      ({ isOpen, namedMs, path }) => (!isOpen || namedMs === chain.namedMs) && isPending(path),
    )
  return chains.filter(hasPendingFile).map(({ namedMs }) => namedMs)
}

/** Lists the backups in `old`, and the changes that only they need. */
function filesOfBackups({ chains, files }: Directory, old: ReadonlySet<number>): Directory['files'] {
  // A failed backup leaves a change file with its name, which is needed for as long as the backup before it.
  const named = new Set(files.filter(({ number }) => number === 0).map(({ namedMs }) => namedMs))
  const orphansOf = (isOld: boolean) =>
    chains
      .filter(({ namedMs }) => old.has(namedMs) === isOld)
      .flatMap(({ changes }) => changes.filter(({ namedMs }) => !named.has(namedMs)))
  const needed = new Set(orphansOf(false))
  return [
    ...files.filter(({ namedMs }) => old.has(namedMs)),
    ...new Set(orphansOf(true).filter((file) => !needed.has(file))),
  ]
}

async function remove(directory: Directory, old: ReadonlySet<number>): Promise<void> {
  // An open file may have been finished since the directory was read.
  for (const { path, isOpen } of filesOfBackups(directory, old).toReversed())
    for (const form of isOpen ? [path + OPEN, path] : [path]) await rm(form, { force: true })
}

/**
 * Deletes outdated backups, except the last one before a suspected data loss. Backups are identified by the times in
 * their names.
 */
export class Retention {
  /** `prune` deletes files in this queue. Finish change files in it too, or a deleted one could reappear. */
  readonly fileChanges = new SerialQueue()
  readonly #directory: string
  readonly #keep: number
  readonly #tierMsMax: number | undefined
  /**
   * Backup summaries by timestamp. They are cached because counting a backup's entries requires reading the whole file.
   */
  readonly #summaries = new Map<number, Summary>()

  /** See `outdatedBackups` for `keep` and `tierMsMax`. */
  constructor(directory: string, keep: number, tierMsMax?: number) {
    this.#directory = directory
    this.#keep = keep
    this.#tierMsMax = tierMsMax
  }

  /** Records a new backup. Returns a warning if the cluster seems to have lost data since the previous backup. */
  async add(ms: number, made: Summary): Promise<string | undefined> {
    this.#summaries.set(ms, made)
    const directory = await readDirectory(this.#directory)
    const previousMs = countedBackups(directory).find((each) => each !== ms)
    if (previousMs === undefined) return undefined
    const previous = await this.#summaryOf(directory, previousMs)
    const loss = previous && describeLoss(previous, (await this.#summaryOf(directory, ms)) ?? made)
    if (previous === undefined || loss === undefined) return undefined
    const name = `${backupName(previousMs)} (${entriesText(previous.keys)})`
    return `data may have been lost: compared with ${name}, the new backup ${loss}; the earlier backup is kept`
  }

  /**
   * Deletes the outdated backups with their changes, and returns their number. `madeMs` names a backup just taken. A
   * backup is kept while `isPending` returns true for one of its files. `clusterMs` is the cluster's current time. The
   * default is the time of the newest backup's state, which stands still while the cluster is idle.
   */
  async prune(madeMs?: number, isPending: IsPending = () => false, clusterMs?: number): Promise<number> {
    const directory = await readDirectory(this.#directory)
    const times = countedBackups(directory)
    const recent = new Set([
      ...times.slice(0, this.#keep),
      ...(madeMs === undefined ? await neededBackups(directory) : []),
      ...pendingBackups(directory, isPending),
    ])
    const byAge = outdatedBackups(
      times.toSorted((a, b) => b - a),
      this.#keep,
      madeMs ?? Date.now(),
      clusterMs ?? directory.chains.at(-1)?.origin.timeMs,
      this.#tierMsMax,
    )
    const old = new Set(
      await this.#safeToDelete(
        directory,
        byAge.filter((ms) => !recent.has(ms)),
      ),
    )
    if (old.size > 0) await this.fileChanges.run(() => remove(directory, old))
    return old.size
  }

  /**
   * Deletes the oldest backups that together free `bytes`, or none if that is impossible. Keeps the `keepMin` most recent
   * ones, those that are pending or that the latest state needs, and those around a suspected data loss. Returns the
   * paths of the deleted backups, and the directory before the deletion.
   */
  async makeRoom(bytes: number, keepMin: number, isPending: IsPending) {
    const directory = await readDirectory(this.#directory)
    const kept = new Set([...(await neededBackups(directory)), ...pendingBackups(directory, isPending)])
    const candidates = countedBackups(directory)
      .slice(keepMin)
      .filter((ms) => !kept.has(ms))
    const old = new Set<number>()
    // Count the sizes instead of measuring again, because some file systems take a while to report the freed space.
    for (const ms of candidates.toReversed()) {
      if ((await this.#safeToDelete(directory, [...old, ms])).length <= old.size) continue
      old.add(ms)
      if ((await bytesOf(filesOfBackups(directory, old))) < bytes) continue
      await remove(directory, old)
      return { deleted: [...old].map((each) => join(this.#directory, backupName(each))), directory }
    }
    return { deleted: [], directory }
  }

  /**
   * Returns the backups in `outdated` that are safe to delete, newest first.
   *
   * We keep the last backup before a suspected data loss, because it contains the lost data. We also keep the next
   * backup as evidence of the loss. Suppose that successive backups have 1,000, 10 and 900 entries. Without the second
   * backup, a later check would see no sharp drop and would delete the first.
   */
  async #safeToDelete(directory: Directory, outdated: readonly number[]): Promise<readonly number[]> {
    const times = countedBackups(directory)
    const due = new Set(outdated)
    const remaining: number[] = []
    const found: number[] = []
    for (const [index, ms] of times.entries()) {
      const mayGo =
        due.has(ms) &&
        (await this.#isSuperseded(directory, ms, remaining)) &&
        !(await this.#followsLoss(directory, ms, times[index + 1]))
      if (mayGo) found.push(ms)
      else remaining.push(ms)
    }
    const known = new Set(remaining)
    for (const ms of this.#summaries.keys()) if (!known.has(ms)) this.#summaries.delete(ms)
    return found
  }

  async #followsLoss(directory: Directory, ms: number, earlierMs: number | undefined): Promise<boolean> {
    const later = await this.#summaryOf(directory, ms)
    const earlier = earlierMs === undefined ? undefined : await this.#summaryOf(directory, earlierMs)
    return earlier !== undefined && later !== undefined && describeLoss(earlier, later) !== undefined
  }

  async #isSuperseded(directory: Directory, ms: number, laterTimes: readonly number[]): Promise<boolean> {
    const earlier = await this.#summaryOf(directory, ms)
    if (earlier === undefined) return false
    for (const laterMs of laterTimes.toReversed()) {
      const later = await this.#summaryOf(directory, laterMs)
      if (later !== undefined) return describeLoss(earlier, later) === undefined
    }
    return false
  }

  /**
   * Returns a backup's cluster ID and entry count, or undefined if the file cannot be read. We keep an unreadable
   * backup, because the error may be transient. However, an unreadable backup never supersedes an older one.
   */
  async #summaryOf({ chains }: Directory, ms: number): Promise<Summary | undefined> {
    const counted = await this.#count(ms)
    return counted && { ...counted, history: chains.find(({ namedMs }) => namedMs === ms)?.history }
  }

  async #count(ms: number): Promise<Summary | undefined> {
    if (this.#summaries.has(ms)) return this.#summaries.get(ms)
    try {
      const backup = await openBackup(join(this.#directory, backupName(ms)))
      this.#summaries.set(ms, { cluster: backup.head.cluster, keys: await countKeysAndClose(backup) })
    } catch (error) {
      if (!(error instanceof DecreeError)) throw error
    }
    return this.#summaries.get(ms)
  }
}
