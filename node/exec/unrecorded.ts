import { isOfKind, sessionId } from '../codec/session-name.ts'
import type { ExecutionContext } from './host.ts'
import { tryAnswerFromRecord } from './recorded.ts'
import { failed, type Request, type Respond } from './requests.ts'
import type { Term } from './term.ts'

/**
 * Handles requests from callers with read-only access tokens. These callers must not be able to fill the disks, so the
 * cluster stores neither their sessions nor their results.
 *
 * Retries need care, because a token's permissions can change between attempts:
 *
 * - If the token loses write access, a request that has already run must still get its recorded result.
 * - If the token gains write access, a request that was rejected must not run after all. The caller's session was never
 *   stored, so the retry fails as if the session had expired.
 */

/**
 * Unrecorded sessions are numbered from this value upwards. Recorded sessions use a revision as their number, and
 * revisions never get this high. The value still fits in 15 digits, which is the most that clients accept.
 */
export const FIRST_UNRECORDED = 900_000_000_000_000

/** Opens a session for a read-only caller without storing anything. */
export function openUnrecorded({ reads, layers }: Term, respond: Respond): boolean {
  // Vary the session number, because the leader serves sessions round-robin. Two callers may occasionally get the same
  // number, but that only affects fairness.
  reads.add(respond, { type: 'opened', session: FIRST_UNRECORDED + reads.arrived }, layers.unsettled)
  return true
}

/**
 * Handles a write request from a read-only caller. Returns true if the request was answered, or false if the program
 * should run.
 *
 * The caller may have opened its session while it could still write. In that case, a retry gets its recorded result,
 * and a new request fails with `session_expired`.
 */
export function tryAnswerWithoutRunning(
  term: Term,
  request: Request,
  respond: Respond,
  context: ExecutionContext,
): boolean {
  const { session, number } = request
  if (isUnrecorded(session)) return false
  if (tryAnswerFromRecord(term, session, number, respond, context)) return true
  // In a single-request session, just run the program. It fails if it tries to write. We do not record that failure, so
  // a retry could succeed later. This is safe, because the error promises only that this attempt had no effect.
  if (!isOfKind('client', session)) return false
  term.reads.add(respond, WRITE_ACCESS_LOST, term.layers.unsettled)
  return true
}

/** Answers a read-only caller that asks what happened to its earlier request `number`. */
export function outcomeUnrecorded(
  term: Term,
  { session }: Request,
  number: number,
  respond: Respond,
  context: ExecutionContext,
): boolean {
  const hasNoRecord = isUnrecorded(session)
  if (!hasNoRecord && tryAnswerFromRecord(term, session, number, respond, context)) return true
  term.reads.add(respond, hasNoRecord ? NEVER_EXECUTED : WRITE_ACCESS_LOST, term.layers.unsettled)
  return true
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
