import { type handleBidiStreamingCall, Metadata, type Server, type ServerDuplexStream, status } from '@grpc/grpc-js'
import { type ForwardedRequest, ForwardFrame, ForwardService } from '../../proto/gen/decree/v1/peer.ts'
import { reasonOf } from '../../proto/util/reason.ts'
import type { ApiHandler } from '../api/handler.ts'
import { ResponseStream } from '../api/response-stream.ts'
import { failed, headroomOf, type Request, type Response } from '../exec/requests.ts'
import { RAW_REQUESTS, RAW_RESPONSES } from '../shared/frames.ts'
import { LIMITS } from '../shared/limits.ts'
import { peerMatchesHost } from '../tls/peer-name.ts'
import { decodeForwarded, encodeForwardedResponse, FORWARD_PROTOCOL_VERSION } from './codec.ts'

type ForwardCall = ServerDuplexStream<Buffer, Buffer>

/** Rejects a request without executing it. The sender then looks for the current leader. */
const REDIRECT: Response = { type: 'redirect', leader: null, proposed: false }

/**
 * Serves requests forwarded by other nodes. Call this before the server is bound. To prevent loops, `handler` must not
 * forward the requests again.
 *
 * A forwarded request can count as evidence that this node is still the leader, so the sender must be authenticated.
 * The sender's certificate must match the address returned by `addressOfMember`. If TLS is off, pass null for
 * `addressOfMember`.
 *
 * After `close`, new requests are rejected, and each stream closes after its last response.
 */
export function serveForwarded(
  server: Server,
  handler: ApiHandler,
  addressOfMember: ((id: string) => string | undefined) | null = null,
): { close(): void } {
  const streams = new Set<ResponseStream>()
  let isClosed = false
  const pass: handleBidiStreamingCall<Buffer, Buffer> = (call) => {
    if (isClosed || handler.stopping) {
      call.emit('error', { code: status.UNAVAILABLE, details: 'this node is stopping.' })
      return
    }
    const stream: ResponseStream = serveForwardStream(call, handler, addressOfMember, () => streams.delete(stream))
    streams.add(stream)
  }
  // Bypass gRPC's serialization and handle raw frames, because this module needs to know their encoded sizes.
  server.addService({ pass: { ...ForwardService.pass, ...RAW_REQUESTS, ...RAW_RESPONSES } }, { pass })
  return {
    close: () => {
      isClosed = true
      for (const stream of streams) stream.close()
    },
  }
}

/** Serves the requests that one node forwards. */
function serveForwardStream(
  call: ForwardCall,
  handler: ApiHandler,
  addressOfMember: ((id: string) => string | undefined) | null,
  ended: () => void,
): ResponseStream {
  /** The sender's member id. Empty until the id has been verified against the sender's certificate. */
  let proved = ''
  const isProved = (node: string): boolean => {
    if (addressOfMember === null || node === proved) return true
    const address = addressOfMember(node)
    if (address !== undefined && peerMatchesHost(call, address)) proved = node
    return node === proved
  }
  let isGreeted = false
  const responses: ResponseStream = new ResponseStream(call, LIMITS.peerFrameBytesMax, {
    encode: encodeForwardedResponse,
    drained: () => {
      if (call.isPaused() && responses.bytes <= LIMITS.clientBufferBytesMax / 2) call.resume()
    },
    hasUnread: () => false,
    ended,
  })
  const submit = (wire: ForwardedRequest): void => {
    const { id } = wire
    if (responses.isClosing || handler.stopping) return responses.send(id, REDIRECT)
    let request: Request
    try {
      request = decodeForwarded(wire, handler.nowMs())
    } catch (error) {
      return responses.send(id, failed('protocol_error', reasonOf(error)))
    }
    if (responses.inFlight >= LIMITS.forwardedRequestsMax * headroomOf(request)) {
      const why = `more than ${LIMITS.forwardedRequestsMax} requests are in progress.`
      return responses.send(id, failed('overloaded', why))
    }
    const { backing } = request
    const isBacked = backing === undefined || isProved(backing.node)
    // Only members may see a read set, because it reveals the keys that a stored program uses.
    handler.submit(isBacked ? request : { ...request, backing: undefined, recordsReads: false }, responses.expect(id))
  }
  call.on('data', (bytes: Buffer) => {
    if (responses.isOver) return
    let frame: ForwardFrame
    try {
      frame = ForwardFrame.decode(bytes)
    } catch (error) {
      return responses.reject(status.INVALID_ARGUMENT, `a frame cannot be decoded: ${reasonOf(error)}.`)
    }
    if (!isGreeted) {
      if (frame.protocolVersion !== FORWARD_PROTOCOL_VERSION) {
        const spoken = `this node supports version ${FORWARD_PROTOCOL_VERSION} of the forwarding protocol`
        return responses.reject(status.FAILED_PRECONDITION, `${spoken}, not ${frame.protocolVersion}.`)
      }
      isGreeted = true
      call.sendMetadata(new Metadata())
    }
    for (const request of frame.requests) submit(request)
    // Apply backpressure. If the sender is not reading the responses, stop reading its requests.
    if (responses.bytes > LIMITS.clientBufferBytesMax) call.pause()
  })
  return responses
}
