import type { IncomingHttpHeaders } from 'node:http'
import type { FastifyReply } from 'fastify'
import { withoutPosition } from '../../../lang/source.ts'
import { DecreeError } from '../../errors.ts'
import type { Parsed } from '../../json/value.ts'
import { encodeProgram, mayWrite } from '../../program/program.ts'
import type { CallOptions, ProgramResult } from '../../session/call.ts'
import type { Session } from '../../session/session.ts'
import type { SessionPool } from '../shared/session-pool.ts'
import { disconnectSignal } from './connections.ts'
import { executeOnce } from './once.ts'
import { HttpError, invalid } from './problem.ts'

/** Returns the request's access token, or an empty string if the request has none. */
export function tokenOf({ headers: { authorization } }: { readonly headers: IncomingHttpHeaders }): string {
  if (authorization === undefined) return ''
  const token = /^Bearer +([\x21-\x7e]+)$/i.exec(authorization)?.[1]
  if (token !== undefined) return token
  throw new HttpError('not_allowed', 401, 'the Authorization header must be "Bearer" followed by an access token.')
}

/** The parts of an HTTP request that are needed to call the node: its headers and its timeout. */
export interface TimedRequest {
  readonly headers: IncomingHttpHeaders
  readonly query: { readonly timeoutMs: number; readonly warnings?: boolean }
}

/**
 * Returns the `Idempotency-Key` header, if any. Quotes around the key are optional: the draft standard requires them,
 * but many clients omit them.
 */
function idempotencyKeyOf({ headers }: TimedRequest): string | undefined {
  const header = headers['idempotency-key']
  if (typeof header !== 'string') return undefined
  const key = header.trim().replace(/^"(.*)"$/, '$1')
  if (key !== '') return key
  throw invalid('the Idempotency-Key header must not be empty.')
}

/** The program that implements an HTTP request. */
export interface HttpProgram {
  readonly text: string
  readonly parameters: { readonly [name: string]: Parsed }
  /**
   * Identifies the program when we check that a retry matches the original request. Defaults to `text`. Built-in
   * programs need a stable name, because their text can change between releases.
   */
  readonly name?: string
  /**
   * True if the client supplied the program, false if it is built in. We strip source positions and parameter names
   * from a built-in program's errors, because the client never sees the source.
   */
  readonly isOfClient?: boolean
  /** Whether the `Idempotency-Key` header is honoured. Default true. */
  readonly isRepeatable?: boolean
  /** Whether the result must include the values that the program read. Default false. */
  readonly reads?: boolean
}

/**
 * Runs a program. With an `Idempotency-Key` header, retrying a write within ten minutes returns the original result. A
 * read-only program simply runs again.
 */
export async function runCall(
  sessions: SessionPool,
  request: TimedRequest,
  reply: Pick<FastifyReply, 'raw'>,
  { text, parameters, name = text, isOfClient = false, isRepeatable = true, reads = false }: HttpProgram,
): Promise<ProgramResult> {
  const { timeoutMs, warnings = true } = request.query
  const waiting = { timeoutMs, signal: disconnectSignal(reply) }
  const key = idempotencyKeyOf(request)
  return sessions.run(tokenOf(request), timeoutMs, async (pooled) => {
    try {
      const program = encodeProgram(text, parameters, !reads, isOfClient ? warnings : undefined)
      const writes = mayWrite(text)
      if (key === undefined || !isRepeatable || !writes) return await pooled.session.execute(program, writes, waiting)
      return await executeOnce(pooled, program, { key, name }, waiting)
    } catch (error) {
      throw isOfClient ? error : withoutProgramDetails(error)
    }
  })
}

/** Calls `read` with the session for the request's access token, and with the request's timeout and abort signal. */
export function runRead<T>(
  sessions: SessionPool,
  request: TimedRequest,
  reply: Pick<FastifyReply, 'raw'>,
  read: (session: Session, waiting: CallOptions) => Promise<T>,
): Promise<T> {
  const { timeoutMs } = request.query
  const waiting = { timeoutMs, signal: disconnectSignal(reply) }
  return sessions.run(tokenOf(request), timeoutMs, ({ session }) => read(session, waiting))
}

/**
 * Rewrites an error from a built-in program for an HTTP client, which has never seen the program. Removes the source
 * position, and replaces references such as `$key` with "the key".
 */
function withoutProgramDetails(error: unknown): unknown {
  if (!(error instanceof DecreeError)) return error
  const { code, outcome, position, retryAfterMs, readable } = error
  const message = withoutPosition(error.message).replace(
    /^(?:the parameter )?\$(\w+)(?: is an? [^,]*, which| is the [^,]*, which)?/,
    'the $1',
  )
  if (message === error.message && position === undefined) return error
  return new DecreeError(code, message, { outcome, retryAfterMs, readable, cause: error })
}
