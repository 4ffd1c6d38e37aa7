import { TOKEN_SUBJECT } from '../../../proto/wire/error-codes.ts'
import type { DecreeError } from '../../errors.ts'

/**
 * Whether a `not_allowed` error means that the access token itself is invalid. Returns false if a valid token merely
 * lacks permission.
 *
 * The check covers both ways in which the cluster reports an invalid token. The cluster normally closes the stream. If
 * the token was revoked after the stream opened, it rejects individual calls.
 */
export function isInvalidTokenError(error: DecreeError): boolean {
  return error.subject === TOKEN_SUBJECT
}
