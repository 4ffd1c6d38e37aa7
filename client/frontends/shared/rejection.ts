import { TOKEN_SUBJECT } from '../../../proto/wire/error-codes.ts'
import type { DecreeError } from '../../errors.ts'

/**
 * Whether a `not_allowed` error was caused by an invalid or revoked access token, rather than by a missing permission.
 */
export function isInvalidTokenError(error: DecreeError): boolean {
  return error.subject === TOKEN_SUBJECT
}
