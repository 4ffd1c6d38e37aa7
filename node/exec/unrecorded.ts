import { isOfKind, sessionId } from '../codec/session-name.ts'
import type { ExecutionContext } from './host.ts'
import { tryAnswerFromRecord } from './recorded.ts'
import { failed, type Request, type Respond } from './requests.ts'
import type { Term } from './term.ts'

/**
 * Handles requests from callers with read-only access tokens. The cluster normally records the result of a write
 * request in its session, so that a retry gets the same response. For read-only callers it records nothing, so that
 * they cannot fill the disks.
 *
 * A token's permissions can change between a request and its retry, so two invariants must hold:
 *
 * - If a request was executed while the token allowed writes, a retry gets the recorded result.
 * - If a request was rejected without being recorded, it is never executed later. Its session was never stored, so if
 *   the token regains write access, a retry finds the session expired.
 */

/**
 * Unrecorded sessions are numbered from this value upwards. Recorded sessions use a revision as their number, and
 * revisions never get this high. The value still fits in 15 digits, which is the most that clients accept.
 */
export const FIRST_UNRECORDED = 900_000_000_000_000

/** Opens a session for a read-only caller without storing anything. */
export function openUnrecorded({ reads, layers }: Term, respond: Respond): boolean {
  // The leader serves sessions round-robin, so each caller needs its own session number to get a fair share. An
  // occasional duplicate does not affect correctness.
  reads.add(respond, { type: 'opened', session: FIRST_UNRECORDED + reads.arrived }, layers.unsettled)
  return true
}

/**
 * Handles a write request from a caller that may have lost write access since it opened its session. A retry still gets
 * its recorded result. A new request in such a client session fails with `session_expired`.
 *
 * Returns true if a response has been sent or queued, and false if the program should run.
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
  // Sessions of other kinds hold only one request, so just run the program. If it tries to write, it fails and nothing
  // is recorded. A retry may succeed later, but that is safe: like "storage full", the error promises only that this
  // attempt had no effect.
  if (!isOfKind('client', session)) return false
  term.reads.add(respond, WRITE_ACCESS_LOST, term.layers.unsettled)
  return true
}

/** Tells a read-only caller the outcome of one of its earlier requests. `number` is that request's sequence number. */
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
