import type { BinaryWriter } from '@bufbuild/protobuf/wire'
import type { Value } from '../../lang/index.ts'
import {
  ForwardAnswersTag,
  ForwardedRequestTag,
  ForwardedResponseTag,
  ForwardFrameTag,
} from '../../proto/gen/decree/v1/peer.tags.ts'
import { ForwardedRequest } from '../../proto/gen/decree/v1/peer.ts'
import { IdempotentTag, ProgramTag, RequestTag } from '../../proto/gen/decree/v1/store.tags.ts'
import {
  Idempotent,
  type Program as WireProgram,
  Request as WireRequest,
  Response as WireResponse,
} from '../../proto/gen/decree/v1/store.ts'
import { encodedBy, encodeToSharedBuffer } from '../../proto/wire/encode.ts'
import { WireReader } from '../../proto/wire/reader.ts'
import { callerWith, managingLeases, withAddress } from '../access/index.ts'
import { timeoutMs } from '../api/requests.ts'
import { encodeResponse } from '../api/responses.ts'
import { readUntrusted } from '../codec/encoded-value.ts'
import { ProtocolError } from '../codec/protocol-error.ts'
import { decodeBallot, decodeNodeId } from '../codec/records.ts'
import { isOfKind, sessionId, sessionName } from '../codec/session-name.ts'
import { writeEntry } from '../codec/value-writer.ts'
import type { Backing } from '../core/index.ts'
import { kindOfText, textOfKind } from '../exec/program-text.ts'
import type { NamedCall, ProgramCall, Request, Response } from '../exec/requests.ts'
import { decodeResultKind } from '../exec/sessions/result-encoding.ts'

/** The version of the protocol for forwarding requests. */
export const FORWARD_PROTOCOL_VERSION = 1
const ADDRESS_LENGTH_MAX = 64

/**
 * Encodes a `ForwardFrame` with one request. The deadline is sent as a timeout, so `nowMs` must come from the same
 * clock as `request.deadlineMs`.
 *
 * `backing` contains this node's promised ballot, which helps the leader confirm its leadership before serving a read.
 */
export function encodeForwarded(id: number, request: Request, nowMs: number, backing: Backing | null): Uint8Array {
  const { acked, number, deadlineMs, kind, recordsReads } = request
  // Sessionless reads are queued under a placeholder session id, called a lane. The lane has a separate field.
  const isLane = isOfKind('reads', request.session)
  const session = isLane ? '' : request.session
  const lane = isLane ? Number(sessionId(request.session)) : 0
  const token = request.caller?.secret ?? ''
  const timeoutMs = Math.max(1, Math.ceil(deadlineMs - nowMs))
  return encodedBy((writer) => {
    const passed = writer.uint32(ForwardFrameTag.requests).fork()
    const { node = '', promised } = backing ?? {}
    const fromEtcd = request.caller?.isEtcd
    ForwardedRequest.encode(
      {
        id,
        session,
        acked,
        request: undefined,
        lane,
        token,
        node,
        promised,
        fromEtcd,
        recordsReads,
        client: request.caller?.address,
      },
      passed,
    )
    WireRequest.encode({ number, timeoutMs, kind: encodeKind(kind) }, writer.uint32(ForwardedRequestTag.request).fork())
    if ('parameters' in kind) writeProgram(writer, kind, request)
    writer.join().join()
  })
}

/** Decodes a forwarded request. If the request is invalid, throws a ProtocolError with a one-sentence explanation. */
export function decodeForwarded(
  { session, lane, acked, request, token, node, promised, fromEtcd, recordsReads, client }: ForwardedRequest,
  nowMs: number,
): Request {
  if (request === undefined) throw new ProtocolError('the forwarded message is not a request.')
  const { kind } = request
  const claim = kind?.$case === 'idempotent' ? kind.value : undefined
  const program = kind?.$case === 'program' ? kind.value : claim?.program
  const caller = withAddress(callerWith(token, fromEtcd), client?.slice(0, ADDRESS_LENGTH_MAX))
  return {
    session: lane === 0 ? session : sessionName('reads', lane),
    number: request.number,
    acked,
    deadlineMs: nowMs + timeoutMs(request.timeoutMs),
    caller: program?.managesLeases ? managingLeases(caller) : caller,
    claim,
    // `serveForwardStream` verifies `node`.
    ...(recordsReads && node !== '' && { recordsReads }),
    ...(node !== '' && { backing: { node: decodeNodeId(node), promised: decodeBallot(promised) } }),
    kind:
      program === undefined
        ? decodeKind(request)
        : kindOfText(program.text, decodeParameters(program), program.omitReads, program.warnsOfLimits),
  }
}

/** Encodes `ForwardAnswers` with one response. Pass `result` if the response is already encoded. */
export function encodeForwardedResponse(id: number, response: Response, result = encodeResponse(response)): Uint8Array {
  return encodeToSharedBuffer((writer) => {
    writer
      .uint32(ForwardAnswersTag.responses)
      .fork()
      .uint32(ForwardedResponseTag.id)
      .uint64(id)
      .uint32(ForwardedResponseTag.response)
      .bytes(result)
    if ('readSet' in response) writer.uint32(ForwardedResponseTag.readSet).bytes(response.readSet)
    writer.join()
  })
}

/** A response from the leader. */
export interface ForwardedResponse {
  readonly id: number
  readonly response: Response
  /** The encoded response, which can be copied to a client's stream. */
  readonly encoded: Uint8Array
}

/** Decodes `ForwardAnswers`. Throws an Error if the frame is malformed. */
export function* decodeResponses(frame: Uint8Array): Generator<ForwardedResponse> {
  const reader = new WireReader(frame)
  while (reader.pos < frame.length) {
    const tag = reader.uint32()
    if (tag === ForwardAnswersTag.responses) yield decodeForwardedResponse(reader, reader.partEnd(frame.length))
    else reader.skipUnknownField(tag, frame.length)
  }
}

function decodeForwardedResponse(reader: WireReader, end: number): ForwardedResponse {
  let id = 0
  let readSet: Uint8Array | undefined
  let encoded: Uint8Array = new Uint8Array()
  reader.message(end, (tag) => {
    if (tag === ForwardedResponseTag.id) id = reader.count()
    else if (tag === ForwardedResponseTag.response) encoded = reader.bytes()
    else if (tag === ForwardedResponseTag.readSet) readSet = reader.bytes()
    else return false
    return true
  })
  const response = decodeResponse(encoded)
  return { id, response: readSet !== undefined && 'value' in response ? { ...response, readSet } : response, encoded }
}

function decodeResponse(encoded: Uint8Array): Response {
  const { kind } = WireResponse.decode(encoded)
  switch (kind?.$case) {
    case 'opened':
      return { type: 'opened', session: kind.value.session }
    case 'redirect': {
      const { address, leader, proposed } = kind.value
      return { type: 'redirect', leader: address === '' ? null : { id: leader, address }, proposed }
    }
    default:
      return decodeResultKind(kind)
  }
}

/** Converts a request kind to its wire form. Returns undefined for a program or call, which `writeProgram` encodes. */
function encodeKind(kind: Request['kind']): WireRequest['kind'] {
  if (kind.type === 'open') return { $case: 'open', value: {} }
  if (kind.type === 'rows') return { $case: 'rows', value: kind.query }
  return kind.type === 'outcome' ? { $case: 'outcome', value: { number: kind.number } } : undefined
}

function writeProgram(writer: BinaryWriter, kind: ProgramCall | NamedCall, { caller, claim }: Request): void {
  if (claim === undefined) writer.uint32(RequestTag.program)
  else
    Idempotent.encode({ ...claim, program: undefined }, writer.uint32(RequestTag.idempotent).fork()).uint32(
      IdempotentTag.program,
    )
  writer.fork().uint32(ProgramTag.text).string(textOfKind(kind))
  for (const [name, value] of kind.parameters) {
    writer.uint32(ProgramTag.parameters).fork()
    writeEntry(writer, name, value)
    writer.join()
  }
  if (kind.type === 'program' && kind.omitsReads) writer.uint32(ProgramTag.omitReads).bool(true)
  if (kind.warnsOfLimits !== undefined) writer.uint32(ProgramTag.warnsOfLimits).bool(kind.warnsOfLimits)
  if (caller?.managesLeases) writer.uint32(ProgramTag.managesLeases).bool(true)
  writer.join()
  if (claim !== undefined) writer.join()
}

function decodeKind({ kind }: WireRequest): Request['kind'] {
  switch (kind?.$case) {
    case 'rows':
      return { type: 'rows', query: kind.value }
    case 'open':
      return { type: 'open' }
    case 'outcome':
      return { type: 'outcome', number: kind.value.number }
    default:
      throw new ProtocolError('the forwarded request has an unknown type.')
  }
}

function decodeParameters({ parameters }: WireProgram): ReadonlyMap<string, Value> {
  return new Map(
    parameters.map(({ name, value }) => {
      if (value === undefined) throw new ProtocolError(`the parameter ${JSON.stringify(name)} has no value.`)
      return [name, readUntrusted(new WireReader(value), value.length)]
    }),
  )
}
