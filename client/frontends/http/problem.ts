import { STATUS_CODES } from 'node:http'
import { AdminRejection } from '../../admin/leader-client.ts'
import { DecreeError, type ErrorCode, type LogLine, type Note, type Position } from '../../errors.ts'
import { isInvalidTokenError } from '../shared/rejection.ts'

/** The HTTP-specific error codes that supplement `ErrorCode`, with their statuses. */
export const HTTP_ONLY = {
  not_found: 404,
  refused: 409,
  needs_confirmation: 409,
  precondition_failed: 412,
  key_reused: 422,
} as const

type ProblemCode = keyof typeof HTTP_ONLY | ErrorCode

/**
 * An RFC 9457 error response, extended with the fields of `DecreeError`. `title` is the HTTP status text, as the RFC
 * recommends for responses that have no `type` field.
 */
export interface Problem {
  readonly status: number
  readonly title: string
  readonly code: string
  readonly detail: string
  readonly outcome: 'none' | 'unknown'
  readonly retryable: boolean
  readonly retryAfterMs?: number | undefined
  readonly position?: Position | undefined
  readonly notes?: readonly Note[] | undefined
  readonly logs?: readonly LogLine[] | undefined
  readonly profile?: DecreeError['profile']
  readonly readable?: readonly string[] | undefined
  readonly subject?: string | undefined
  readonly indexHash?: string | undefined
  /** For a failed precondition, the key's revision, or 0 if the key does not exist. */
  readonly revision?: number
}

/** Thrown by route handlers to send an error response. */
export class HttpError extends Error {
  readonly problem: Problem

  constructor(code: ProblemCode, httpStatus: number, detail: string, more: Pick<Problem, 'revision'> = {}) {
    super(detail)
    const title = titleOf(httpStatus)
    this.problem = { status: httpStatus, title, code, detail, outcome: 'none', retryable: false, ...more }
  }
}

export function invalid(detail: string): HttpError {
  return new HttpError('invalid_argument', 400, detail)
}

/** The HTTP status for each `DecreeError` code. An `HttpError` specifies its own status, which may differ. */
export const STATUSES: Readonly<Record<ErrorCode, number>> = {
  syntax_error: 400,
  unknown_name: 400,
  type_error: 400,
  overflow: 400,
  division_by_zero: 400,
  limit_exceeded: 413,
  invalid_key: 400,
  invalid_argument: 400,
  missing_parameter: 400,
  unknown_parameter: 400,
  unknown_program: 404,
  unknown_index: 404,
  duplicate: 409,
  not_allowed: 403,
  timeout: 504,
  // 499 is "Client Closed Request". A call is cancelled only when its HTTP client has disconnected.
  cancelled: 499,
  unreachable: 503,
  overloaded: 503,
  session_expired: 503,
  settled: 500,
  compacted: 410,
  future_revision: 400,
  closed: 503,
  protocol_error: 502,
  version_mismatch: 502,
  internal: 500,
  conflict: 409,
}

/** Converts any error thrown by a route handler to an error response. */
export function problemOf(thrown: unknown): Problem {
  if (thrown instanceof HttpError) return thrown.problem
  if (thrown instanceof AdminRejection) return new HttpError('refused', 409, thrown.message).problem
  const error = DecreeError.from(thrown)
  const { code, message: detail, outcome, retryable, retryAfterMs, position, notes, readable, subject } = error
  const httpStatus = code === 'not_allowed' && isInvalidTokenError(error) ? 401 : STATUSES[code]
  const title = titleOf(httpStatus)
  const { indexHash, logs, profile } = error
  const optional = { retryAfterMs, position, notes, readable, subject, indexHash, logs, profile }
  return { status: httpStatus, title, code, detail, outcome, retryable, ...optional }
}

/** These errors can occur before the cluster has checked whether the request is a duplicate. */
const ERRORS_BEFORE_DEDUPLICATION: ReadonlySet<string> = new Set([
  'timeout',
  'overloaded',
  'unreachable',
  'closed',
  'protocol_error',
  'version_mismatch',
])

/**
 * Adjusts the error response for a request with an `Idempotency-Key`. Such a request may be a retry of an attempt that
 * succeeded. If the error could have occurred before the cluster checked for duplicates, we report the outcome as
 * `unknown`.
 */
export function problemOfRetry(problem: Problem): Problem {
  const isOpen = ERRORS_BEFORE_DEDUPLICATION.has(problem.code) || problem.status === 401
  return isOpen ? { ...problem, outcome: 'unknown' } : problem
}

function titleOf(httpStatus: number): string {
  return STATUS_CODES[httpStatus] ?? 'Client Closed Request'
}
