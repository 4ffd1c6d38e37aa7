import type { BinaryWriter } from '@bufbuild/protobuf/wire'
import { type ChannelCredentials, Metadata, status } from '@grpc/grpc-js'
import { ClientFrame, ServerFrame, StoreService, WatchRequest, WatchResponse } from '../../proto/gen/decree/v1/store.ts'
import type { CallEvents } from '../../proto/transport/http2/outgoing.ts'
import type { Status } from '../../proto/transport/http2/stream.ts'
import { encodeToSharedBuffer } from '../../proto/wire/encode.ts'
import { TOKEN_SUBJECT } from '../../proto/wire/error-codes.ts'
import { decodeMembers, HEADERS } from '../../proto/wire/headers.ts'
import { WireReader } from '../../proto/wire/reader.ts'
import { DecreeError, type ErrorCode } from '../errors.ts'
import type { Channel, Dial, Ending, FrameStream, FrameStreamEvents, Greeting } from './channel.ts'
import { describeConnectError } from './connect-errors.ts'
import { replacedEnding } from './known-clusters.ts'
import { LatencyReporter } from './latency-reporter.ts'
import { Link } from './link.ts'

/** Returns a function that creates gRPC channels to servers. */
export function dialGrpc(credentials: ChannelCredentials): Dial {
  return (address) => {
    const link = new Link(address, credentials)
    const channel = channelOf(address, credentials, (method, events) => link.call(StoreService[method].path, events))
    return {
      ...channel,
      connect: () => link.keepConnected(),
      release: () => link.release(),
      arrived: () => link.bytesRead,
      close() {
        channel.close()
        link.close()
      },
    }
  }
}

/**
 * Starts a streaming gRPC call that carries encoded messages. The buffer passed to `write` is shared with other
 * messages, so the implementation must copy any bytes that it needs after `write` returns.
 */
export type BeginCall = (method: 'session' | 'watch', events: Required<CallEvents>) => FrameStream<Uint8Array>

/** A streaming method and its message types. */
interface Method<Sent, Received> {
  readonly name: Parameters<BeginCall>[0]
  readonly sent: { encode(frame: Sent, writer: BinaryWriter): unknown }
  readonly received: { decode(reader: WireReader): Received }
}

const SESSION: Method<ClientFrame, ServerFrame> = { name: 'session', sent: ClientFrame, received: ServerFrame }
const WATCH: Method<WatchRequest, WatchResponse> = { name: 'watch', sent: WatchRequest, received: WatchResponse }

/**
 * Creates a channel to the server at `address`. The channel uses `begin` to start its gRPC calls. Only the latency
 * reporter needs `credentials`, because it opens separate connections.
 */
export function channelOf(address: string, credentials: ChannelCredentials, begin: BeginCall): Channel {
  const nearness = new LatencyReporter(address, credentials)

  const open = <Sent, Received>(
    { name, sent, received }: Method<Sent, Received>,
    events: Pick<FrameStreamEvents, 'ended'> & { received(frame: Received): void },
    taken?: (headers: Metadata) => void,
  ): FrameStream<Sent> => {
    let isTaken = false
    let misread: Status | undefined
    const call = begin(name, {
      accepted: (headers) => {
        isTaken = true
        taken?.(Metadata.fromHttp2Headers(headers))
      },
      message: (bytes) => {
        let frame: Received
        try {
          frame = received.decode(new WireReader(bytes))
        } catch (error) {
          misread = { code: status.INTERNAL, details: `its response cannot be decoded: ${error}` }
          return call.cancel()
        }
        events.received(frame)
      },
      ended: (how, wasSent) => {
        events.ended(statusToEnding(address, misread ?? (how.code === status.OK ? undefined : how), isTaken, wasSent))
      },
    })
    return {
      write: (frame) => call.write(encodeToSharedBuffer((writer) => sent.encode(frame, writer))),
      cancel: () => call.cancel(),
      proxiedBytes: () => call.proxiedBytes?.(),
    }
  }

  return {
    open(events) {
      const received = (frame: ServerFrame) => {
        nearness.received(frame)
        events.received(frame)
      }
      return open(SESSION, { received, ended: (ending) => events.ended(ending) }, (headers) => {
        nearness.onAccepted(headers)
        events.onAccepted(greetingOf(headers))
      })
    },
    watch: (events) => open(WATCH, events),
    close: () => nearness.close(),
  }
}

/** Parses the server's greeting from the response headers. */
export function greetingOf(headers: Metadata): Greeting {
  const [members] = headers.get(HEADERS.members)
  return {
    forwardsRequests: headers.get(HEADERS.forwardsRequests).length > 0,
    forwardsOnRequest: headers.get(HEADERS.forwardsOnRequest).length > 0,
    members: members === undefined ? undefined : decodeMembers(String(members)),
  }
}

/**
 * Decides which error to report when a stream ends, and whether the server is worth trying again.
 *
 * @param cause the stream's final status, or undefined after a graceful server shutdown
 * @param isTaken whether the server had accepted the stream
 * @param wasSent whether any data may have reached the server
 */
export function statusToEnding(address: string, cause: Status | undefined, isTaken = true, wasSent = true): Ending {
  if (cause?.httpStatus !== undefined) return httpStatusToEnding(address, cause, wasSent)
  const details = cause?.details ?? ''
  switch (cause?.code) {
    case status.UNIMPLEMENTED:
    case status.FAILED_PRECONDITION: {
      const message = `${address} does not speak this client's version of the protocol: ${details}`
      return { error: new DecreeError('version_mismatch', message, { cause }), fatal: true, arrived: true }
    }
    case status.INVALID_ARGUMENT: {
      const message = `${address} did not understand this client: ${details}`
      return { error: new DecreeError('protocol_error', message, { cause }), fatal: true, arrived: true }
    }
    case status.UNAUTHENTICATED:
    case status.PERMISSION_DENIED: {
      const subject = cause.code === status.UNAUTHENTICATED ? TOKEN_SUBJECT : undefined
      const error = new DecreeError('not_allowed', `${address}: ${details}`, { subject, cause })
      return { error, fatal: true, arrived: isTaken }
    }
    case status.ABORTED:
      return replacedEnding(address, isTaken)
    default: {
      const why = details === '' ? 'closed the stream' : `cannot be reached: ${describeConnectError(details)}`
      const error = new DecreeError('unreachable', `${address} ${why}`, { cause })
      return { error, fatal: false, arrived: wasSent }
    }
  }
}

/**
 * The HTTP statuses after which a retry is pointless. Each means that a proxy rejected the client's identity or
 * headers, so a new stream would fail in the same way.
 */
const PERMANENT_HTTP_ERRORS: ReadonlyMap<number | undefined, ErrorCode> = new Map([
  [401, 'not_allowed'],
  [403, 'not_allowed'],
  [431, 'protocol_error'],
])

/**
 * Like `statusToEnding`, for a stream that a proxy ended with an HTTP error. Whatever the HTTP status, some requests
 * may already have reached the server and taken effect.
 */
function httpStatusToEnding(address: string, cause: Status, wasSent: boolean): Ending {
  const code = PERMANENT_HTTP_ERRORS.get(cause.httpStatus)
  const error = new DecreeError(code ?? 'unreachable', `${address}: ${describeConnectError(cause.details)}`, { cause })
  return { error, fatal: code !== undefined, arrived: wasSent, isTooLarge: cause.httpStatus === 413 }
}
