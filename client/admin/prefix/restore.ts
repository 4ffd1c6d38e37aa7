import { quoted } from '../../../lang/tools/visible.ts'
import { ARCHIVES_PREFIX } from '../../../proto/wire/modules.ts'
import { invalid } from '../../arguments.ts'
import type { PartialChange } from '../../errors.ts'
import { programOf, type Request, stateOf } from '../../program/requests.ts'
import { liveEntriesOf } from '../backup/entries.ts'
import type { BackupFile } from '../backup/reader.ts'
import { openBackupAt, type RecoveryPoint } from '../backup/recovery.ts'
import { type ArchiveRecord, ignoreDenial, namesOf, overlapsPrefix, readArchives } from '../modules/archives.ts'
import { type ReportOnExit, readRevision, trackChange } from '../partial-change.ts'
import { entriesText } from '../words.ts'
import { type ComparedKey, comparePrefix, createClusterClock, type Difference } from './differences.ts'
import type { BulkRunner } from './programs.ts'
import { PrefixWriter } from './writer.ts'
import { createWriteBatcher, type Write, writeOwned } from './writes.ts'

/** Counts of the differences between the cluster and a backup, for the entries under one prefix. */
export interface PrefixDifferences {
  /** The number of backup entries under the prefix. Zero usually means that the prefix or the file is wrong. */
  readonly saved: number
  /** The number of backup entries that are missing from the cluster and can be restored. */
  readonly missing: number
  /** The number of entries whose value, expiry time or owner differs from the backup. */
  readonly different: number
  /** The number of entries that exist in the cluster but not in the backup. */
  readonly added: number
  /**
   * The number of missing entries that cannot be restored because of a problem with their owner key. For example, the
   * owner may no longer exist, or the access token may not cover it.
   */
  readonly owned: number
}

/** The result of restoring a prefix. */
export interface PrefixRestore extends PrefixDifferences {
  /**
   * The number of entries that the restore wrote or deleted. The restore skips any entry that another client changes
   * concurrently.
   */
  readonly written: number
  /**
   * The number of entries that an `exact` restore could not delete or replace. An entry is not deleted if it owns other
   * keys. It is not replaced if the backup assigns it an owner that does not exist.
   */
  readonly kept: number
  /**
   * The number of entries that other clients wrote during an `exact` restore. Unless it is 0, the prefix may be in a
   * state that never existed.
   */
  readonly concurrent: number
  /** How many of the `owned` entries have expired with their owners since the backup. */
  readonly expired: number
  /**
   * The entries that an index did not allow, for example because another key now has their unique value. Absent if
   * there are none.
   */
  readonly rejected?: readonly { readonly key: string; readonly problem: string }[]
}

/** Options for restoring a prefix. By default, only the entries that are missing from the cluster are restored. */
export interface PrefixMode {
  /** If true, performs a dry run that counts the differences and writes nothing. */
  readonly check?: boolean | undefined
  /** If true, makes the prefix match the backup: changed entries are overwritten, and extra entries are deleted. */
  readonly exact?: boolean | undefined
  /**
   * Called before an `exact` restore replaces or deletes entries, if the backup looks wrong. Return true to proceed. A
   * backup looks wrong if it comes from another cluster or contains no entries under the prefix. Any restore also
   * calls it if the backup is older than a change of the prefix's archive. By default, the call then fails.
   */
  readonly confirm?: ((warning: string) => boolean | Promise<boolean>) | undefined
}

/** The result of restoring a prefix, with the backup's timestamp. */
export interface PrefixRestored extends PrefixRestore {
  /** The time of the backup's snapshot. */
  readonly time: Date
  /** The revision of the restored state, if it came from a directory of backups. */
  readonly revision?: number
  /** The revision before an `exact` restore, if it wrote anything. */
  readonly revisionBefore?: number
}

/**
 * Restores a prefix from the backup file at `path`. The `use` callback supplies the connection to the cluster.
 *
 * Throws a DecreeError if the restore fails. If `options.confirm` throws, its error propagates unchanged.
 */
export async function restorePrefixFrom(
  path: string,
  prefix: string,
  options: PrefixMode & RecoveryPoint & { readonly onProgress?: ((compared: number) => void) | undefined },
  use: (act: (programs: BulkRunner) => Promise<PrefixRestore>) => Promise<PrefixRestore>,
  reportOnExit?: ReportOnExit,
): Promise<PrefixRestored> {
  if (prefix === '' && options.exact) {
    const why = 'cannot overwrite an entire live cluster; specify a prefix, or restore into a new cluster'
    throw invalid(why)
  }
  const backup = await openBackupAt(path, { ...options, prefix })
  let revisionBefore: number | undefined
  const run = (record: (change: PartialChange) => void) =>
    use(async (programs) => {
      if (options.check) return restorePrefix(programs, backup, prefix, options, options.onProgress)
      if (options.exact) await protectArchives(programs, backup, prefix)
      const warnings = [
        options.exact && (await describeSuspiciousBackup(programs, backup, prefix)),
        await describeNewerArchives(programs, backup, prefix),
      ]
      // One answer accepts everything, so the question must contain all warnings.
      const warning = warnings.filter(Boolean).join(' ')
      if (warning !== '' && !(await options.confirm?.(warning))) throw invalid(warning)
      revisionBefore = await readRevision(programs.request)
      const onWritten = (changed: number) => record({ changed, revisionBefore })
      onWritten(0)
      return restorePrefix(programs, backup, prefix, options, options.onProgress, onWritten)
    })
  const found = await trackChange('restored', run, reportOnExit).finally(backup.close)
  const undo = options.exact && found.written > 0 && revisionBefore !== undefined && { revisionBefore }
  return { ...found, time: new Date(backup.head.timeMs), ...backup.recovered, ...undo }
}

/** An earlier record of an archive could agree with a restored PostgreSQL, and hide the loss of the later batches. */
async function protectArchives(programs: BulkRunner, backup: BackupFile, prefix: string): Promise<void> {
  const covered = ARCHIVES_PREFIX.startsWith(prefix) ? ARCHIVES_PREFIX : prefix
  if (!covered.startsWith(ARCHIVES_PREFIX)) return
  const { different, added } = await restorePrefix(programs, backup, covered, { check: true })
  if (different + added > 0)
    throw invalid(
      `the keys under ${ARCHIVES_PREFIX} show which records have been archived, so --exact cannot change them`,
    )
}

/** Such a backup brings back erased or unmigrated records, which the mirror would archive again. */
async function describeNewerArchives(
  { request }: BulkRunner,
  { head }: BackupFile,
  prefix: string,
): Promise<string | undefined> {
  const { archives = [] } = (await readArchives(request).catch(ignoreDenial)) ?? {}
  const savedMs = head.timeMs + (head.timeAheadMs ?? 0)
  const isAffected = (archive: ArchiveRecord) =>
    [archive, ...(archive.earlier ?? [])].some((layout) => overlapsPrefix(layout, prefix))
  const newer = archives.filter((each) => isAffected(each) && (each.amendedMs ?? 0) > savedMs)
  if (newer.length === 0) return undefined
  return `The archive of ${namesOf(newer)} has erasures or changes in SQL that are newer than the backup. Pause archiving until you have repeated them in Decree, or undone them.`
}

/** An exact restore from the wrong backup would destroy data. Returns a warning if the backup looks wrong and entries are at risk. */
async function describeSuspiciousBackup(
  programs: BulkRunner,
  backup: BackupFile,
  prefix: string,
): Promise<string | undefined> {
  const entries = liveEntriesOf(backup, prefix)
  const isEmpty = (await entries.next()).done === true
  await entries.return()
  const isForeign = programs.cluster !== undefined && programs.cluster !== backup.head.cluster
  if (!isEmpty && !isForeign) return undefined
  const { different, added } = await restorePrefix(programs, backup, prefix, { check: true })
  if (different + added === 0) return undefined
  const warnings = [
    ...(isForeign ? ['is from a different cluster'] : []),
    ...(isEmpty ? ['contains no entries with this prefix'] : []),
  ]
  const effect = `This deletes ${entriesText(added)} of ${quoted(prefix)}${different > 0 ? ` and replaces ${entriesText(different)}` : ''}`
  return `${effect}, but the backup ${warnings.join(' and ')}.`
}

/** `onProgress` is called each time this many entries have been compared. */
const ENTRIES_PER_PROGRESS_REPORT = 1_000

/**
 * Restores the backup's unexpired entries under `prefix` while the cluster remains in use. Deleting a key also deletes
 * the keys that it owns, so even an `exact` restore never deletes a key that still owns others.
 *
 * Safe to interrupt and repeat. `onProgress` receives the number of keys compared so far. Throws a DecreeError on
 * failure.
 */
export async function restorePrefix(
  programs: BulkRunner,
  backup: Pick<BackupFile, 'read'>,
  prefix: string,
  { check = false, exact = false }: PrefixMode = {},
  onProgress: (compared: number) => void = () => {},
  onWritten: (written: number) => void = () => {},
): Promise<PrefixRestore> {
  const mustMatch = exact && !check
  const began = mustMatch ? await readRevisionOfWrites(programs.request) : undefined
  const writer = new PrefixWriter(programs, { check, willExchange: mustMatch, onWritten })
  let compared = 0
  const compare = async function* () {
    for await (const key of comparePrefix(programs, backup, prefix)) {
      compared += 1
      if (compared % ENTRIES_PER_PROGRESS_REPORT === 0) onProgress(compared)
      yield key
    }
  }
  const counts = { saved: 0, missing: 0, different: 0, added: 0 }
  const run = { check, mustMatch, writer, counts }

  const { hasOwned, expired, concurrent } = await restoreUnowned(run, compare(), began)
  const awaitingOwner = hasOwned ? await restoreOwned(run, compare(), prefix, expired) : []
  await retryFailedWrites(run, awaitingOwner)
  const changed = mustMatch ? await findChangedKeys(programs, compare(), writer.failedKeys) : []

  const { written, ownerless, undeleted, rejected } = writer
  const missingOwners = ownerless.filter(({ isMissing }) => isMissing).map(({ owner }) => owner)
  return {
    ...counts,
    missing: counts.missing - missingOwners.length,
    owned: missingOwners.length,
    written,
    kept: ownerless.length - missingOwners.length + undeleted.length,
    concurrent: new Set([...concurrent, ...changed]).size,
    expired: await countExpired(programs, backup, missingOwners),
    ...(rejected.length > 0 && { rejected: rejected.map(([{ key }, problem]) => ({ key, problem })) }),
  }
}

/** What the phases of one restore share. */
interface Run {
  readonly check: boolean
  /** Whether the restore also replaces and deletes entries. Never true together with `check`. */
  readonly mustMatch: boolean
  readonly writer: PrefixWriter
  readonly counts: Record<Difference | 'saved', number>
}

/**
 * Uses a program that may write, because in a database the revision of a read can lag behind finished writes. The program
 * names no key, because the access token would have to cover that key.
 */
async function readRevisionOfWrites(request: Request): Promise<bigint> {
  return stateOf(await request(programOf('for key in [] { delete key; }', {}))).at
}

/**
 * The first pass restores the entries that have no owner in the backup. It also finds out whether any owned entry differs,
 * which keys were written after the revision `began`, and in a dry run, which of the backup's keys have expired.
 */
async function restoreUnowned(
  { check, mustMatch, writer, counts }: Run,
  keys: AsyncIterable<ComparedKey>,
  began: bigint | undefined,
) {
  let hasOwned = false
  const expired = new Set<string>()
  const concurrent: string[] = []
  for await (const { difference, inBackup, write } of keys) {
    if (inBackup !== 'absent') counts.saved += 1
    if (began !== undefined && write.revision > began) concurrent.push(write.key)
    if (inBackup === 'expired' && check) expired.add(write.key)
    if (difference === null) continue
    if (write.owner !== '') {
      hasOwned = true
      continue
    }
    counts[difference] += 1
    const batcher = difference === 'added' ? writer.deletions : writer.puts
    if (mustMatch || (difference === 'missing' && !check)) await batcher.add(write)
  }
  await writer.puts.flush()
  await writer.deletions.flush()
  return { hasOwned, expired, concurrent }
}

/**
 * The second pass restores the owned entries, whose owners exist by now. Returns the writes that must wait, because an
 * index has rejected their owner.
 */
async function restoreOwned(
  { check, mustMatch, writer, counts }: Run,
  keys: AsyncIterable<ComparedKey>,
  prefix: string,
  expired: ReadonlySet<string>,
): Promise<readonly Write[]> {
  await writer.retryRejected()
  const rejectedKeys = new Set(writer.rejected.map(([{ key }]) => key))
  const awaitingOwner: Write[] = []
  for await (const { difference, write } of keys) {
    if (difference === null || write.owner === '') continue
    counts[difference] += 1
    // A real run would have restored this entry's owner by now, so a dry run assumes that the owner exists.
    if (check && write.owner.startsWith(prefix) && !expired.has(write.owner)) continue
    if (mustMatch && rejectedKeys.has(write.owner)) awaitingOwner.push(write)
    else if (mustMatch || difference === 'missing') await writer.ownedPuts.add(write)
  }
  await writer.ownedPuts.flush()
  return awaitingOwner
}

/** Repeats the writes that depended on later ones. */
async function retryFailedWrites({ mustMatch, writer }: Run, awaitingOwner: readonly Write[]): Promise<void> {
  await writer.retryDeletions()
  await writer.retryRejected()
  if (mustMatch) await writer.exchange(awaitingOwner)
  await writer.settleRejected()
}

/** Counts the elements of `keys` whose entries in the backup have expired. */
async function countExpired(
  { request, aheadMs }: BulkRunner,
  backup: Pick<BackupFile, 'read'>,
  keys: readonly string[],
): Promise<number> {
  if (keys.length === 0) return 0
  const unexpired = new Set(keys)
  const nowMs = (await createClusterClock(request))() - aheadMs
  for await (const page of backup.read())
    for (const { key, expiresMs } of page) if (expiresMs !== 0 && expiresMs <= nowMs) unexpired.delete(key)
  return keys.filter((key) => !unexpired.has(key)).length
}

/** Returns the keys that differ from the backup after an exact restore, except those that were blocked or have expired. */
async function findChangedKeys(
  { request, driver }: BulkRunner,
  keys: AsyncIterable<ComparedKey>,
  blocked: ReadonlySet<string>,
): Promise<readonly string[]> {
  const expiryByKey = new Map<string, number>()
  // An owned key expires with its owner.
  const owned = createWriteBatcher(driver, async (writes) => {
    for (const { key } of (await writeOwned(request, writes, true)).blocked) expiryByKey.delete(key)
  })
  for await (const { difference, write } of keys) {
    if (difference === null || blocked.has(write.key)) continue
    expiryByKey.set(write.key, difference === 'missing' ? write.expiresMs : 0)
    if (difference === 'missing' && write.owner !== '') await owned.add(write)
  }
  await owned.flush()
  const nowMs = (await createClusterClock(request))()
  return [...expiryByKey].filter(([, expiresMs]) => expiresMs === 0 || expiresMs > nowMs).map(([key]) => key)
}
