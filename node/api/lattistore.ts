import { randomUUID } from 'node:crypto'
import { type handleUnaryCall, Metadata, type Server } from '@grpc/grpc-js'
import type { Value } from '../../lang/index.ts'
import { writeJson } from '../../lang/json/write.ts'
import { RequestTag } from '../../proto/gen/client.tags.ts'
import { KVService, type Response as WireResponse } from '../../proto/gen/client.ts'
import type { WireReader } from '../../proto/wire/reader.ts'
import { sessionName } from '../codec/session-name.ts'
import { kindOfText } from '../exec/program-text.ts'
import type { Failure, Response } from '../exec/requests.ts'
import { RAW_REQUESTS } from '../shared/frames.ts'
import type { ApiHandler } from './handler.ts'
import type { Intake } from './intake.ts'
import { submitOnce } from './once.ts'
import { stringAt } from './requests.ts'
import { receiveMessage } from './unary.ts'

type Result = NonNullable<WireResponse['result']>

/**
 * Serves the LattiStore API (`client.KV`) for LattiStore's clients and test harness. Large requests wait in the
 * `intake` queue, so that decoding them does not block the node.
 *
 * The request id determines the session, so a retry runs in the same session and receives the original response. A
 * request with id 0 (meaning "no id") always runs in a new session.
 */
export function serveLattiStore(server: Server, handler: ApiHandler, intake: Intake): void {
  const execute: handleUnaryCall<Buffer, WireResponse> = (call, send) => {
    receiveMessage(call.request, intake, send, readRequest, ({ id, timeout, body }) => {
      const kind = kindOfText(body, new Map())
      const session = sessionName('lattiStore', id === 0n ? randomUUID() : id)
      submitOnce(call, handler, { session, kind }, timeout, (response) => {
        send(null, { result: toResult(response) }, retryTrailers(response))
      })
    })
  }
  server.addService({ execute: { ...KVService.execute, ...RAW_REQUESTS } }, { execute })
}

/** Reads a `client.Request`. Throws an Error if it is malformed. */
function readRequest(reader: WireReader, end: number): { id: bigint; timeout: bigint; body: string } {
  let id = 0n
  let timeout = 0n
  let bodyAt: number | null = null
  reader.message(end, (tag) => {
    if (tag === RequestTag.id) id = BigInt(reader.int64())
    else if (tag === RequestTag.timeout) timeout = BigInt(reader.uint64())
    else if (tag === RequestTag.body) bodyAt = reader.skipMessage(end)
    else return false
    return true
  })
  return { id, timeout, body: bodyAt === null ? '' : stringAt(reader, bodyAt) }
}

/**
 * Builds the standard gRPC trailer that tells a client how long to wait before retrying. A trailer is needed because
 * LattiStore's responses have no field for this delay.
 */
function retryTrailers(response: Response): Metadata | undefined {
  if (response.type !== 'failed' || response.retryAfterMs === undefined) return undefined
  const hint = new Metadata()
  hint.set('grpc-retry-pushback-ms', String(response.retryAfterMs))
  return hint
}

/**
 * Converts a response to a LattiStore result. LattiStore's test harness treats a redirect, `too_many_requests`,
 * `compile_error` and `could_handle = false` as proof that the request was not executed. Never return any of them for a
 * request that may have been executed.
 */
function toResult(response: Response): Result {
  switch (response.type) {
    case 'committed':
      return { $case: 'read', value: { value: toTexts(response.reads) } }
    case 'aborted':
      return { $case: 'compileError', value: `aborted: ${writeJson(response.value)}` }
    case 'failed':
      return failureToResult(response)
    case 'redirect':
      return redirectToResult(response)
    case 'opened':
      throw new Error('a request that does not open a session received a session as its response.')
    default:
      return response satisfies never
  }
}

function failureToResult({ code, message, outcome }: Failure): Result {
  switch (code) {
    case 'timeout':
      return { $case: 'timeout', value: {} }
    case 'closed':
      return { $case: 'closing', value: {} }
    case 'unreachable':
      return { $case: 'nodesUnreachable', value: {} }
    default:
      if (outcome === 'unknown') return { $case: 'lostLeadership', value: { maybeId: undefined, couldHandle: true } }
      if (code === 'overloaded') return { $case: 'tooManyRequests', value: {} }
      return { $case: 'compileError', value: message }
  }
}

function redirectToResult({ leader, proposed }: Extract<Response, { type: 'redirect' }>): Result {
  // Node ids are 63 bits wide, so converting one to int64 never makes it negative.
  const maybeId =
    leader === null ? undefined : { $case: 'id' as const, value: BigInt.asIntN(64, BigInt(`0x${leader.id}`)) }
  if (proposed) return { $case: 'lostLeadership', value: { maybeId, couldHandle: true } }
  if (leader === null) return { $case: 'nodesUnreachable', value: {} }
  return { $case: 'redirectTo', value: { maybeId, address: leader.address } }
}

/**
 * Converts a program's read results to strings. Non-string values are serialized as JSON, and null values are omitted.
 */
function toTexts(reads: ReadonlyMap<string, Value>): Map<string, string> {
  const texts = new Map<string, string>()
  for (const [key, value] of reads) {
    if (value !== null) texts.set(key, typeof value === 'string' ? value : writeJson(value))
  }
  return texts
}
