import { Readable } from 'node:stream'
import { quoted } from '../../../lang/tools/visible.ts'
import { Patch, type PatchEntry } from '../../../proto/gen/decree/v1/record.ts'
import type { RestoreRequest, RestoreResponse } from '../../../proto/gen/decree/v1/store.ts'
import { encoded } from '../../../proto/wire/encode.ts'
import { formatFor } from '../../../proto/wire/entries-format.ts'
import { invalid } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import { countedBytes } from '../../wire/size.ts'
import { type Failure, type LeaderClient, newRequestId, retryTemporaryFailures } from '../leader-client.ts'
import { ACCESS_KEY, type BackupHead } from './format.ts'
import type { BackupFile } from './reader.ts'
import { isUnreachable, shiftExpiry } from './source.ts'

/** Maximum number of entries in one request. A request of this size takes the leader about 20 ms. */
const ENTRIES_MAX = 1_000
/**
 * A request is sent as soon as the size of its entries reaches this many bytes. The last entry may push the request
 * over the limit.
 */
const BYTES_MAX = 512 * 1024

/** The default time limit for retrying a restore request while the cluster has no leader, in ms. */
export const RESTORE_TIMEOUT_MS = 30_000

/** Progress of a backup or restore. */
export interface EntriesProgress {
  readonly entries: number
  /** Total number of entries. */
  readonly all: number
}

export type OnEntries = (progress: EntriesProgress) => void

/**
 * Sends a request to the leader. Returns the number of entries restored so far. Throws a DecreeError if the request is
 * rejected.
 */
export type SendRestoreChunk = (request: RestoreRequest) => Promise<number>

/**
 * Starts or resumes a restore. The cluster tracks the progress, so the call can be interrupted and repeated at any
 * time. Throws a DecreeError on failure.
 *
 * `aheadMs` is how far the cluster's clock is ahead of real time. It is added to every expiry time, so that restored
 * keys do not expire early.
 */
export async function restoreBackup(
  backup: Pick<BackupFile, 'trailer' | 'read'> & { readonly head: Pick<BackupHead, 'cluster' | 'revision' | 'timeMs'> },
  send: SendRestoreChunk,
  onProgress: OnEntries,
  aheadMs = 0,
): Promise<void> {
  const { cluster, revision, timeMs } = backup.head
  const { entries: all, sha256 } = backup.trailer
  /** The number of entries that the cluster has restored so far. */
  let restored = 0
  let next: PatchEntry[] = []
  let bytes = 0
  let hasTokens = false
  const requestId = newRequestId()
  const sendNext = async (): Promise<void> => {
    const isLast = restored + next.length === all
    const format = formatFor(next.map((entry) => [entry.key, entry]))
    const content = { format, revision, timeMs, entries: next, sessions: [], replaced: [], whole: false }
    const patch = encoded(Patch, content)
    const chunk = { backup: sha256, entries: all, from: restored, patch: Buffer.from(patch), undo: false, requestId }
    const now = await send({ ...chunk, cluster }).catch((error: unknown) => {
      throw isLast && hasTokens ? explainFinalRejection(error, restored) : error
    })
    if (now < restored) {
      throw invalid('another command has restarted the restore; run this command again')
    }
    // When resuming, the cluster may already have some of these entries.
    next = next.slice(now - restored)
    bytes = 0
    restored = now
    onProgress({ entries: restored, all })
  }
  if (all === 0) return sendNext()
  let read = 0
  // The stream parses the next entries while a request is in flight.
  const pages: AsyncIterable<readonly PatchEntry[]> = Readable.from(backup.read(), { highWaterMark: 2 })
  for await (const entries of pages) {
    for (const entry of entries) {
      read += 1
      hasTokens ||= entry.key === ACCESS_KEY
      if (read <= restored) continue
      next.push(shiftExpiry(entry, aheadMs))
      bytes += Buffer.byteLength(entry.key + entry.owner) + countedBytes(entry.value)
      while (next.length >= ENTRIES_MAX || bytes >= BYTES_MAX) await sendNext()
    }
  }
  while (next.length > 0) await sendNext()
}

/**
 * Extends a `not_allowed` error with a hint that the restore has probably succeeded. `restored` is the number of
 * entries accepted so far.
 *
 * Once the restore completes, the cluster starts requiring the access tokens from the backup. If the final response is
 * lost, our retry can therefore fail with `not_allowed`.
 */
function explainFinalRejection(error: unknown, restored: number): unknown {
  const isDenied = error instanceof DecreeError && error.code === 'not_allowed'
  if (!isDenied || (restored === 0 && error.outcome === 'none')) return error
  const guess = 'If no token was required before, the backup has probably been restored, and its access tokens apply'
  const message = `${error.message} ${guess}: repeat the command with one of them to make sure.`
  return new DecreeError(error.code, message, { outcome: 'unknown', cause: error })
}

/**
 * Throws a DecreeError if any entry has an owner, because the PostgreSQL backend does not support owners. Without this
 * check, the restore would fail midway and block all programs until an operator undid it.
 */
export async function checkFitsPostgres(entries: AsyncIterable<readonly PatchEntry[]>): Promise<void> {
  for await (const page of entries) {
    const owned = page.find(({ owner }) => owner !== '')
    if (owned === undefined) continue
    const remedy = 'delete the owned keys in the source, or write them again without an owner'
    throw invalid(
      `${quoted(owned.key)} is owned by ${quoted(owned.owner)}, but PostgreSQL cannot store owners, so nothing was written; ${remedy}`,
    )
  }
}

/** Undoes an unfinished restore. Throws a DecreeError if a request fails. */
export async function undoRestore(send: SendRestoreChunk, onProgress: (left: number) => void): Promise<void> {
  const request = { backup: '', entries: 0, from: 0, patch: Buffer.alloc(0), undo: true, requestId: newRequestId() }
  for (let left = await send(request); left > 0; left = await send(request)) onProgress(left)
}

/** Returns a function that sends backup chunks to the current leader. */
export function createRestoreSender(leader: LeaderClient, timeoutMs = RESTORE_TIMEOUT_MS): SendRestoreChunk {
  return (chunk) =>
    retryRestoreRequest(async () => {
      const result = await leader.attempt<RestoreResponse>((client, ...rest) => client.restore(chunk, ...rest))
      // Unlike other admin requests, a restore should survive a brief outage. So retry if the cluster is unreachable.
      return 'error' in result && isUnreachable(result.error) ? { ...result, isTemporary: true } : result
    }, timeoutMs)
}

/**
 * Retries a request until it succeeds, is rejected permanently, or times out. Returns the number of entries restored so
 * far. Throws a DecreeError, with code `timeout` if time runs out.
 */
export async function retryRestoreRequest(
  ask: () => Promise<RestoreResponse | Failure>,
  patienceMs = RESTORE_TIMEOUT_MS,
): Promise<number> {
  try {
    const { restored } = await retryTemporaryFailures(patienceMs, ask)
    return restored
  } catch (error) {
    if (!isUnreachable(error)) throw error
    throw new DecreeError('timeout', error.message, { outcome: error.outcome, cause: error })
  }
}
