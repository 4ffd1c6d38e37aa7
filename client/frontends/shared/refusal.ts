import { TOKEN_SUBJECT } from '../../../proto/wire/error-codes.ts'
import type { DecreeError } from '../../errors.ts'

/**
 * Whether a `not_allowed` error concerns the token itself rather than the operation. The cluster then closes the
 * connection's stream, or rejects each call on a stream that it accepted before the token was revoked.
 */
export function isAboutTheToken(error: DecreeError): boolean {
  return error.subject === TOKEN_SUBJECT
}
