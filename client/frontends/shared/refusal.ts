import { TOKEN_SUBJECT } from '../../../proto/wire/error-codes.ts'
import type { DecreeError } from '../../errors.ts'

/**
 * Whether a `not_allowed` error means that the access token itself is invalid, as opposed to lacking permission for the
 * operation. The cluster reports an invalid token either by closing the stream or, if the stream was opened before the
 * token was revoked, by rejecting each call.
 */
export function isInvalidTokenError(error: DecreeError): boolean {
  return error.subject === TOKEN_SUBJECT
}
