// Servers do not announce their features. The client recognizes an older server by the way it rejects a request.
import { DRY_RUN_PREFIX } from '../../proto/wire/modules.ts'
import { DecreeError, type ErrorCode } from '../errors.ts'
import { writesIn } from '../program/dry-run.ts'
import type { ProgramResult } from '../session/call.ts'

/** Converts an error with the given code to `version_mismatch`. Returns other errors unchanged. */
export function explainOldServer<E>(error: E, feature: string, code: ErrorCode = 'syntax_error'): E | DecreeError {
  if (!(error instanceof DecreeError) || error.code !== code) return error
  const details = { outcome: error.outcome, requestId: error.requestId, cause: error }
  return new DecreeError('version_mismatch', `the servers are too old for ${feature}; upgrade them`, details)
}

/** Awaits a call whose program uses syntax that older servers do not know. They cause a `version_mismatch`. */
export function requireFeature<T>(feature: string, call: Promise<T>): Promise<T> {
  return call.catch((error: unknown) => Promise.reject(explainOldServer(error, feature)))
}

/** Awaits a call whose program uses `ttl`. Throws `version_mismatch` if the servers do not support `ttl`. */
export function requireTtlSupport<T>(call: Promise<T>): Promise<T> {
  return requireFeature('keys that expire, and for locks', call)
}

/** Awaits the response to a dry run. Throws `version_mismatch` if an older node rejected it or dropped its writes. */
export async function requireDryRuns(response: Promise<ProgramResult>): Promise<ProgramResult> {
  try {
    const result = await response
    if (result.$case === 'aborted' || writesIn(result) !== undefined) return result
  } catch (error) {
    // Only a node that takes the prefix for a part of the program quotes it.
    const isOld = error instanceof DecreeError && error.code === 'syntax_error' && error.position?.line === 1
    if (!isOld || !error.message.includes(DRY_RUN_PREFIX.trim())) throw error
  }
  throw new DecreeError('version_mismatch', 'the servers are too old for dry runs; upgrade all nodes')
}
