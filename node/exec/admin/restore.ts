import { CATALOG_KEY, Catalog } from '../../../lang/indexes/catalog.ts'
import { ENTRY_KEY_BYTES_MAX } from '../../../lang/indexes/entries.ts'
import { keyProblem } from '../../../lang/keys.ts'
import type { Value } from '../../../lang/value.ts'
import { reasonOf } from '../../../proto/util/reason.ts'
import { isIndexKey, isModuleKey, SYNTAX_MARKERS } from '../../../proto/wire/entries-format.ts'
import { BACKUP_ENTRY_SUBJECT } from '../../../proto/wire/error-codes.ts'
import { FEATURES, LEVEL } from '../../../proto/wire/features.ts'
import { ACCESS_KEY, Tokens } from '../../access/index.ts'
import { readUntrusted } from '../../codec/encoded-value.ts'
import { GRANTS_KEY, isValidModuleEntry, keysOfModule, SUMMARY_PREFIX } from '../../codec/modules.ts'
import { withSubject } from '../../codec/result.ts'
import { decodePatch, type Patch } from '../../store/index.ts'
import { checkLevel, checkOwners } from '../admission/features.ts'
import { overloadedFailure } from '../admission/rejections.ts'
import type { ChangeContext } from '../host.ts'
import type { LeaderState } from '../leader-state.ts'
import type { Layers } from '../pending/layers.ts'
import { entryBytes } from '../pending/patch-size.ts'
import { type Failure, failed, type Respond, type Response } from '../requests.ts'
import { isRestoreInProgress, type Restore, recordRestore, recordSource } from '../sessions/restore-progress.ts'
import { REVISION_MAX, revisionForRestore } from './restored-revision.ts'

/** Identifies the command that sent a request, so that a retry does not undo a later command. */
export interface RestoreCommand {
  readonly requestId?: number | undefined
}

/** A run of consecutive backup entries, in key order. */
export interface RestoreChunk extends RestoreCommand {
  /** Identifies the backup by the checksum of its content. */
  readonly backup: string
  /** The ID of the cluster that was backed up. */
  readonly cluster?: string | undefined
  /** Number of entries in the whole backup. */
  readonly entries: number
  /** Number of entries that precede this chunk. */
  readonly from: number
  /** The chunk's entries, encoded as a patch. The patch also carries the backup's revision and timestamp. */
  readonly patch: Uint8Array
}

type Limits = Omit<ChangeContext, 'isLocalAdmin'>

/** The number of entries deleted per call of `undoRestore`. Deleting this many takes a few milliseconds. */
const UNDO_KEYS_PER_STEP = 1_000
/** Upper bound on the size of the restore's progress record in a patch. */
const RECORD_BYTES = 256
/** The number of commands whose retries are recognized. */
const REQUEST_IDS_MAX = 8
/** The latest time that a `Date` can hold. Decree time continues from a backup's time, and must stay a safe integer. */
const TIME_MS_MAX = 8.64e15
/** Retry delay for a chunk that does not fit into the batch. */
const BATCH_FULL_RETRY_MS = 50
/**
 * Retry delay for a program that is rejected during a restore. Retrying sooner would rarely help, because most restores
 * take longer than this.
 */
const RESTORE_RETRY_MS = 1_000

/**
 * Adds a chunk of a backup to the batch being built, and responds with the number of entries restored so far.
 *
 * Entries are restored in key order. A chunk is ignored unless it starts where the previous one ended. Retries and
 * concurrent senders therefore cannot write an entry twice.
 *
 * The first chunk is accepted only if the cluster contains no entries, modules or indexes.
 */
export function restoreChunk(leaderState: LeaderState, chunk: RestoreChunk, respond: Respond, limits: Limits): void {
  const { layers, restore: latest } = leaderState
  const respondWhenChosen = (response: Response): void =>
    leaderState.reads.add(respond, response, layers.newestUnchosen)
  const { backup, cluster, entries, from } = chunk
  const current = latest !== null && isRestoreInProgress(latest) ? latest : null
  const patch = decodeRestoreChunk(chunk)
  if ('code' in patch) return respondWhenChosen(patch)
  if (current !== null) {
    if (current.backup !== backup || current.undoing) return respondWhenChosen(restoreConflict(current))
    if (current.restored !== from) return respondWhenChosen(progressResponse(current.restored, layers.revision))
  } else {
    const isDone = latest?.backup === backup && !latest.undoing
    // The client may have lost our last response. Programs and expiry can have changed the entries since then.
    if (latest?.backup === backup && hasTakenPart(chunk, latest))
      return respondWhenChosen(isDone ? progressResponse(entries, layers.revision) : UNDONE)
    // An operator may be rerunning the restore to verify it. Report success if the chunk's entries are still intact.
    if (isDone && isAlreadyRestored(patch, layers))
      return respondWhenChosen(progressResponse(from + patch.entries.size, layers.revision))
    // Each restore skips many revisions.
    if (layers.revision > REVISION_MAX) return respondWhenChosen(invalid("the cluster's revision is too high"))
    if (hasEntries(layers, '')) return respondWhenChosen(isDone ? ALREADY_RESTORED : HAS_ENTRIES)
    if (hasEntries(layers, SUMMARY_PREFIX)) return respondWhenChosen(HAS_MODULES)
    if (layers.indexes.all.length > 0 || hasEntries(layers, `${CATALOG_KEY}/`)) return respondWhenChosen(HAS_INDEXES)
    if (from > 0 || hasTakenPart(chunk, latest))
      return respondWhenChosen(isDone ? progressResponse(entries, layers.revision) : UNDONE)
  }
  if (limits.shortage !== null) return respondWhenChosen(overloadedFailure(limits.shortage, RESTORE_RETRY_MS))
  const written = [...patch.entries.keys()].find(
    (key) => !mayPreexist(key) && (layers.get(key)?.value ?? null) !== null,
  )
  // A restore never overwrites a key.
  if (written !== undefined)
    return respondWhenChosen(invalid(`a program has written ${JSON.stringify(written)} meanwhile`))
  const isLast = from + patch.entries.size === entries
  let bytes = RECORD_BYTES + (isLast ? restoredTokensBytes(layers, patch) : 0)
  if (isLast && cluster) bytes += RECORD_BYTES + Buffer.byteLength(cluster)
  for (const [key, { value, owner }] of patch.entries) bytes += entryBytes(key, value, owner)
  const isNewFormat = patch.entries.has(FEATURES.indexDefaults.marker)
  const rejection =
    checkOwners(patch.entries.values(), limits.storesOwners) ??
    (isNewFormat ? checkLevel(LEVEL, limits.memberBelow) : null)
  if (rejection !== null) return respondWhenChosen(rejection)
  const { building } = layers
  if (bytes > limits.batchBytesMax) {
    return respondWhenChosen(failed('limit_exceeded', `a chunk of ${bytes} bytes does not fit into a decree.`))
  }
  if (building.bytes + bytes > limits.batchBytesMax) return respondWhenChosen(BATCH_FULL)
  if (current === null) building.revision = revisionForRestore(building.revision, patch, limits.timeMs())
  // Assign a new revision to each chunk, so that a node's revision shows how much of the restore it has applied.
  building.revision += 1
  building.timeMs = Math.max(building.timeMs, patch.timeMs)
  building.bytes += bytes
  for (const [key, { created, ...entry }] of patch.entries) {
    const kept = created === undefined || !limits.storesOwners ? entry : { ...entry, created }
    layers.put(key === ACCESS_KEY ? RESTORED_ACCESS_KEY : key, kept)
  }
  // This batch cannot be split into the original transactions, because a backup contains only the last write to each
  // key.
  building.isWhole = false
  const restored = from + patch.entries.size
  if (isLast && cluster) recordSource(building, { cluster, revision: patch.revision })
  if (isLast) activateRestoredTokens(leaderState)
  if (isLast) limits.onRestored?.()
  leaderState.restore = recordRestore(building, current, {
    backup,
    entries,
    restored,
    undoing: false,
    requestIds: idsWith(chunk, latest),
  })
  building.responses.push({ respond, response: progressResponse(restored, building.revision) })
}

/**
 * Deletes the next group of entries written by an unfinished restore, and responds with the number that remain. Once
 * none remain, programs can run again.
 */
export function undoRestore(
  leaderState: LeaderState,
  command: RestoreCommand,
  respond: Respond,
  { batchBytesMax }: Limits,
): void {
  const { layers, restore: latest } = leaderState
  const respondWhenChosen = (response: Response): void =>
    leaderState.reads.add(respond, response, layers.newestUnchosen)
  // A new restore has begun, so this command's undo must have finished.
  if (latest?.undoing === false && hasTakenPart(command, latest))
    return respondWhenChosen(progressResponse(0, layers.revision))
  if (latest === null || !isRestoreInProgress(latest)) {
    // If the restore is already undone, report success again, because the previous response may have been lost.
    return respondWhenChosen(latest?.undoing === true ? progressResponse(0, layers.revision) : NOTHING_TO_UNDO)
  }
  const keys: string[] = []
  let bytes = RECORD_BYTES
  for (const key of restoredKeys(layers)) {
    bytes += entryBytes(key, null)
    if (keys.push(key) >= UNDO_KEYS_PER_STEP) break
  }
  const { building } = layers
  if (building.bytes + bytes > batchBytesMax) return respondWhenChosen(BATCH_FULL)
  if (layers.get(RESTORED_ACCESS_KEY)?.value) keys.push(RESTORED_ACCESS_KEY)
  building.revision += 1
  building.bytes += bytes
  // Historical reads must not see a partly restored store. Clearing `isWhole` discards the history before this batch.
  building.isWhole = false
  for (const key of keys) layers.put(key, { revision: building.revision, version: 0, value: null })
  const restored = keys.length < UNDO_KEYS_PER_STEP ? 0 : Math.max(0, latest.restored - keys.length)
  leaderState.restore = recordRestore(building, latest, {
    ...latest,
    restored,
    undoing: true,
    requestIds: idsWith(command, latest),
  })
  building.responses.push({ respond, response: progressResponse(restored, building.revision) })
}

function hasTakenPart({ requestId }: RestoreCommand, latest: Restore | null): boolean {
  return latest?.requestIds.some((id) => id === requestId) === true
}

function idsWith({ requestId }: RestoreCommand, latest: Restore | null): number[] {
  return [...new Set((latest?.requestIds ?? []).concat(requestId ?? []))].slice(-REQUEST_IDS_MAX)
}

/**
 * Yields the keys to delete when undoing a restore.
 *
 * The keys are deleted in groups, but a module must never be left partly deleted. Module keys therefore come first, and
 * there are few enough of them to fit in the first group.
 */
function* restoredKeys(layers: Layers): Iterable<string> {
  for (const [key] of layers.scan(SUMMARY_PREFIX, '')) yield* keysOfModule(key.slice(SUMMARY_PREFIX.length))
  for (const prefix of [CATALOG_KEY, '']) for (const [key] of layers.scan(prefix, '')) yield key
}

/** Returns a failure if a restore is in progress, and null otherwise. Programs cannot run during a restore. */
export function checkNotRestoring({ restore }: Pick<LeaderState, 'restore'>): Failure | null {
  if (restore === null || !isRestoreInProgress(restore)) return null
  const { restored, entries, undoing } = restore
  const state = undoing
    ? `undone, ${restored} entries are left`
    : `completed, ${restored} of ${entries} entries are restored`
  return overloadedFailure(`no program can run until the restore of a backup is ${state}`, RESTORE_RETRY_MS)
}

function restoreConflict({ restored, entries, undoing }: Restore): Failure {
  const why = undoing
    ? 'a restore is being undone. Finish that first with `decree-client restore --undo`.'
    : `another backup is being restored: ${restored} of ${entries} entries are restored. Repeat the command that started it, or undo it with \`decree-client restore --undo\`.`
  return failed('invalid_argument', why)
}

const HAS_ENTRIES = failed(
  'invalid_argument',
  'the cluster has entries. A backup can only be restored into a cluster without entries, such as a new one. To bring back deleted entries here, specify the prefix of their keys.',
)
const HAS_MODULES = failed(
  'invalid_argument',
  'the cluster has modules. A backup can only be restored into a cluster without entries and modules, so remove them first.',
)
const HAS_INDEXES = failed(
  'invalid_argument',
  'the cluster has indexes. A backup brings its own, so remove them first with `decree-client indexes remove`.',
)
const ALREADY_RESTORED = failed(
  'invalid_argument',
  'this backup was restored here before, and the cluster has entries. Nothing was changed. To restore it again, use a cluster without entries.',
)
const UNDONE = failed('invalid_argument', 'the restore was undone by another command.')
const NOTHING_TO_UNDO = failed('invalid_argument', 'no restore is in progress, so there is nothing to undo.')
const BATCH_FULL = overloadedFailure('this chunk does not fit into the next decree', BATCH_FULL_RETRY_MS)

function progressResponse(restored: number, revision: number): Response {
  return { type: 'committed', revision, reads: new Map(), value: BigInt(restored), complete: true }
}

function hasEntries(layers: Layers, prefix: string): boolean {
  for (const _ of layers.scan(prefix, '')) return true
  return false
}

/** Whether the key stores access tokens or is a marker. Unlike user keys, these may already exist before a restore. */
function mayPreexist(key: string): boolean {
  return key === ACCESS_KEY || key === GRANTS_KEY || SYNTAX_MARKERS.has(key)
}

/** Whether all of the chunk's entries already exist in the cluster and are unchanged. */
function isAlreadyRestored({ entries }: Patch, layers: Layers): boolean {
  if (entries.size === 0) return false
  return [...entries].every(([key, { revision }]) => mayPreexist(key) || layers.get(key)?.revision === revision)
}

/** Decodes and validates a chunk's patch. Returns a failure if the chunk cannot be restored. */
export function decodeRestoreChunk({ entries, from, patch: bytes }: RestoreChunk): Patch | Failure {
  let patch: Patch
  try {
    patch = decodePatch(bytes, readUntrusted)
  } catch (error) {
    return invalid(reasonOf(error))
  }
  if (patch.revision > REVISION_MAX) return invalid(`the revision ${patch.revision} is too high`)
  if (patch.timeMs > TIME_MS_MAX) return invalid(`the time ${patch.timeMs} is too high`)
  const { size } = patch.entries
  const missing = entries - from
  if (size > missing || (size === 0 && missing > 0))
    return invalid(`the chunk contains ${size} entries, but ${missing} remain to be restored`)
  for (const [key, { value, revision }] of patch.entries) {
    const name = JSON.stringify(key)
    if (isModuleKey(key) && !isValidModuleEntry(key, value)) return invalid(`${name} does not contain a module`)
    if (isIndexKey(key) && !isValidIndexEntry(key, value)) return invalid(`${name} is not part of an index`)
    if (key === ACCESS_KEY && !succeeds(() => Tokens.decode(value))) return invalid(`${name} does not contain tokens`)
    const problem = key === ACCESS_KEY || isModuleKey(key) || isIndexKey(key) ? undefined : keyProblem(key)
    if (problem !== undefined) return invalid(`the key ${name} ${problem}`)
    if (value === null) return invalid(`${name} has no value`)
    if (revision > patch.revision) return invalid(`the revision of ${name} is above that of the backup`)
  }
  return patch
}

function isValidIndexEntry(key: string, value: Value): boolean {
  return Buffer.byteLength(key) <= ENTRY_KEY_BYTES_MAX && (key !== CATALOG_KEY || succeeds(() => Catalog.decode(value)))
}

function succeeds(decode: () => unknown): boolean {
  try {
    decode()
    return true
  } catch {
    return false
  }
}

function invalid(why: string): Failure {
  return withSubject(failed('invalid_argument', `these entries cannot be restored: ${why}.`), BACKUP_ENTRY_SUBJECT)
}

/**
 * A temporary key that holds a backup's access tokens until the restore is complete. If the tokens took effect
 * immediately, they could lock out the operator halfway through the restore.
 */
export const RESTORED_ACCESS_KEY = '\0access of a backup'

/**
 * Returns an upper bound on the bytes that `activateRestoredTokens` will add to the batch. `patch` is the backup's last
 * chunk.
 */
function restoredTokensBytes(layers: Layers, patch: Patch): number {
  const entry = patch.entries.get(ACCESS_KEY) ?? layers.get(RESTORED_ACCESS_KEY)
  return entry === undefined ? 0 : entryBytes(ACCESS_KEY, entry.value) + entryBytes(RESTORED_ACCESS_KEY, null)
}

/** Activates the backup's tokens once the restore is complete, unless the cluster already has tokens. */
function activateRestoredTokens(leaderState: LeaderState): void {
  const { layers } = leaderState
  const { value = null } = layers.get(RESTORED_ACCESS_KEY) ?? {}
  if (value === null) return
  const { revision } = layers.building
  layers.put(RESTORED_ACCESS_KEY, { revision, version: 0, value: null })
  if (leaderState.tokens !== null) return
  layers.put(ACCESS_KEY, { revision, version: 0, value })
  leaderState.tokens = Tokens.decode(value)
}
