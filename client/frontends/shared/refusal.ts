import { TOKEN_SUBJECT } from '../../../proto/wire/error-codes.ts'
import type { DecreeError } from '../../errors.ts'

/**
 * Whether a `not_allowed` error means that the access token itself is invalid. Returns false if a valid token merely
 * lacks permission.
 *
 * The cluster normally reports an invalid token by closing the stream. If the token is revoked while the stream is
 * open, the cluster rejects individual calls instead. This function recognizes both errors.
 */
export function isInvalidTokenError(error: DecreeError): boolean {
  return error.subject === TOKEN_SUBJECT
}
