import type { Guard } from '../../lang/index.ts'
import type { TokenGuard } from '../access/index.ts'
import { isOfKind, sessionName } from '../codec/session-name.ts'
import { assert } from '../core/assert.ts'
import { LostEntryError } from '../store/index.ts'
import { checkNotRestoring } from './admin/restore.ts'
import { authorizeCaller } from './admission/access.ts'
import { checkOwners } from './admission/features.ts'
import { overloadedFailure } from './admission/rejections.ts'
import { increasesStoredSize, STORAGE_FULL_RETRY_MS } from './admission/storage-full.ts'
import { type Attempt, DONE, FULL, respondUnrecorded } from './attempt.ts'
import { readRows } from './execute-range-read.ts'
import { BatchFull, MoreOverdue } from './expiry/overdue-keys.ts'
import { markedForDeletion, OwnerBeingDeleted } from './expiry/owner-deletion.ts'
import type { ExecutionContext } from './host.ts'
import type { LeaderState } from './leader-state.ts'
import { withAudit } from './monitoring/audit.ts'
import { withFailureCount } from './monitoring/program-failures.ts'
import type { ExecutorOptions } from './options.ts'
import { type Layers, sessionBytes } from './pending/layers.ts'
import { Interrupted } from './pending/metadata-cache.ts'
import { entryBytes } from './pending/patch-size.ts'
import { dryRunGuard, dryRunResult } from './programs/dry-run.ts'
import { type Execution, responseBytes, runWithoutWrites, unrecordedLoss } from './programs/run-program.ts'
import { NotParsed } from './programs/stored-programs.ts'
import { record, recordedResultBytes } from './record-transaction.ts'
import { type Claim, type Failure, failed, ID_REUSED, type Request, type Respond, type Result } from './requests.ts'
import { type Call, runCall } from './run-call.ts'
import { isRead, type Work } from './scheduling/work-queue.ts'
import {
  NEVER_EXECUTED,
  openUnrecorded,
  outcomeUnrecorded,
  tryRespondWithoutRunning,
} from './sessions/read-only-callers.ts'
import { decodeResult } from './sessions/result-encoding.ts'
import { tryRespondFromRecord } from './sessions/retries.ts'
import { scopedSession, sessionOfClaim } from './sessions/scoped-session.ts'
import { lookUp } from './sessions/session-records.ts'

/**
 * Executes a request against the leader's latest state, including batches that are not chosen yet. The response is held
 * until consensus has confirmed that state.
 */
export function execute(leaderState: LeaderState, work: Work, nowMs: number, context: ExecutionContext): Attempt {
  try {
    return dispatch(leaderState, work, nowMs, context)
  } catch (error) {
    // These exceptions unwind a running program.
    if (error instanceof NotParsed) return { type: 'parse', program: error }
    if (error instanceof OwnerBeingDeleted) return { type: 'blocked', by: 'owner' }
    if (error instanceof BatchFull) return FULL
    if (error instanceof MoreOverdue) return { type: 'blocked', by: 'overdue' }
    if (error instanceof Interrupted) return { type: 'later' }
    if (!(error instanceof LostEntryError)) throw error
    context.respond(work.respond, unrecordedLoss(error, leaderState.layers.view))
    return DONE
  }
}

/** Checks the request's deadline and caller, and then executes the request according to its kind. */
function dispatch(leaderState: LeaderState, work: Work, nowMs: number, context: ExecutionContext): Attempt {
  const { request } = work
  const { kind } = request
  if (request.deadlineMs < nowMs) {
    context.respond(work.respond, failed('timeout', 'the deadline passed before the request was executed'))
    return DONE
  }
  const guard = guardOf(leaderState, request, context)
  if (guard !== undefined && 'code' in guard)
    return respondUnrecorded(leaderState, work.respond, tokenFailure(leaderState, request, guard))
  const respond = guard === undefined || kind.type === 'call' ? work.respond : withReadable(work.respond, guard)
  const mayRecord = guard?.mayRecord !== false
  switch (kind.type) {
    case 'open':
      return mayRecord ? open(leaderState, request, respond, context) : openUnrecorded(leaderState, respond)
    case 'outcome':
      if (!mayRecord) return outcomeUnrecorded(leaderState, request, kind.number, respond, context)
      return outcome(leaderState, request, kind.number, respond, context)
    case 'rows':
      return read(leaderState, work, kind, guard, respond, context)
    case 'call':
    case 'program': {
      const canWrite = !isRead(work)
      if (canWrite && mayRecord) return write(leaderState, work, kind, guard, respond, context)
      if (canWrite && tryRespondWithoutRunning(leaderState, request, respond, context)) return DONE
      return read(leaderState, work, kind, guard, respond, context)
    }
    default:
      return kind satisfies never
  }
}

/** Wraps `respond` so that `not_allowed` failures also report which keys the token may read. */
function withReadable(respond: Respond, { readable = [] }: Guard): Respond {
  return (response, encoded) => {
    if (response.type === 'failed' && response.code === 'not_allowed') respond({ ...response, readable })
    else respond(response, encoded)
  }
}

/**
 * Builds the error response for a request whose token was rejected. Because an earlier attempt may have run while the
 * token was still valid, the outcome is reported as unknown unless the session shows that the request never ran.
 */
function tokenFailure({ layers }: LeaderState, { session, number, kind }: Request, rejection: Failure): Failure {
  if (kind.type === 'open' || session === '' || isOfKind('reads', session)) return rejection
  const known = lookUp(layers, session, kind.type === 'outcome' ? kind.number : number)
  return known.type === 'new' ? rejection : { ...rejection, outcome: 'unknown' }
}

/**
 * Authorizes the request's caller. Returns a guard for a restricted caller, undefined for an unrestricted caller, and a
 * failure for a rejected caller. See `authorizeCaller`.
 */
function guardOf(
  leaderState: LeaderState,
  { caller }: Request,
  context: ExecutionContext,
): TokenGuard | Failure | undefined {
  const { tokens, layers } = leaderState
  if (tokens === null) return undefined
  const { isLocalAdmin, timeMs } = context
  return authorizeCaller(tokens, caller, { isLocalAdmin, timeMs: () => timeMs(layers.building.timeMs) })
}

/** Opens a session. Its id is the revision of the transaction that opens it. */
function open(leaderState: LeaderState, { caller }: Request, respond: Respond, { options }: ExecutionContext): Attempt {
  const { building } = leaderState.layers
  const revision = building.revision + 1
  const id = scopedSession(sessionName('client', revision), caller)
  if (building.count > 0 && building.bytes + sessionBytes(id) > options.batchBytesMax) return FULL
  building.session(id)
  building.opened += 1
  building.revision = revision
  building.count += 1
  building.responses.push({ respond, response: { type: 'opened', session: revision } })
  return DONE
}

/**
 * Reports the outcome of an earlier request, identified by `number`. If that request has not run, it may still be in
 * transit, so we record it as cancelled to prevent it from running later.
 */
function outcome(
  leaderState: LeaderState,
  request: Request,
  number: number,
  respond: Respond,
  context: ExecutionContext,
): Attempt {
  if (tryRespondFromRecord(leaderState, request.session, number, respond, context)) return DONE
  return record(leaderState, request, number, runWithoutWrites(NEVER_EXECUTED), respond, context)
}

/** Runs a program that may write, unless it has run before, and records its writes and its result. */
function write(
  leaderState: LeaderState,
  work: Work,
  call: Call,
  guard: TokenGuard | undefined,
  respond: Respond,
  context: ExecutionContext,
): Attempt {
  const { request, program } = work
  const { session, number } = request
  if (tryRespondFromRecord(leaderState, session, number, respond, context)) return DONE
  const restoring = checkNotRestoring(leaderState)
  if (restoring !== null) return respondUnrecorded(leaderState, respond, restoring)
  const { claim } = request
  const claimed = claim && claimStatus(leaderState, request, claim)
  if (claimed === 'reused') return respondUnrecorded(leaderState, respond, ID_REUSED)
  const ran = runCall(leaderState, work, call, guard, context)
  const counted = withFailureCount(respond, work, ran, context.monitor)
  if (call.type === 'call' || program?.usesExpiry) {
    const rejection = checkOwners(ran.writes.values(), context.storesOwners)
    if (rejection !== null) return respondUnrecorded(leaderState, counted, rejection)
  }
  const keyGuard = call.type === 'program' ? guard : undefined
  if (
    context.shortage !== null &&
    increasesStoredSize(ran.writes, recordedResultBytes(ran, context), leaderState.layers, keyGuard)
  ) {
    return rejectStorageFull(leaderState, request, context.shortage, counted, context)
  }
  if (claim && claimed === 'new' && recordClaim(leaderState, request, claim, context).type === 'full') return FULL
  const audited = withAudit(counted, leaderState, work, ran, context)
  const marked = withDeletionMarks(ran, leaderState.layers, context.options)
  return record(leaderState, request, number, marked, audited, context)
}

/** Compares a request's fingerprint with that of the first request with the same id. */
function claimStatus({ layers }: LeaderState, { caller }: Request, claim: Claim): 'new' | 'held' | 'reused' {
  const known = lookUp(layers, sessionOfClaim(claim, caller), 1)
  if (known.type !== 'recorded') return 'new'
  const first = decodeResult(known.result)
  return first.type === 'committed' && first.value === claim.fingerprint ? 'held' : 'reused'
}

/** Records the fingerprint of the first request with an id. */
function recordClaim(leaderState: LeaderState, request: Request, claim: Claim, context: ExecutionContext): Attempt {
  const { revision } = leaderState.layers
  const result: Result = { type: 'committed', revision, reads: new Map(), value: claim.fingerprint, complete: true }
  const session = sessionOfClaim(claim, request.caller)
  return record(leaderState, { ...request, session }, 1, runWithoutWrites(result), () => {}, context)
}

/**
 * Handles the deletion of an owner (such as a lease) that has too many attached keys to delete in one transaction. The
 * transaction only marks the owner as being deleted (see `expiry/owner-deletion.ts`). `KeyExpiry` later deletes the attached
 * keys, and then the owner.
 */
function withDeletionMarks(ran: Execution, layers: Layers, { batchBytesMax }: ExecutorOptions): Execution {
  if (ran.deferred === undefined) return ran
  const writes = new Map(ran.writes)
  let { bytes } = ran
  for (const owner of ran.deferred) {
    const entry = layers.get(owner)
    assert(entry !== undefined, 'a deferred owner exists', { owner })
    writes.set(owner, markedForDeletion(entry))
    bytes += entryBytes(owner, entry.value)
    // Stop early: the transaction no longer fits into a decree, so it will be rejected anyway.
    if (bytes > batchBytesMax) break
  }
  return { result: ran.result, writes, bytes }
}

/** Runs a read or a dry run. Nothing is recorded, so a retry runs again. */
function read(
  leaderState: LeaderState,
  work: Work,
  call: Exclude<Request['kind'], { type: 'open' | 'outcome' }>,
  guard: TokenGuard | undefined,
  respond: Respond,
  context: ExecutionContext,
): Attempt {
  const restoring = checkNotRestoring(leaderState)
  if (restoring !== null) return respondUnrecorded(leaderState, respond, restoring)
  const { layers, established } = leaderState
  const { backing } = work.request
  layers.beginRead()
  const ran =
    call.type === 'rows'
      ? runWithoutWrites(readRows(layers, work.request, call.query, guard, context))
      : runReadOnly(leaderState, work, call, guard, context)
  const { result } = ran
  const counted = withFailureCount(respond, work, ran, context.monitor)
  // A read normally waits for all pending writes. This improves batching: readers and writers get their responses
  // together, so they send their next requests together.
  //
  // If storage is slow, the read waits only for the writes that it depends on (`layerReadAwaits`). This shortcut is unsafe
  // until the leader is established, because the read could miss a decree inherited from an earlier leader.
  const awaited = established && context.areSyncsCostly() ? layers.layerReadAwaits : layers.newestUnchosen
  const response = awaited === null ? asOf(layers.chosenRevision, result) : result
  const isCertain = established && awaited === null && backing !== undefined && context.isBackedBy(backing)
  if (isCertain) context.respondToRead(counted, response)
  else leaderState.reads.add(counted, response, awaited, responseBytes(response))
  return DONE
}

function runReadOnly(
  leaderState: LeaderState,
  work: Work,
  call: Call,
  guard: TokenGuard | undefined,
  context: ExecutionContext,
): Execution {
  if (!call.isDryRun) return runCall(leaderState, work, call, guard, context)
  const { layers } = leaderState
  const ran = runCall(leaderState, work, call, guard && dryRunGuard(guard), context)
  const rejection = checkOwners(ran.writes.values(), context.storesOwners)
  return runWithoutWrites(rejection ?? dryRunResult(ran, layers, guard))
}

/**
 * Replaces the revision in a read's result. A read must not report the revision of a pending transaction, because that
 * transaction could still be lost and its revision reused.
 */
function asOf(revision: number, result: Result): Result {
  return result.type === 'committed' && result.revision !== revision ? { ...result, revision } : result
}

/**
 * Rejects a write because storage is full.
 *
 * We record the rejection in the client's session. Otherwise a delayed duplicate could run once space is freed, even
 * though the client saw the write fail.
 *
 * For a single-request session, we respond with `overloaded` and record nothing. Storing a new session for every
 * rejected request could use up the remaining space.
 */
function rejectStorageFull(
  leaderState: LeaderState,
  request: Request,
  why: string,
  respond: Respond,
  context: ExecutionContext,
): Attempt {
  if (!isOfKind('client', request.session))
    return respondUnrecorded(leaderState, respond, overloadedFailure(why, STORAGE_FULL_RETRY_MS))
  const rejected = runWithoutWrites(failed('limit_exceeded', why))
  return record(leaderState, request, request.number, rejected, respond, context)
}
