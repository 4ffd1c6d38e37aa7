import { randomUUID } from 'node:crypto'
import { type handleBidiStreamingCall, type handleUnaryCall, type Server, status } from '@grpc/grpc-js'
import { ExecuteRequestTag, StatusRequestTag } from '../../proto/gen/decree/v1/store.tags.ts'
import {
  type LoadStatus,
  type StatusRequest,
  type StatusResponse,
  StoreService,
} from '../../proto/gen/decree/v1/store.ts'
import { reasonOf } from '../../proto/util/reason.ts'
import type { WireReader } from '../../proto/wire/reader.ts'
import { callerOf } from '../access/index.ts'
import { asBuffer } from '../codec/records.ts'
import { sessionName } from '../codec/session-name.ts'
import type { Respond } from '../exec/requests.ts'
import { RAW_REQUESTS, RAW_RESPONSES } from '../shared/frames.ts'
import { LIMITS } from '../shared/limits.ts'
import type { ApiHandler } from './handler.ts'
import { Intake } from './intake.ts'
import { serveLattiStore } from './lattistore.ts'
import { submitOnce } from './once.ts'
import { BadRequest, protocolViolation, readBody, stringAt } from './requests.ts'
import { encodeNumbered, encodeResponse } from './responses.ts'
import { encodeStatus, visibleTo } from './status.ts'
import { type Streams, serveStreams } from './streams.ts'
import { receiveMessage } from './unary.ts'

/**
 * Registers the client-facing services on `server`: `decree.v1.Store` and LattiStore's `client.KV`. Must be called
 * once, before the server is bound. The server should have been created with `SERVER_OPTIONS`. Returns a `Streams`
 * object, which can also serve calls from other threads of this process.
 */
export function serveClients(server: Server, handler: ApiHandler): Streams {
  const intake = new Intake()
  serveLattiStore(server, handler, intake)
  const streams = serveStreams(handler, intake)
  const session: handleBidiStreamingCall<Buffer, Buffer> = (call) => streams.accept('session', call)
  const watch: handleBidiStreamingCall<Buffer, Buffer> = (call) => streams.accept('watch', call)
  const execute: handleUnaryCall<Buffer, Buffer> = (call, send) => {
    const respond: Respond = (response, encoded = encodeResponse(response)) =>
      send(null, asBuffer(encodeNumbered(1, encoded)))
    receiveMessage(call.request, intake, send, readExecute, (read) => {
      if (read instanceof BadRequest) respond(read.failure)
      else submitOnce(call, handler, read, read.timeoutMs, respond)
    })
  }
  const reportStatus: handleUnaryCall<Buffer, StatusResponse> = (call, send) => {
    receiveMessage(call.request, intake, send, readStatus, ({ hash, load }) => {
      const holder = handler.gatekeeper?.authenticate(callerOf(call.metadata)) ?? null
      const isUnlimited = handler.gatekeeper == null || holder?.isAdmin === true
      const all = load ? handler.load?.() : undefined
      const loaded = all === undefined || isUnlimited ? all : withoutNames(all)
      const recent = load ? handler.recentEvents?.() : undefined
      // Only admins get the state hash, because it could be used to confirm guesses about the data.
      handler.status(hash && isUnlimited).then(
        (found) =>
          send(null, { ...encodeStatus(isUnlimited ? found : visibleTo(holder, found)), load: loaded, recent }),
        (error: unknown) => send({ code: status.INTERNAL, details: reasonOf(error) }),
      )
    })
  }
  server.addService(RAW_STORE_SERVICE, { session, execute, watch, status: reportStatus })
  return streams
}

/** Only admins see callers and program texts. The texts reveal key names, and a cost reveals how much was read. */
function withoutNames({ overload, ...load }: LoadStatus): LoadStatus {
  const lists = { programs: [], heavy: [], indexGaps: [], failures: [], callers: [] }
  return { ...load, ...lists, overload: overload && { ...overload, heaviest: undefined, share: 0 } }
}

/**
 * The Store service definition, without automatic request decoding. This lets the handlers check size limits before
 * decoding a message, and return a clear error if the message is malformed.
 */
const RAW_STORE_SERVICE = {
  session: { ...StoreService.session, ...RAW_REQUESTS, ...RAW_RESPONSES },
  execute: { ...StoreService.execute, ...RAW_REQUESTS, ...RAW_RESPONSES },
  watch: { ...StoreService.watch, ...RAW_REQUESTS, ...RAW_RESPONSES },
  status: { ...StoreService.status, ...RAW_REQUESTS },
}

/**
 * Reads a `decree.v1.ExecuteRequest`. Returns a BadRequest if its content is invalid, and throws an Error if its
 * encoding is malformed.
 */
function readExecute(reader: WireReader, end: number) {
  let programAt: number | null = null
  let idAt: number | null = null
  let timeoutMs = 0
  reader.message(end, (tag) => {
    if (tag === ExecuteRequestTag.program) programAt = reader.skipMessage(end)
    else if (tag === ExecuteRequestTag.timeoutMs) timeoutMs = reader.count()
    else if (tag === ExecuteRequestTag.requestId) idAt = reader.skipMessage(end)
    else return false
    return true
  })
  const id = idAt === null ? '' : stringAt(reader, idAt)
  try {
    if (Buffer.byteLength(id) > LIMITS.requestIdBytesMax) {
      throw protocolViolation(`the request's id is longer than ${LIMITS.requestIdBytesMax} bytes.`)
    }
    if (programAt === null) throw protocolViolation('the request has no program.')
    reader.pos = programAt
    const { kind } = readBody('program', reader, reader.partEnd(end))
    return { session: sessionName('execute', id === '' ? randomUUID() : id), kind, timeoutMs }
  } catch (error) {
    if (error instanceof BadRequest) return error
    throw error
  }
}

/** Reads a `decree.v1.StatusRequest`. */
function readStatus(reader: WireReader, end: number): StatusRequest {
  const request = { hash: false, load: false }
  reader.message(end, (tag) => {
    if (tag === StatusRequestTag.hash) request.hash = reader.bool()
    else if (tag === StatusRequestTag.load) request.load = reader.bool()
    else return false
    return true
  })
  return request
}
