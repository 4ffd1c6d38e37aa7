import { hash } from 'node:crypto'
import { isModule } from '../../../lang/parse/header.ts'
import { Program } from '../../../proto/gen/decree/v1/store.ts'
import { encodeToSharedBuffer } from '../../../proto/wire/encode.ts'
import { REQUEST_ID_SUBJECT } from '../../../proto/wire/error-codes.ts'
import { copyError, DecreeError, isCompileError } from '../../errors.ts'
import type { CallOptions, ProgramResult } from '../../session/call.ts'
import type { PooledSession } from '../shared/session-pool.ts'
import { HttpError } from './problem.ts'

/**
 * Executes a program, using the caller's `Idempotency-Key` to detect retries. For ten minutes, a retry on any node
 * returns the original result. Idempotency keys are scoped to the access token.
 *
 * `name` identifies the program. Throws an `HttpError` if the key was already used with a different program or
 * different parameters.
 */
export async function executeOnce(
  { session, token }: Pick<PooledSession, 'session' | 'token'>,
  program: Program,
  { key, name }: { readonly key: string; readonly name: string },
  waiting: CallOptions,
): Promise<ProgramResult> {
  // Every release must compute the same two hashes, because a retry may reach a node of any version.
  const id = hash('sha256', JSON.stringify([token, key]), 'base64url')
  const parameters = program.parameters.toSorted((a, b) => (a.name < b.name ? -1 : 1))
  const request = encodeToSharedBuffer((writer) => Program.encode({ text: name, parameters }, writer))
  const fingerprint = hash('sha256', request, 'base64url')
  try {
    return await session.execute({ $case: 'idempotent', value: { program, id, fingerprint } }, true, waiting)
  } catch (error) {
    throw error instanceof DecreeError ? explain(error, program) : error
  }
}

function explain(error: DecreeError, { text }: Program): Error {
  const { code, subject, message } = error
  if (code === 'invalid_argument' && subject === REQUEST_ID_SUBJECT) {
    const detail =
      'another request has used this Idempotency-Key within the last ten minutes. Each request needs a new one.'
    return new HttpError('key_reused', 422, detail)
  }
  if (code === 'timeout') {
    const remedy = 'to find out its outcome, repeat the request with the same Idempotency-Key'
    return new DecreeError(code, `${message}; ${remedy}`, { outcome: 'unknown', cause: error })
  }
  // A module is known to have compiled before, so an upgraded leader may have run an earlier HTTP request with this key.
  return isCompileError(code) && isModule(text) ? copyError(error, { outcome: 'unknown' }) : error
}
