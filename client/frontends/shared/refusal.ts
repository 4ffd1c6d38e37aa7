import { status } from '@grpc/grpc-js'
import type { DecreeError } from '../../errors.ts'

/** Within a stream, nodes distinguish an invalid token from one with too few rights only by the message. */
const TOKEN_WANTED = /^[^"]*(the access token is not valid|only be used with an access token)/i

/**
 * Whether an error with the code `not_allowed` is about the token itself, not only about what is done with it. The cluster then ends
 * the stream of the connection, or rejects each call of a stream that it had accepted before the token was revoked.
 */
export function isAboutTheToken(error: DecreeError): boolean {
  if (error.readable !== undefined) return false
  for (let cause = error.cause; cause instanceof Error; cause = cause.cause) {
    if ('code' in cause && cause.code === status.UNAUTHENTICATED) return true
  }
  return TOKEN_WANTED.test(error.message)
}
