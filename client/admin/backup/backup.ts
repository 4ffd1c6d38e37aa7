import { createHash } from 'node:crypto'
import type { Writable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { createGzip } from 'node:zlib'
import type { BackupDamage, BackupPiece, BackupState } from '../../../proto/gen/decree/v1/store.ts'
import { BACKUP_ENTRY_SUBJECT } from '../../../proto/wire/error-codes.ts'
import { DecreeError } from '../../errors.ts'
import { type ClusterAccess, fetchClusterStatus } from '../fetch-status.ts'
import { usesPostgres } from '../health.ts'
import { withLeader } from '../leader-client.ts'
import { timeAheadMs } from '../remarks.ts'
import { systemReason } from '../words.ts'
import { formatEntry, formatHead, formatTrailer } from './format.ts'
import { openBackupAt, type RecoveryPoint, type Selection } from './recovery.ts'
import {
  checkFitsPostgres,
  createRestoreSender,
  type OnEntries,
  restoreBackup,
  type SendRestoreChunk,
} from './restore.ts'
import { suspendRevokedTokens, type TokenChoice } from './revoked-tokens.ts'
import { findSources, findSurvivors, firstReachable, receiveBackup } from './source.ts'
import { writeWholeFile } from './whole-file.ts'

/** At the default level, compression would take longer than everything else. Each output chunk costs a thread switch. */
const GZIP_OPTIONS = { level: 1, chunkSize: 256 * 1024, highWaterMark: 512 * 1024 }

/** A completed backup. */
export interface Backup {
  readonly entries: number
  /** The backup contains exactly the changes up to this revision. */
  readonly revision: number
  readonly slot: number
  /** The time of the snapshot. */
  readonly time: Date
  /** The ID of the cluster that was backed up. */
  readonly cluster: string
  /** Present only if `skipDamaged` was set and the backup is incomplete, or may be. */
  readonly damage?: {
    /** The keys that were omitted. Keys that begin with U+0000 hold access tokens or modules. */
    readonly skipped: readonly string[]
    /** Sentences that describe any further consequences. */
    readonly warnings: readonly string[]
  }
}

/** A completed restore. `revision` and `time` identify the state if it came from a directory of backups. */
export interface Restored extends Partial<Pick<Backup, 'revision' | 'time'>> {
  readonly entries: number
  /** Names the access tokens that were restored as suspended, because their directory shows a later revocation. */
  readonly warning?: string
}

/** How a backup is saved. */
export interface SaveOptions {
  readonly onProgress?: OnEntries | undefined
  /**
   * Arranges for the temporary file `partial` to be deleted if the process is interrupted. Returns a function that
   * cancels this cleanup.
   */
  readonly guard?: ((partial: string) => () => void) | undefined
  /** Whether to end the output stream after writing the backup. Default true. */
  readonly end?: boolean | undefined
}

/**
 * Saves a point-in-time snapshot of all entries to a file or a stream. The file does not appear until the backup is
 * complete. `timeoutMs` is the time allowed for finding a node to back up from. If `survivors` is true, the backup
 * comes from the most up-to-date reachable node, even if a majority is down.
 *
 * Errors from the output stream are rethrown unchanged. Any other failure throws a DecreeError.
 */
export async function backUp(
  access: ClusterAccess,
  to: string | Writable,
  options: SaveOptions & {
    readonly timeoutMs?: number | undefined
    readonly survivors?: boolean | undefined
    readonly skipDamaged?: boolean | undefined
  } = {},
): Promise<Backup> {
  const { timeoutMs, survivors = false, skipDamaged = false } = options
  const found = await (survivors ? findSurvivors : findSources)(access, timeoutMs)
  // If a node fails midway through a backup to a file, start over with the next node. A backup to a stream cannot start
  // over, because the stream cannot be rewound. With `skipDamaged`, `receiveBackup` chooses among all nodes.
  const save = (sources: typeof found) => saveBackup(receiveBackup(access, sources), to, options)
  if (typeof to !== 'string' || skipDamaged) return save({ ...found, skipDamaged })
  return firstReachable(found.addresses, (address) => save({ ...found, addresses: [address] }))
}

/** Saves the chunks of a backup. Throws the same errors as `backUp`. */
export async function saveBackup(
  chunks: AsyncIterable<BackupPiece>,
  to: string | Writable,
  { onProgress, guard, end }: SaveOptions = {},
): Promise<Backup> {
  if (typeof to !== 'string') return summaryOf(await writeBackup(chunks, to, onProgress, end))
  try {
    return summaryOf(await writeWholeFile(to, (file) => writeBackup(chunks, file, onProgress), guard))
  } catch (error) {
    if (error instanceof DecreeError) throw error
    const why = `${to} cannot be written: ${systemReason(error)}; choose another location or free up disk space`
    throw new DecreeError('invalid_argument', why, { cause: error })
  }
}

type Written = BackupState & Pick<Backup, 'damage'>

function summaryOf({ entries, revision, slot, timeMs, cluster, damage }: Written): Backup {
  return { entries, revision, slot, time: new Date(timeMs), cluster, ...(damage && { damage }) }
}

/**
 * Restores a backup file into an empty cluster, or resumes an interrupted restore.
 * Throws a DecreeError on failure.
 */
export async function restoreInto(
  access: ClusterAccess,
  path: string,
  {
    timeoutMs,
    onProgress,
    ...point
  }: { readonly timeoutMs?: number | undefined } & Pick<SaveOptions, 'onProgress'> & RecoveryPoint & TokenChoice = {},
): Promise<Restored> {
  const servers = await fetchClusterStatus(access)
  return withLeader(access, (leader) =>
    restoreFile(
      path,
      point,
      createRestoreSender(leader, timeoutMs),
      onProgress,
      timeAheadMs(servers),
      usesPostgres(servers),
    ),
  )
}

/**
 * Restores a backup file or a state in a directory, sending each chunk through `send`. If the target uses PostgreSQL (`isPostgres`),
 * we first check that PostgreSQL can store the entries.
 */
export async function restoreFile(
  path: string,
  point: Selection & TokenChoice,
  send: SendRestoreChunk,
  onProgress: OnEntries = () => {},
  aheadMs = 0,
  isPostgres = false,
): Promise<Restored> {
  const backup = await openBackupAt(path, point)
  try {
    const { read, warning } = await suspendRevokedTokens(path, backup, point)
    if (isPostgres && backup.head.tracked && backup.mayHaveOwners) await checkFitsPostgres(backup.read())
    let hasBegun = false
    const report: OnEntries = (progress) => {
      hasBegun = true
      onProgress(progress)
    }
    await restoreBackup({ ...backup, read }, send, report, aheadMs).catch((error: unknown) => {
      throw hasBegun ? explainInvalidEntry(error) : error
    })
    return { entries: backup.trailer.entries, ...backup.recovered, ...(warning && { warning }) }
  } finally {
    await backup.close()
  }
}

/** Adds the remedy to an error about an entry that the reader or the leader has rejected, so that a retry cannot help. */
function explainInvalidEntry(error: unknown): unknown {
  if (!(error instanceof DecreeError) || error.subject !== BACKUP_ENTRY_SUBJECT) return error
  const remedy = 'The cluster rejects all programs until you run `decree-client restore --undo`.'
  return new DecreeError(error.code, `${error.message.replace(/\.$/, '')}. ${remedy}`, { cause: error })
}

/**
 * Writes a backup's chunks to a stream, and returns the snapshot's metadata. Ends the stream unless `end` is
 * false.
 *
 * Throws a DecreeError `unreachable` if chunks are missing. Read and write errors are rethrown unchanged.
 */
export async function writeBackup(
  chunks: AsyncIterable<BackupPiece>,
  to: Writable,
  onProgress: OnEntries = () => {},
  end = true,
): Promise<Written> {
  const damage: BackupDamage = { skipped: [], warnings: [] }
  let state: BackupState | undefined
  const lines = async function* (): AsyncGenerator<string> {
    const hash = createHash('sha256')
    let written = 0
    for await (const chunk of chunks) {
      damage.skipped.push(...(chunk.damage?.skipped ?? []))
      damage.warnings.push(...(chunk.damage?.warnings ?? []))
      let text = ''
      if (chunk.state !== undefined) {
        state = chunk.state
        text = formatHead(state)
      }
      for (const entry of chunk.entries) text += formatEntry(entry)
      hash.update(text)
      yield text
      written += chunk.entries.length
      if (state !== undefined) onProgress({ entries: written, all: state.entries })
    }
    if (written !== state?.entries) {
      throw new DecreeError('unreachable', `only ${written} of ${state?.entries} entries were received`)
    }
    yield formatTrailer({ entries: written, sha256: hash.digest('hex') })
  }
  await pipeline(lines(), createGzip(GZIP_OPTIONS), to, { end })
  return { ...(state as BackupState), ...(damage.skipped.length + damage.warnings.length > 0 && { damage }) }
}
