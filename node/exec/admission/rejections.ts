import { isOfKind } from '../../codec/session-name.ts'
import type { LeaderState } from '../leader-state.ts'
import { parameterFailure } from '../programs/run-program.ts'
import { type Failure, failed, type Request } from '../requests.ts'
import { isRead, type Work, type WorkQueue } from '../scheduling/work-queue.ts'

/** The leader as reported to clients. */
export interface Leader {
  readonly id: string
  /** `host:port` */
  readonly address: string
}

/** Runs the checks that depend only on the request itself. Returns a failure, or null if the request is valid. */
export function validateRequest(work: Work): Failure | null {
  const { request, program } = work
  const { session, number, kind } = request
  if (kind.type === 'call' && kind.mode === 'undeclared' && !kind.isDryRun && isOfKind('client', session)) {
    return failed('version_mismatch', 'this client is too old to call stored programs safely; upgrade it')
  }
  const failure = kind.type === 'program' && program !== null ? parameterFailure(program, kind.parameters) : null
  const hasSession = session !== '' && !isOfKind('reads', session)
  if (failure !== null || hasSession || kind.type === 'open' || isRead(work)) return failure
  return failed('protocol_error', `request ${number} has no session; open one first.`)
}

/** Builds an `overloaded` failure. `waitMs` is the expected time until a retry can succeed, or 0 if unknown. */
export function overloadedFailure(why: string, waitMs: number): Failure {
  const retryAfterMs = Math.ceil(Math.min(RETRY_MS_MAX, Math.max(RETRY_MS_MIN, waitMs)))
  return { ...failed('overloaded', `${why}; try again in ${retryAfterMs} ms`), retryAfterMs }
}

export const PARSER_EXITED = failed(
  'internal',
  'the program could not be parsed: the parser of this node exited unexpectedly',
)

/**
 * Bounds on the retry delay suggested to clients. With shorter delays, the node would be busy rejecting retries. With
 * longer delays, it could sit idle.
 */
const RETRY_MS_MIN = 50
const RETRY_MS_MAX = 1_000

/**
 * A request is rejected if its estimated wait exceeds this fraction of the time left until its deadline. The fraction
 * is below 1 because the estimate is an average, and actual waits can be longer.
 */
const DEADLINE_FRACTION_MAX = 0.5

/**
 * Decides whether to admit a new request. Returns null to admit it, or an `overloaded` failure to reject it. A rejected
 * request has no effect.
 *
 * An idle leader admits every request. A busy leader admits a request only if it is expected to start within
 * `waitMsMax` and finish within half the time left until its deadline. Renewals are usually exempt.
 */
export function checkExpectedWait(
  leaderState: LeaderState,
  queue: WorkQueue,
  request: Request,
  waitMsMax: number,
  nowMs: number,
): Failure | null {
  const executed = leaderState.pending
  if (executed + queue.length === 0) {
    leaderState.waitEstimator.begin(nowMs)
    return null
  }
  if (queue.isExempt(request)) return null
  const waiting = queue.ahead(request)
  const waitMs = leaderState.waitEstimator.expectedMs(waiting)
  const responseMs = leaderState.waitEstimator.expectedMs(executed + waiting)
  if (waitMs <= waitMsMax && responseMs <= Math.max(0, request.deadlineMs - nowMs) * DEADLINE_FRACTION_MAX) return null
  return overloadedFailure(`the queued requests will take about ${Math.ceil(responseMs)} ms`, responseMs)
}
