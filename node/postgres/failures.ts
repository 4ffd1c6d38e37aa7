import { reasonOf } from '../../proto/util/reason.ts'
import type { ErrorCode } from '../codec/result.ts'

/**
 * Thrown when a database cannot be used as a store. The message explains how to fix the problem, and never contains a
 * password.
 */
export class PostgresRejection extends Error {
  override readonly name = 'PostgresRejection'
  readonly code: ErrorCode

  constructor(code: ErrorCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause })
    this.code = code
  }
}

/** The connection was lost before the server responded. */
export class ConnectionLost extends Error {
  override readonly name = 'ConnectionLost'
}

/**
 * What a statement's error means for its transaction:
 *
 * - `conflict`: the transaction conflicted with another and had no effect. It should be retried.
 * - `lost`: the connection broke.
 * - `failed`: a retry would fail too.
 */
export type FailureKind = 'conflict' | 'lost' | 'failed'

/**
 * The SQLSTATE codes that indicate a conflict:
 *
 * - 40001: serialization failure
 * - 40P01: deadlock
 * - 55P03: lock not available
 * - 23505: unique violation, caused by concurrent inserts of the same key
 */
const CONFLICT_CODES: ReadonlySet<string> = new Set(['40001', '40P01', '55P03', '23505'])

/**
 * The SQLSTATE codes and code prefixes that are treated as a lost connection:
 *
 * - 08: connection exception
 * - 57P: server shutdown, crash or terminated connection
 * - 53300: too many connections
 * - 25P03: idle-in-transaction timeout
 * - 25006: the server has become a standby
 * - 40003: result unknown (CockroachDB)
 * - 58C: a range or another node is unavailable (CockroachDB)
 */
const CONNECTION_LOST_CODES: readonly string[] = ['08', '57P', '53300', '25P03', '25006', '40003', '58C']

export function failureKindOf(error: unknown): FailureKind {
  if (error instanceof ConnectionLost || isStatementMismatch(error)) return 'lost'
  if (error instanceof PostgresRejection) return error.code === 'unreachable' ? 'lost' : 'failed'
  const code = sqlStateOf(error)
  // An error without an SQLSTATE code indicates a bug in Decree.
  if (code === null) return 'failed'
  if (CONFLICT_CODES.has(code)) return 'conflict'
  return CONNECTION_LOST_CODES.some((loss) => code.startsWith(loss)) ? 'lost' : 'failed'
}

/** Whether a prepared statement is missing or already exists, because a pooler has switched the connection behind ours. */
export function isStatementMismatch(error: unknown): boolean {
  return ['26000', '42P05'].includes(sqlStateOf(error) ?? '')
}

/** Whether a transaction may have taken effect, although `error` was thrown after its COMMIT had been sent. */
export function isAmbiguous(error: unknown, { mayFailAfterCommit }: { readonly mayFailAfterCommit: boolean }): boolean {
  const failure = failureKindOf(error)
  return failure === 'lost' || (failure === 'failed' && mayFailAfterCommit)
}

/** Returns the error's SQLSTATE code, or null if the error did not come from the server. */
export function sqlStateOf(error: unknown): string | null {
  if (!(error instanceof Error) || !('code' in error) || !('severity' in error)) return null
  return typeof error.code === 'string' ? error.code : null
}

/**
 * Whether a connection failed because of TLS: a bad certificate, an unreadable certificate file, or a server without
 * TLS. Retrying does not help in these cases.
 *
 * We assume that a code with an underscore, such as `CERT_HAS_EXPIRED`, is a certificate error. System call errors are
 * handled first, because their codes can have an underscore too (`EAI_AGAIN`).
 */
export function isTlsError(error: unknown): boolean {
  if (!(error instanceof Error)) return false
  const { code, syscall } = error as NodeJS.ErrnoException
  if (syscall !== undefined) return syscall === 'open' || (syscall === 'read' && code === 'EISDIR')
  return code?.includes('_') === true || /not support SSL/.test(error.message)
}

/** Describes the error as a sentence fragment, without a final period. */
export function describeDatabaseError(error: unknown): string {
  // If connecting fails for all of a host's addresses, the resulting `AggregateError` has no message, so use its first
  // error.
  const first = error instanceof AggregateError ? (error.errors[0] as unknown) : error
  return reasonOf(first).replace(/\.$/, '')
}

/** The SQLSTATE code for a missing privilege. */
export const INSUFFICIENT_PRIVILEGE = '42501'

/** The revision counter must be raised or an epoch recorded, but the server or the user is read-only. */
export class AwaitingWriter extends PostgresRejection {
  constructor() {
    super(
      'not_allowed',
      'after a failover, a restart or VACUUM FULL, a process that can write to all tables must connect first.',
    )
  }
}
