import { isNativeError } from 'node:util/types'

/**
 * Returns the message of a thrown value. `instanceof Error` alone would miss errors from another JavaScript realm, such
 * as Node's own errors under Jest, so `isNativeError` is checked too.
 */
export function reasonOf(thrown: unknown): string {
  return thrown instanceof Error || isNativeError(thrown) ? thrown.message : String(thrown)
}
