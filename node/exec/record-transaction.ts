import { isOfKind } from '../codec/session-name.ts'
import { assert } from '../core/assert.ts'
import { withAttributes } from '../store/index.ts'
import { type Attempt, DONE, FULL, respondUnrecorded } from './attempt.ts'
import type { ExecutionContext } from './host.ts'
import type { LeaderState } from './leader-state.ts'
import type { ExecutorOptions } from './options.ts'
import { resultBytes, sessionBytes } from './pending/layers.ts'
import { type Execution, failureOf, responseBytes, runWithoutWrites } from './programs/run-program.ts'
import { failed, headroomOf, type Request, type Respond } from './requests.ts'
import { type EncodedResult, encodeResult } from './sessions/result-encoding.ts'
import { recordedTotals, recordResult } from './sessions/session-records.ts'

/** Adds a transaction's writes and result to the batch being built. Changes nothing if they do not fit. */
export function record(
  leaderState: LeaderState,
  request: Request,
  number: number,
  ran: Execution,
  respond: Respond,
  context: ExecutionContext,
): Attempt {
  const { options } = context
  const { building } = leaderState.layers
  const heldBytes = responseBytes(ran.result)
  if (building.count > 0 && building.responsesBytes + heldBytes > options.responsesBytesMax) return FULL
  const held = recordedTotals(leaderState.layers, request.session)
  // Reject the request if its session holds too many results. The oldest unacknowledged request is exempt: clients
  // acknowledge results in order, so rejecting it would leave the session full forever.
  if (number > request.acked && held.count >= unackedResultsMax(request, options))
    return respondUnrecorded(leaderState, respond, SESSION_FULL)
  const room = Math.max(GUARANTEED_RESULT_BYTES, options.sessionBytesMax - held.bytes)
  const bytesMax = Math.min(options.resultBytesMax, room)
  let ending = encodeOrFail(ran, bytesMax)
  const sessionOverhead = building.sessions.has(request.session) ? 0 : sessionBytes(request.session)
  let bytes = ending.bytes + sessionOverhead + resultBytes(ending.kept)
  if (building.bytes + bytes > options.batchBytesMax) {
    if (building.count > 0) return FULL
    // The transaction is too large even for an empty batch, so it can never be proposed.
    ending = encodeOrFail(runWithoutWrites(tooLarge(options.batchBytesMax)), bytesMax)
    bytes = sessionOverhead + resultBytes(ending.kept)
  }
  const { result, writes, whole, kept } = ending
  const revision = writes.size > 0 ? building.revision + 1 : building.revision
  const reported = result.type === 'committed' ? result.revision : null
  assert(writes.size === 0 || reported === revision, 'writes commit at the reported revision', { reported, revision })
  // Nothing below throws, so the batch never contains a partial transaction.
  building.revision = revision
  let written = 0
  for (const [key, { value, version, expiresMs = 0, created = 0, owner = '' }] of writes) {
    leaderState.layers.put(
      key,
      withAttributes({ revision, version, value }, expiresMs, context.storesOwners ? created : 0, owner),
    )
    written += 1
    if (written % KEEP_ALIVE_KEYS === 0) context.keepAlive?.()
  }
  building.bytes += bytes - sessionOverhead
  recordResult(building, request.session, number, request.acked, kept)
  building.count += 1
  if (!isOfKind('client', request.session)) building.opened += 1
  building.responses.push({ respond, response: result, encoded: whole })
  building.responsesBytes += heldBytes + (whole === kept ? 0 : whole.byteLength)
  return DONE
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
export function recordedResultBytes(ran: Execution, { options }: ExecutionContext): number {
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

/** A result of up to this size is recorded in full, even if its session has reached its size limit. */
const GUARANTEED_RESULT_BYTES = 256

const SESSION_FULL = failed(
  'overloaded',
  'too many results of this session are held; its client must acknowledge those that it has received',
)
