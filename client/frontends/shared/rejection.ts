import { TOKEN_SUBJECT } from '../../../proto/wire/error-codes.ts'
import { DecreeError } from '../../errors.ts'

/**
 * Whether a `not_allowed` error was caused by an invalid or revoked access token, rather than by a missing permission.
 */
export function isInvalidTokenError(error: DecreeError): boolean {
  return error.subject === TOKEN_SUBJECT
}

/** The error for a client that should try again when other clients have finished. */
export function overloaded(why: string): DecreeError {
  return new DecreeError('overloaded', why, { retryAfterMs: 1_000 })
}

/** How many of a port's connections HTTP/1.1 streams may occupy. The rest are reserved for ordinary requests. */
export function streamsMaxOf(connectionsMax: number): number {
  return Math.floor(connectionsMax * 0.9)
}
