import type { Guard, LogLine, Program, RunOptions, Value, Written } from '../../lang/index.ts'
import { isCounter } from '../../lang/indexes/catalog.ts'
import type { Position } from '../../lang/source.ts'
import type { Usage } from '../../proto/gen/decree/v1/store.ts'
import type { TokenGuard } from '../access/index.ts'
import { withSubject } from '../codec/result.ts'
import { isOfKind, sessionName } from '../codec/session-name.ts'
import { DamagedRowError, withAttributes } from '../store/index.ts'
import { LOST_CATALOG, needsLostCatalog } from './admin/manage-indexes.ts'
import { checkNotRestoring } from './admin/restore.ts'
import { authorizeCaller } from './admission/access.ts'
import { checkEntryFeatures, mayDeferDeletes, mayTrackCreation } from './admission/features.ts'
import { overloadedFailure } from './admission/rejections.ts'
import { readRows } from './execute-range-read.ts'
import { BatchFull, MoreOverdue, withoutOverdue } from './expiry/overdue-keys.ts'
import { awaitingDeletions, blockingOnOwners, markedForDeletion, OwnerBeingDeleted } from './expiry/owner-deletion.ts'
import type { ExecutionContext } from './host.ts'
import type { LeaderState } from './leader-state.ts'
import { withAudit } from './monitoring/audit.ts'
import { limitWarning, nearLimit } from './monitoring/heavy-programs.ts'
import { withFailureCount } from './monitoring/program-failures.ts'
import type { ExecutorOptions } from './options.ts'
import { type Layers, resultBytes, sessionBytes } from './pending/layers.ts'
import { Interrupted } from './pending/metadata-cache.ts'
import { ENTRY_FIELDS_BYTES, entryBytes } from './pending/patch-size.ts'
import { dryRunGuard, dryRunResult } from './programs/dry-run.ts'
import { runRecorded } from './programs/record-read-set.ts'
import {
  argumentFailure,
  type Execution,
  failureOf,
  responseBytes,
  run,
  runWithoutWrites,
  unrecordedLoss,
} from './programs/run-program.ts'
import { NotParsed } from './programs/stored-programs.ts'
import {
  type Claim,
  type Failure,
  failed,
  headroomOf,
  ID_REUSED,
  type NamedCall,
  type ProgramCall,
  type Request,
  type Respond,
  type Result,
} from './requests.ts'
import { isRead, type Work } from './scheduling/work-queue.ts'
import {
  NEVER_EXECUTED,
  openUnrecorded,
  outcomeUnrecorded,
  tryRespondWithoutRunning,
} from './sessions/read-only-callers.ts'
import { decodeResult, type EncodedResult, encodeResult, withoutUsage } from './sessions/result-encoding.ts'
import { tryRespondFromRecord } from './sessions/retries.ts'
import { scopedSession, sessionOfClaim } from './sessions/scoped-session.ts'
import { lookUp, recordedTotals, recordResult } from './sessions/session-records.ts'

/** Why a request must wait in the `Backlog`. */
export type Postponement =
  /** The request does not fit into the current batch. */
  | { readonly type: 'full' }
  /** The request needs more time than is left in this turn of the event loop. */
  | { readonly type: 'later' }
  /** The request needs a key whose owner is being deleted, a row that awaits repair, or more deletions of overdue keys. */
  | { readonly type: 'blocked'; readonly by: 'owner' | 'damage' | 'overdue' }

/** The result of `execute`. Unless it is `done`, the request has had no effect, and the caller must retry it. */
export type Attempt =
  | { readonly type: 'done' }
  /** A stored program must be parsed first. */
  | { readonly type: 'parse'; readonly program: NotParsed }
  | Postponement

const DONE = { type: 'done' } as const

/**
 * Executes a request against the leader's latest state, including batches that are not chosen yet. The response is held
 * until consensus has confirmed that state.
 */
export function execute(leaderState: LeaderState, work: Work, nowMs: number, context: ExecutionContext): Attempt {
  try {
    return dispatch(leaderState, work, nowMs, context) ? DONE : { type: 'full' }
  } catch (error) {
    // These exceptions unwind a running program.
    if (error instanceof NotParsed) return { type: 'parse', program: error }
    if (error instanceof OwnerBeingDeleted) return { type: 'blocked', by: 'owner' }
    if (error instanceof BatchFull) return { type: 'full' }
    if (error instanceof MoreOverdue) return { type: 'blocked', by: 'overdue' }
    if (error instanceof Interrupted) return { type: 'later' }
    if (!(error instanceof DamagedRowError)) throw error
    if (!error.isLost) return { type: 'blocked', by: 'damage' }
    context.respond(work.respond, unrecordedLoss(error, leaderState.layers.view))
    return DONE
  }
}

/** Executes a request according to its kind. Returns false if the request does not fit into the current batch. */
function dispatch(leaderState: LeaderState, work: Work, nowMs: number, context: ExecutionContext): boolean {
  const { request } = work
  const { kind } = request
  if (request.deadlineMs < nowMs) {
    context.respond(work.respond, failed('timeout', 'the deadline passed before the request was executed'))
    return true
  }
  const guard = guardOf(leaderState, request, context)
  if (guard !== undefined && 'code' in guard)
    return respondIfRejected(tokenFailure(leaderState, request, guard), leaderState, work.respond)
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
      if (canWrite && tryRespondWithoutRunning(leaderState, request, respond, context)) return true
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
function open(leaderState: LeaderState, { caller }: Request, respond: Respond, { options }: ExecutionContext): boolean {
  const { building } = leaderState.layers
  const revision = building.revision + 1
  const id = scopedSession(sessionName('client', revision), caller)
  if (building.count > 0 && building.bytes + sessionBytes(id) > options.batchBytesMax) return false
  building.session(id)
  building.opened += 1
  building.revision = revision
  building.count += 1
  building.responses.push({ respond, response: { type: 'opened', session: revision } })
  return true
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
): boolean {
  if (tryRespondFromRecord(leaderState, request.session, number, respond, context)) return true
  return record(leaderState, request, number, runWithoutWrites(NEVER_EXECUTED), respond, context)
}

function write(
  leaderState: LeaderState,
  work: Work,
  call: ProgramCall | NamedCall,
  guard: TokenGuard | undefined,
  respond: Respond,
  context: ExecutionContext,
): boolean {
  const { request, program } = work
  const { session, number } = request
  if (tryRespondFromRecord(leaderState, session, number, respond, context)) return true
  if (respondIfRejected(checkNotRestoring(leaderState), leaderState, respond)) return true
  const { claim } = request
  const claimed = claim && claimStatus(leaderState, request, claim)
  if (claimed === 'reused') return respondIfRejected(ID_REUSED, leaderState, respond)
  const ran = runWork(leaderState, work, call, guard, context)
  const counted = withFailureCount(respond, work, ran, context)
  if (call.type === 'call' || program?.usesExpiry) {
    const rejection = checkEntryFeatures(ran.writes.values(), leaderState.layers.view, context.memberBelow)
    if (respondIfRejected(rejection, leaderState, counted)) return true
  }
  const keyGuard = call.type === 'program' ? guard : undefined
  if (
    context.shortage !== null &&
    increasesStoredSize(ran.writes, recordedResultBytes(ran, context), leaderState.layers, keyGuard)
  ) {
    return rejectStorageFull(leaderState, request, context.shortage, counted, context)
  }
  if (claim && claimed === 'new' && !recordClaim(leaderState, request, claim, context)) return false
  const audited = withAudit(counted, leaderState, work, ran, context)
  return record(
    leaderState,
    request,
    number,
    withDeletionMarks(ran, leaderState.layers, context.options),
    audited,
    context,
  )
}

/** Compares a request's fingerprint with that of the first request with the same id. */
function claimStatus({ layers }: LeaderState, { caller }: Request, claim: Claim): 'new' | 'held' | 'reused' {
  const known = lookUp(layers, sessionOfClaim(claim, caller), 1)
  if (known.type !== 'recorded') return 'new'
  const first = decodeResult(known.result)
  return first.type === 'committed' && first.value === claim.fingerprint ? 'held' : 'reused'
}

/** Records the fingerprint of the first request with an id. Returns false if the batch is full. */
function recordClaim(leaderState: LeaderState, request: Request, claim: Claim, context: ExecutionContext): boolean {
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
    if (entry === undefined) throw new Error(`the deferred owner ${JSON.stringify(owner)} does not exist`)
    writes.set(owner, markedForDeletion(entry))
    bytes += entryBytes(owner, entry.value)
    // Stop early: the transaction no longer fits into a decree, so it will be rejected anyway.
    if (bytes > batchBytesMax) break
  }
  return { result: ran.result, writes, bytes }
}

function read(
  leaderState: LeaderState,
  work: Work,
  call: Exclude<Request['kind'], { type: 'open' | 'outcome' }>,
  guard: TokenGuard | undefined,
  respond: Respond,
  context: ExecutionContext,
): boolean {
  if (respondIfRejected(checkNotRestoring(leaderState), leaderState, respond)) return true
  const { layers, established } = leaderState
  const { backing } = work.request
  layers.beginRead()
  const ran =
    call.type === 'rows'
      ? runWithoutWrites(readRows(layers, call.query, guard, context))
      : runReadOnly(leaderState, work, call, guard, context)
  const { result } = ran
  const counted = withFailureCount(respond, work, ran, context)
  // A read normally waits for all pending writes. This improves batching: readers and writers get their responses
  // together, so they send their next requests together.
  //
  // If storage is slow, the read waits only for the writes that it depends on (`layerReadAwaits`). This shortcut is unsafe
  // until the leader is established, because the read could miss a decree inherited from an earlier leader.
  const awaited = established && context.isStorageSlow() ? layers.layerReadAwaits : layers.newestUnchosen
  const response = awaited === null ? asOf(layers.chosenRevision, result) : result
  const isCertain = established && awaited === null && backing !== undefined && context.isBackedBy(backing)
  if (isCertain) context.respondToRead(counted, response)
  else leaderState.reads.add(counted, response, awaited, responseBytes(response))
  return true
}

function runReadOnly(
  leaderState: LeaderState,
  work: Work,
  call: ProgramCall | NamedCall,
  guard: TokenGuard | undefined,
  context: ExecutionContext,
): Execution {
  if (!call.isDryRun) return runWork(leaderState, work, call, guard, context)
  const { layers } = leaderState
  const ran = runWork(leaderState, work, call, guard && dryRunGuard(guard), context)
  const rejection = checkEntryFeatures(ran.writes.values(), layers.view, context.memberBelow)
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
 * If `rejection` is not null, queues it as the response and returns true. The rejection is not recorded in the session,
 * so a retry of the request can still run.
 */
function respondIfRejected(rejection: Failure | null, leaderState: LeaderState, respond: Respond): boolean {
  if (rejection !== null) leaderState.reads.add(respond, rejection, leaderState.layers.newestUnchosen)
  return rejection !== null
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
): boolean {
  if (isOfKind('client', request.session)) {
    return record(
      leaderState,
      request,
      request.number,
      runWithoutWrites(failed('limit_exceeded', why)),
      respond,
      context,
    )
  }
  leaderState.reads.add(respond, overloadedFailure(why, STORAGE_FULL_RETRY_MS), leaderState.layers.newestUnchosen)
  return true
}

function runWork(
  leaderState: LeaderState,
  work: Work,
  call: ProgramCall | NamedCall,
  guard: TokenGuard | undefined,
  context: ExecutionContext,
): Execution {
  const { request, program } = work
  if (call.type === 'call') return runStored(leaderState, work, call, guard, context)
  if (program === null) throw new Error('a program was not compiled before its execution')
  return runCall(leaderState, request, call, program, guard, context)
}

/**
 * Runs the current version of a stored program, with access to all keys. We check the caller's permission first, so
 * that unauthorized callers cannot discover which programs exist.
 *
 * Failures such as `unknown_program` are recorded like any other result. Otherwise a duplicate of the failed call could
 * succeed after the program is deployed.
 */
function runStored(
  leaderState: LeaderState,
  work: Work,
  call: NamedCall,
  guard: TokenGuard | undefined,
  context: ExecutionContext,
): Execution {
  const { name } = call
  const redact = (result: Result) =>
    context.stored.redactor.redact(result, name, context.timeMs(leaderState.layers.building.timeMs), context)
  if (guard?.mayCall(name) === false)
    return runWithoutWrites(failed('not_allowed', `the access token may not call ${name}`))
  const program = context.stored.current(leaderState, call, work.program)
  if (program === null) return runWithoutWrites(failed('unknown_program', `the program ${name} is not deployed`))
  if ('code' in program)
    return { ...runWithoutWrites(guard === undefined ? program : redact(program)), redactedPosition: program.position }
  if (call.mode === 'readonly' && program.canWrite) {
    return runWithoutWrites(failed('protocol_error', `${name} can write, so it cannot be called as read-only`))
  }
  const ran = runCall(leaderState, work.request, call, program, undefined, context)
  if (guard === undefined) return ran
  work.request.onUnredacted?.(ran.result)
  const invalid = ran.result.type === 'failed' ? argumentFailure(program, call.parameters) : null
  // The usage reveals how much data the program has read.
  const visible = 'usage' in ran.result && !guard.mayScan('') ? withoutUsage(ran.result) : ran.result
  const result =
    invalid === null ? redact(visible) : withSubject(failed(invalid.code, invalid.message), invalid.subject)
  if (ran.result.type === 'failed') return { ...ran, result, redactedPosition: ran.result.position }
  return result === ran.result ? ran : { ...ran, result }
}

/** Runs a compiled program. The time that `now()` returns is never later than the decree's timestamp. */
function runCall(
  { layers, tokens }: LeaderState,
  { caller, recordsReads, onAbort }: Request,
  call: ProgramCall | NamedCall,
  program: Program,
  guard: Guard | undefined,
  context: ExecutionContext,
): Execution {
  const { options, timeMs, uuid } = context
  const { costMax } = options
  const { warnsOfLimits = call.type === 'call', isDryRun } = call
  let usage: Usage | undefined
  let abortedAt: Position | undefined
  let logs: readonly LogLine[] | undefined
  const nowMs = timeMs(layers.building.timeMs)
  const given: { -readonly [name in keyof RunOptions]: RunOptions[name] } = {
    nowMs,
    uuid,
    indexes: layers.indexes,
    caller: caller && tokens?.of(caller)?.name,
    omitsReads: call.type === 'call' || call.omitsReads === true,
    onLogs: (lines) => {
      logs = lines
    },
    onCost: (cost, used) => {
      const near = warnsOfLimits ? nearLimit(used) : undefined
      context.ran(program, cost, isDryRun ? undefined : near)
      if (isDryRun || near) usage = { cost: isDryRun && cost, warning: near && limitWarning(near, program), abortedAt }
    },
  }
  if (isDryRun || onAbort !== undefined) {
    given.onAbort = (position) => {
      if (isDryRun) abortedAt = position
      onAbort?.(position)
    }
  }
  if (context.keepAlive !== undefined) given.onProgress = context.keepAlive
  if (costMax !== undefined) given.costMax = costMax
  if (caller?.limits !== undefined) {
    given.costMax = caller.limits.costMax
    given.scanEntriesMax = caller.limits.scanEntriesMax
    // Pass the real overhead per write, because the interpreter's default estimate is too low. Otherwise a
    // request with many writes could pass the size check but be too large for a decree.
    given.writeLimit = { keysMax: caller.limits.writesMax, entryBytes: ENTRY_FIELDS_BYTES }
  }
  if (program.canWrite && layers.owned !== undefined && mayDeferDeletes(context.memberBelow))
    given.ownedMax = options.programOwnedMax
  if (context.onDiscarded !== undefined) given.onDiscarded = context.onDiscarded
  if (guard !== undefined) {
    given.guard = guard
    layers.metadata.resetBudget(options.metadataBytesMax)
  }
  const ran = withoutOverdue(layers, nowMs, context, (overdue) => {
    usage = undefined
    abortedAt = undefined
    if (layers.markedOwners.size > 0) given.awaitDeletions = awaitingDeletions(layers.markedOwners, layers)
    // An SQL store notices that a record has expired only by fetching it.
    if (context.mayExpire !== undefined) given.isExpired = (key) => overdue?.includes(key) === true
    const view = blockingOnOwners(layers.markedOwners, guard === undefined ? layers : layers.guardedBy(guard))
    const current = overdue?.skippedIn(view) ?? view
    const attempt = recordsReads
      ? runRecorded(program, current, call, given)
      : run(program, current, call.parameters, given)
    return logs === undefined ? attempt : { ...attempt, result: { ...attempt.result, logs } }
  })
  if (needsLostCatalog(layers, ran.writes)) return runWithoutWrites(LOST_CATALOG)
  if (ran.gaps !== undefined && !isDryRun) for (const gap of ran.gaps) context.foundGap(gap)
  return usage === undefined || ran.result.type === 'failed' ? ran : { ...ran, result: { ...ran.result, usage } }
}

/** Adds a transaction's writes and result to the batch being built. Returns false if they do not fit. */
function record(
  leaderState: LeaderState,
  request: Request,
  number: number,
  ran: Execution,
  respond: Respond,
  context: ExecutionContext,
): boolean {
  const { options } = context
  const { building } = leaderState.layers
  const heldBytes = responseBytes(ran.result)
  if (building.count > 0 && building.responsesBytes + heldBytes > options.responsesBytesMax) return false
  const held = recordedTotals(leaderState.layers, request.session)
  // Reject the request if its session holds too many results. The oldest unacknowledged request is exempt: clients
  // acknowledge results in order, so rejecting it would leave the session full forever.
  if (number > request.acked && held.count >= unackedResultsMax(request, options)) {
    leaderState.reads.add(respond, SESSION_FULL, leaderState.layers.newestUnchosen)
    return true
  }
  const room = Math.max(GUARANTEED_RESULT_BYTES, options.sessionBytesMax - held.bytes)
  const bytesMax = Math.min(options.resultBytesMax, room)
  let ending = encodeOrFail(ran, bytesMax)
  const sessionOverhead = building.sessions.has(request.session) ? 0 : sessionBytes(request.session)
  let bytes = ending.bytes + sessionOverhead + resultBytes(ending.kept)
  if (building.bytes + bytes > options.batchBytesMax) {
    if (building.count > 0) return false
    // The transaction is too large even for an empty batch, so it can never be proposed.
    ending = encodeOrFail(runWithoutWrites(tooLarge(options.batchBytesMax)), bytesMax)
    bytes = sessionOverhead + resultBytes(ending.kept)
  }
  const { result, writes, whole, kept } = ending
  // Nothing below throws, so the batch never contains a partial transaction.
  if (writes.size > 0) building.revision += 1
  const { revision } = building
  const storesCreation = writes.size > 0 && mayTrackCreation(leaderState.layers.view, context.memberBelow)
  for (const [key, { value, version, expiresMs = 0, created = 0, owner = '' }] of writes) {
    leaderState.layers.put(
      key,
      withAttributes({ revision, version, value }, expiresMs, storesCreation ? created : 0, owner),
    )
    if (building.entries.size % KEEP_ALIVE_KEYS === 0) context.keepAlive?.()
  }
  building.bytes += bytes - sessionOverhead
  recordResult(building, request.session, number, request.acked, kept)
  building.count += 1
  if (!isOfKind('client', request.session)) building.opened += 1
  building.responses.push({ respond, response: result, encoded: whole })
  building.responsesBytes += heldBytes + (whole === kept ? 0 : whole.byteLength)
  return true
}

/**
 * Returns the maximum number of unacknowledged results that a session may hold.
 *
 * Clients acknowledge results in order, so one lost response can cause a session to fill up. The client recovers by
 * sending an `outcome` request. Those requests get twice the limit, so that they still work in a full session.
 */
function unackedResultsMax(request: Request, { sessionResultsMax }: ExecutorOptions): number {
  return sessionResultsMax * (request.kind.type === 'outcome' ? 2 : headroomOf(request))
}

/**
 * Encodes a transaction's result. If encoding throws, discards the writes and returns a failure instead of crashing the
 * node.
 */
function encodeOrFail(ran: Execution, bytesMax: number): Execution & EncodedResult {
  const { result, writes, bytes } = ran
  try {
    const { whole, kept } = encodeResult(result, bytesMax)
    return { result, writes, bytes, whole, kept }
  } catch (error) {
    const failure = runWithoutWrites(failureOf(error))
    const { whole, kept } = encodeResult(failure.result, bytesMax)
    return { result: failure.result, writes: failure.writes, bytes: 0, whole, kept }
  }
}

/** The size of the result that would be recorded. */
function recordedResultBytes(ran: Execution, { options }: ExecutionContext): number {
  return encodeOrFail(ran, options.resultBytesMax).kept.byteLength
}

/**
 * Returns the failure for a transaction that does not fit into a decree. The message omits the transaction's size,
 * which may depend on data that the caller is not allowed to read.
 */
function tooLarge(bytesMax: number): Execution['result'] {
  return failed('limit_exceeded', `the transaction does not fit into a decree (${bytesMax} bytes)`)
}

/**
 * The number of keys to add to a batch between `keepAlive` calls. A huge transaction takes a while to add, and the node
 * must not appear dead in the meantime.
 */
const KEEP_ALIVE_KEYS = 4_096

/** Retry delay when storage is full. It equals the interval at which free space is measured. */
const STORAGE_FULL_RETRY_MS = 1_000

/** A result of up to this size is recorded in full, even if its session has reached its size limit. */
const GUARANTEED_RESULT_BYTES = 256

const SESSION_FULL = failed(
  'overloaded',
  'too many results of this session are held; its client must acknowledge those that it has received',
)

/**
 * The storage-full check ignores this many bytes of each result. Even a delete records a small result, and deletes must
 * still work when storage is full.
 */
const EXEMPT_RESULT_BYTES = 256

/**
 * Whether a transaction's writes and recorded result need more space than the transaction frees. Ignores tombstones, and
 * counters, which must not prevent a deletion.
 *
 * If the caller may not read a value, we pretend that overwriting it frees nothing. Otherwise the caller could learn
 * the value's size by testing which overwrites succeed when storage is full.
 */
function increasesStoredSize(
  writes: ReadonlyMap<string, Written>,
  resultBytes: number,
  layers: Layers,
  guard?: Guard,
): boolean {
  let more = Math.max(0, resultBytes - EXEMPT_RESULT_BYTES)
  for (const [key, { value }] of writes) {
    if (isCounter(key)) continue
    const before = guard?.mayRead(key) === false ? null : (layers.replacedEntry(key)?.value ?? null)
    more += storedBytes(key, value) - storedBytes(key, before)
  }
  return more > 0
}

function storedBytes(key: string, value: Value): number {
  return value === null ? 0 : entryBytes(key, value)
}
