import type { BinaryWriter } from '@bufbuild/protobuf/wire'
import type { ResponseHeader } from '../../../proto/gen/etcd.ts'
import { encodeProgram, mayWrite, type Parameters } from '../../program/program.ts'
import { stateOf } from '../../program/requests.ts'
import type { ProgramResult } from '../../session/call.ts'
import type { PooledSession, SessionPool } from '../shared/session-pool.ts'
import { compacted } from './errors.ts'
import { type FixedProgram, fixed } from './fixed-programs.ts'
import { noteRevision, seenRevision } from './seen-revision.ts'

/** The context of a call. */
export interface EtcdCall {
  /** The access token; empty if there is none. */
  readonly token: string
  readonly timeoutMs: number
  /** Fires when the client goes away. */
  readonly signal: AbortSignal
  readonly sessions: SessionPool
  /** Logs that a limit was reached. */
  readonly onLimit: (why: string) => void
  /** The limit on the entries that the call reads, in MB. Default: `LIMITS.connectionMbMax`. */
  readonly readMbMax?: number
  /**
   * Reserves memory for this call. All calls on a connection share one memory budget. Throws an `EtcdError` if the
   * budget is exceeded.
   */
  readonly reserve?: ((bytes: number) => void) | undefined
  /**
   * If true, a read fails unless it sees the exact state at the reported revision. On PostgreSQL, a read could
   * otherwise include newer writes.
   */
  readonly needsExactState?: boolean
}

/** Converts one message type to and from protobuf and JSON. */
export interface Codec<Message> {
  encode(message: Message, writer?: BinaryWriter): BinaryWriter
  decode(bytes: Uint8Array): Message
  // biome-ignore lint/suspicious/noExplicitAny: generated.
  fromJSON(object: any): Message
  toJSON(message: Message): unknown
}

/** Sends a response. Resolves when the client is ready for the next response. */
export type Send<Response> = (response: Response) => Promise<void>

/** The handlers for the methods of an etcd service. Calls to methods without a handler are rejected. */
export type ServiceHandlers<Service extends { readonly methods: object }> = {
  readonly [Name in keyof Service['methods']]?: MethodHandler<Service['methods'][Name]>
}

/** A method's handler. Each request has one response, unless the method streams responses. */
type MethodHandler<Method> = Method extends {
  readonly requestType: Codec<infer Request>
  readonly responseType: Codec<infer Response>
  readonly responseStream: infer IsStream
}
  ? IsStream extends true
    ? (call: EtcdCall, requests: AsyncIterable<Request>, send: Send<Response>) => Promise<void>
    : (call: EtcdCall, request: Request) => Promise<Response>
  : never

/**
 * Runs a program. If `reads` is true, the result includes the values that the program read. Rejects with a
 * `DecreeError` or an `EtcdError`.
 *
 * `managesLeases` lets the program write and scan lease keys regardless of the access token. Never set this option for
 * a program that writes a client-supplied key, or the client could tamper with leases.
 */
export async function run(
  call: EtcdCall,
  text: FixedProgram,
  parameters: Parameters = {},
  { reads = false, managesLeases = false } = {},
): Promise<ProgramResult> {
  const { timeoutMs, signal } = call
  const program = { ...encodeProgram(text, parameters, !reads), managesLeases: managesLeases || undefined }
  const isWrite = mayWrite(text)
  const response = await withSession(call, ({ session }) => session.execute(program, isWrite, { timeoutMs, signal }))
  // `reserve(0)` throws if the connection went over its memory budget while the program ran. Skip this check for
  // writes, so that a committed write is not reported as failed.
  if (!isWrite) call.reserve?.(0)
  if (call.needsExactState && !stateOf(response).isExact) throw compacted()
  if (response.$case === 'committed') noteRevision(call.sessions, response.value.revision)
  return response
}

const EMPTY = fixed('')

/** Returns a response header with the cluster's current revision, as confirmed by the leader. */
export async function headerNow(call: EtcdCall): Promise<ResponseHeader> {
  return headerOf(await run(call, EMPTY))
}

export function withSession<T>(
  { sessions, token, timeoutMs, signal }: EtcdCall,
  act: (pooled: PooledSession) => Promise<T>,
): Promise<T> {
  if (seenRevision(sessions) > 0) return sessions.run(token, timeoutMs, act)
  return sessions.run(token, timeoutMs, async (pooled) => {
    await leaveRevisionZero({ sessions, timeoutMs, signal }, pooled)
    return act(pooled)
  })
}

/**
 * Moves a new cluster past revision 0 by opening a session, which consumes a revision. etcd clients must never see
 * revision 0, because etcd starts at 1 and uses 0 to mean "current".
 */
async function leaveRevisionZero(
  { sessions, timeoutMs, signal }: Pick<EtcdCall, 'sessions' | 'timeoutMs' | 'signal'>,
  { session }: PooledSession,
): Promise<void> {
  const options = { timeoutMs, signal }
  const empty = { text: EMPTY, parameters: [] }
  let response = await session.execute(empty, false, options)
  // The library opens a session before it sends a call that may write.
  if (headerOf(response).revision === 0n) response = await session.execute(empty, true, options)
  noteRevision(sessions, Number(headerOf(response).revision))
}

/** Builds a response header. The ids and the Raft term are nonzero, because clients treat a zero field as missing. */
export function headerAt(revision: number): ResponseHeader {
  return { clusterId: CLUSTER_ID, memberId: CLUSTER_ID, revision: BigInt(revision), raftTerm: 1n }
}

/** Builds the response header for a program's result. An aborted program has no revision, so its header reports 0. */
export function headerOf(response: ProgramResult): ResponseHeader {
  return headerAt(response.$case === 'committed' ? response.value.revision : 0)
}

/**
 * The value of both the cluster id and the member id. To etcd clients, the whole cluster appears as a single member,
 * whichever node responds.
 */
const CLUSTER_ID = 0x6465637265650001n
