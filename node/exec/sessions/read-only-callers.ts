import { isOfKind, sessionId } from '../../codec/session-name.ts'
import { type Attempt, DONE, respondUnrecorded } from '../attempt.ts'
import type { ExecutionContext } from '../host.ts'
import type { LeaderState } from '../leader-state.ts'
import { failed, type Request, type Respond } from '../requests.ts'
import { tryRespondFromRecord } from './retries.ts'

/**
 * Handles requests from callers with read-only access tokens. These callers must not be able to use up disk space, so
 * the cluster stores neither their sessions nor their results.
 *
 * Retries need care, because a token's permissions can change between attempts:
 *
 * - If the token loses write access, a request that has already run must still get its recorded result.
 * - If the token gains write access, a rejected request must not succeed on retry. This rule holds because writes
 *   require a stored session, and the caller has none.
 */

/**
 * Unrecorded sessions are numbered from this value upwards. Recorded sessions use a revision as their number, and
 * revisions never get this high. The value still fits in 15 digits, which is the most that clients accept.
 */
export const FIRST_UNRECORDED = 900_000_000_000_000

/** Opens a session for a read-only caller without storing anything. */
export function openUnrecorded(leaderState: LeaderState, respond: Respond): Attempt {
  // Assign each caller a different session number, because the leader schedules requests round-robin by session. An
  // occasional duplicate number affects fairness but not correctness.
  const session = FIRST_UNRECORDED + leaderState.reads.arrived
  return respondUnrecorded(leaderState, respond, { type: 'opened', session })
}

/**
 * Handles a write request from a read-only caller. Returns true if the request was answered, or false if the program
 * should run.
 *
 * The caller may have lost write access after opening its session. In that case, retries get the recorded result, and
 * new requests fail with `session_expired`.
 */
export function tryRespondWithoutRunning(
  leaderState: LeaderState,
  request: Request,
  respond: Respond,
  context: ExecutionContext,
): boolean {
  const { session, number } = request
  if (isUnrecorded(session)) return false
  if (tryRespondFromRecord(leaderState, session, number, respond, context)) return true
  // The caller is read-only, so the program will fail if it tries to write. In a single-request session, we can rely on
  // that failure and let the program run. In a client session, we report the session as expired instead, because a
  // rejected request must never succeed on retry.
  if (!isOfKind('client', session)) return false
  respondUnrecorded(leaderState, respond, WRITE_ACCESS_LOST)
  return true
}

/** Reports the outcome of an earlier request to a read-only caller. `number` identifies that request. */
export function outcomeUnrecorded(
  leaderState: LeaderState,
  { session }: Request,
  number: number,
  respond: Respond,
  context: ExecutionContext,
): Attempt {
  if (isUnrecorded(session)) return respondUnrecorded(leaderState, respond, NEVER_EXECUTED)
  if (tryRespondFromRecord(leaderState, session, number, respond, context)) return DONE
  return respondUnrecorded(leaderState, respond, WRITE_ACCESS_LOST)
}

function isUnrecorded(session: string): boolean {
  return isOfKind('client', session) && Number.parseInt(sessionId(session), 10) >= FIRST_UNRECORDED
}

export const NEVER_EXECUTED = failed('cancelled', 'the request was never executed, and never will be')

const WRITE_ACCESS_LOST = failed(
  'session_expired',
  'the session was opened while the access token could still write; open another one',
  'unknown',
)
