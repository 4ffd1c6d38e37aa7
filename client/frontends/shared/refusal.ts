import { status } from '@grpc/grpc-js'
import type { DecreeError } from '../../errors.ts'

/** Within a stream, only the message distinguishes an invalid token from insufficient permissions. */
const TOKEN_WANTED = /^[^"]*(the access token is not valid|only be used with an access token)/i

/**
 * Whether a `not_allowed` error concerns the token itself rather than the operation. The cluster then closes the
 * connection's stream, or rejects each call on a stream that it accepted before the token was revoked.
 */
export function isAboutTheToken(error: DecreeError): boolean {
  if (error.readable !== undefined) return false
  for (let cause = error.cause; cause instanceof Error; cause = cause.cause) {
    if ('code' in cause && cause.code === status.UNAUTHENTICATED) return true
  }
  return TOKEN_WANTED.test(error.message)
}
