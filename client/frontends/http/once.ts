import { createHash } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import type { ServiceError } from '@grpc/grpc-js'
import { isModule } from '../../../lang/parse/header.ts'
import {
  type ExecuteRequest,
  type Failed,
  Program,
  type Response,
  StoreClient,
} from '../../../proto/gen/decree/v1/store.ts'
import { DecreeError, type ErrorCode, errorCode, isCompileError } from '../../errors.ts'
import { CHANNEL_OPTIONS } from '../../limits.ts'
import { programOf, unexpectedResponse } from '../../program/requests.ts'
import { checkStart, type ProgramResult, programBytes } from '../../session/call.ts'
import { statusToEnding } from '../../session/grpc.ts'
import { legacySubject } from '../../session/legacy-errors.ts'
import { unary } from '../../session/unary.ts'
import { encodeValue } from '../../value.ts'
import { asString } from '../../wire/parts.ts'
import type { PooledSession } from '../shared/session-pool.ts'
import { HttpError } from './problem.ts'

/** How long we wait for a node to respond before trying another node, in ms. */
const ATTEMPT_TIMEOUT_MS = 2_000
/** The delay between attempts while there is no leader, in ms. */
const RETRY_MS = 50

/**
 * Errors that are worth retrying. Retrying is safe, because the request id ensures that the program executes at most
 * once.
 */
const TRANSIENT_ERRORS: ReadonlySet<ErrorCode> = new Set(['unreachable', 'overloaded', 'closed', 'timeout'])

/** The timeout and abort signal of an HTTP request. */
export interface WaitOptions {
  readonly timeoutMs: number
  /** Fires when the HTTP client disconnects. */
  readonly signal: AbortSignal
}

/**
 * The program that claims an idempotency key. It returns `$request`, the digest of the HTTP request. The cluster
 * remembers the first result for each idempotency key, so later claims receive the first request's digest.
 *
 * The dummy `delete` is needed because the cluster does not remember the results of read-only programs.
 */
const CLAIM = 'for key in [] { delete key; } return $request;'

/**
 * Executes a program, using the caller's `Idempotency-Key` to detect retries. For ten minutes, a retry on any node
 * returns the original result. Idempotency keys are scoped to the access token.
 *
 * `name` identifies the program. Throws an `HttpError` if the key was already used with a different program or
 * different parameters.
 */
export async function executeOnce(
  pooled: PooledSession,
  program: Program,
  { key, name }: { readonly key: string; readonly name: string },
  waiting: WaitOptions,
): Promise<ProgramResult> {
  checkStart(programBytes(program), waiting.signal)
  const request = digestOf(name, program)
  const execute = retryingExecutor(pooled, waiting)
  // Include the access token in the id, so that callers with different tokens never share a result, even if they use
  // the same idempotency key.
  const id = digest(JSON.stringify([pooled.token, key]))
  const claim = await execute(programOf(CLAIM, { request: encodeValue(request, 'request') }), id)
  const owner = asString(claim.value.value)
  if (owner === undefined) throw unexpectedResponse('a claim')
  if (owner !== request) {
    const detail =
      'Another request has used this Idempotency-Key within the last ten minutes. Each request needs a new one.'
    throw new HttpError('key_reused', 422, detail)
  }
  // The idempotency key becomes reusable slightly before the stored result expires. Include the request's digest in the
  // id, so that a different request with the same key cannot receive our result.
  return execute(program, `${id}.${request}`)
}

function digestOf(name: string, { parameters }: Program): string {
  const sorted = [...parameters].sort((a, b) => (a.name < b.name ? -1 : 1))
  return digest(Program.encode({ text: name, parameters: sorted }).finish())
}

function digest(data: string | Uint8Array): string {
  return createHash('sha256').update(data).digest('base64url')
}

/**
 * Returns a function that executes a program with a given request id. The function retries with the same id, switching
 * nodes as needed. It throws a `DecreeError` if the failure is permanent or the deadline passes.
 */
export function retryingExecutor({ session, credentials }: PooledSession, { timeoutMs, signal }: WaitOptions) {
  const untilMs = performance.now() + timeoutMs
  /** The presumed leader. */
  let address = session.routes.leader.address

  /** Sends the request to one node. If there is no response, returns a failure that says why. */
  const ask = async (request: ExecuteRequest): Promise<Response['kind']> => {
    const client = new StoreClient(address, credentials, CHANNEL_OPTIONS)
    const waiting = { timeoutMs: Math.min(request.timeoutMs, ATTEMPT_TIMEOUT_MS), signal }
    try {
      return (await unary<Response>((...rest) => client.execute(request, ...rest), waiting)).kind
    } catch (cause) {
      const { error, fatal, arrived } = statusToEnding(address, cause as ServiceError)
      if (fatal) throw error
      const { code, message } = error
      return { $case: 'failed', value: { code, message, unknown: arrived, position: undefined, retryAfterMs: 0 } }
    } finally {
      client.close()
    }
  }

  return async (program: Program, requestId: string): Promise<ProgramResult> => {
    let lastFailure = 'there is no leader'
    let wasRedirected = false
    // Whether an earlier attempt may have run the program. If so, even a compile error leaves the outcome unknown:
    // during an upgrade, one leader may run a program that the next leader cannot compile.
    //
    // Modules are known to have compiled before, so a compile error in a module suggests such an upgrade. This HTTP
    // request could itself be a retry, so for modules the flag starts out true.
    let mayHaveRun = isModule(program.text)
    for (;;) {
      const leftMs = untilMs - performance.now()
      if (leftMs <= 0 || signal.aborted) break
      const kind = await ask({ program, timeoutMs: Math.ceil(leftMs), requestId })
      if (kind?.$case === 'committed' || kind?.$case === 'aborted') return kind
      if (kind?.$case === 'failed') {
        lastFailure = kind.value.message
        mayHaveRun ||= kind.value.unknown
        await waitBeforeRetry(kind.value, untilMs, mayHaveRun)
      } else if (kind?.$case === 'redirect') {
        const { address: named } = kind.value
        // Follow a redirect immediately, but never twice in a row. Two nodes that name each other as leader would
        // otherwise cause a busy loop.
        if (named !== '' && named !== address && !wasRedirected) {
          address = named
          wasRedirected = true
          continue
        }
      }
      wasRedirected = false
      await pause(RETRY_MS)
      const { all, leader } = session.routes
      const next = all.findIndex((server) => server.address === address) + 1
      address = (all[next % all.length] ?? leader).address
    }
    const why = `no answer within the deadline (${lastFailure})`
    const remedy = 'to find out its outcome, repeat the request with the same Idempotency-Key'
    throw new DecreeError('timeout', `${why}; ${remedy}`, { outcome: 'unknown' })
  }
}

/** Waits for the delay that the node requested. Throws if a retry would also fail, or would miss the deadline. */
async function waitBeforeRetry(failed: Failed, untilMs: number, mayHaveRun: boolean) {
  const { code: name, message, unknown, position, retryAfterMs, readable } = failed
  const code = errorCode(name)
  // A leader on an older version rejects newer syntax before it looks for a recorded result. It can therefore report a
  // compile error for a request that the previous leader already ran.
  const outcome = unknown || (mayHaveRun && isCompileError(code)) ? 'unknown' : 'none'
  if (!TRANSIENT_ERRORS.has(code)) {
    const subject = failed.subject ?? legacySubject(code, message)
    throw new DecreeError(code, message, { outcome, position, readable: readable?.prefixes, subject })
  }
  if (retryAfterMs > untilMs - performance.now()) throw new DecreeError(code, message, { outcome, retryAfterMs })
  await pause(retryAfterMs)
}
