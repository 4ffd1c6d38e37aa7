import { hash } from 'node:crypto'
import { calledName } from '../../../lang/module/names.ts'
import { isModule } from '../../../lang/parse/header.ts'
import { Program } from '../../../proto/gen/decree/v1/store.ts'
import { encodeToSharedBuffer } from '../../../proto/wire/encode.ts'
import { REQUEST_ID_SUBJECT } from '../../../proto/wire/error-codes.ts'
import { READ_ONLY_PREFIX } from '../../../proto/wire/modules.ts'
import { copyError, DecreeError, isCompileError } from '../../errors.ts'
import type { CallOptions, ProgramResult } from '../../session/call.ts'
import { Deadline } from '../../session/deadline.ts'
import type { Session } from '../../session/session.ts'
import { decodeValue } from '../../value.ts'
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
  const deadline = new Deadline(waiting)
  try {
    const result = await session.execute({ $case: 'idempotent', value: { program, id, fingerprint } }, true, waiting)
    const mayBeLost = result.$case === 'committed' ? !result.value.complete : decodeValue(result.value.value) === null
    return mayBeLost ? await readAgain(session, program, result, deadline) : result
  } catch (error) {
    throw error instanceof DecreeError ? explain(error, program) : error
  }
}

/**
 * Runs a stored program again if it only reads, because its result was too large to be kept. Otherwise returns `kept`.
 *
 * We cannot begin with this read. A deployment may have replaced a program that wrote, and only the record shows that
 * an earlier attempt has committed. For the same reason, the read must not change the status.
 */
async function readAgain(
  session: Session,
  program: Program,
  kept: ProgramResult,
  deadline: Deadline,
): Promise<ProgramResult> {
  const name = calledName(program.text)
  if (name === undefined) return kept
  try {
    const read = await session.execute(
      { ...program, text: `${READ_ONLY_PREFIX}call ${name}` },
      false,
      deadline.options(),
    )
    return read.$case === kept.$case ? read : kept
  } catch (error) {
    if (error instanceof DecreeError) return kept
    throw error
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
