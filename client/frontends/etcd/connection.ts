import type { Socket } from 'node:net'
import { status } from '@grpc/grpc-js'
import { Http2Connection, type ServerProfile } from '../../../proto/transport/http2/connection.ts'
import { DEFAULT_TABLE_BYTES, PREFACE, PUBLIC_OPENING } from '../../../proto/transport/http2/frames.ts'
import type { Headers } from '../../../proto/transport/http2/hpack.ts'
import type { Stream, StreamEvents } from '../../../proto/transport/http2/stream.ts'
import { messagePrefix } from '../../../proto/transport/messages.ts'
import { EtcdError, tooLarge, tooManyRequests, unsupportedFeature } from './errors.ts'
import { LIMITS } from './limits.ts'

// The etcd port uses Decree's own HTTP/2 server. `node:http2` resets calls whose `:authority` header is not a host
// name, and some of etcd's Go clients send their endpoint list in that header.

const PROFILE: ServerProfile = {
  opening: PUBLIC_OPENING,
  tableBytes: DEFAULT_TABLE_BYTES,
  headerBlockBytesMax: LIMITS.headerBlockBytesMax,
  callsMax: LIMITS.callsMax,
  // Do not limit the number of calls over a connection's lifetime, because watches keep connections open for days.
  lifetimeCallsMax: Number.POSITIVE_INFINITY,
}

const RESPONSE_HEADERS = { ':status': '200', 'content-type': 'application/grpc' } as const

/** The state shared by all calls on one connection. */
interface ConnectionState {
  readonly socket: Socket
  /** The total size of the requests in progress and the responses that are still waiting to be sent. */
  heldBytes: number
}

/** Peeks at the first bytes of a connection to detect whether it uses HTTP/2, and passes the result to `found`. */
export function detectProtocol(socket: Socket, found: (isHttp2: boolean) => void): void {
  let first = Buffer.alloc(0)
  const look = () => {
    for (let more = socket.read(); more !== null; more = socket.read()) first = Buffer.concat([first, more])
    const known = Math.min(first.length, PREFACE.length)
    const isHttp2 = first.compare(PREFACE, 0, known, 0, known) === 0
    if (isHttp2 && known < PREFACE.length) return
    socket.off('readable', look)
    socket.unshift(first)
    found(isHttp2)
  }
  socket.on('readable', look)
}

/**
 * Accepts calls on a socket that has received the HTTP/2 preface, and passes each call to `serve`.
 *
 * `serve` is responsible for calling `call.end()`, and must never reject. Its `disconnected` signal fires when the
 * connection closes.
 */
export function acceptCalls(
  socket: Socket,
  serve: (call: Http2Call, disconnected: AbortSignal) => Promise<void>,
  onLimit: (why: string) => void,
): Http2Connection {
  const shared: ConnectionState = { socket, heldBytes: 0 }
  /** The number of calls being served. A cancelled call counts until its handler finishes. */
  let serving = 0
  const disconnected = new AbortController()
  const called = (headers: Headers, accept: (events: StreamEvents) => Stream): void => {
    const call = new Http2Call(shared, headers, accept)
    if (serving >= LIMITS.callsMax) {
      onLimit('callsMax')
      if (!call.isGrpc) call.respond({ ':status': '429' })
      call.end(tooManyRequests('callsMax'))
    } else {
      serving += 1
      void serve(call, disconnected.signal).then(() => {
        serving -= 1
      })
    }
  }
  const connection = new Http2Connection({ called, rejected: onLimit, closed: () => disconnected.abort() }, PROFILE)
  connection.attach(socket)
  return connection
}

/** The server side of an HTTP/2 call. It sends and receives encoded gRPC messages, or chunks of a plain HTTP body. */
export class Http2Call {
  readonly headers: Headers
  readonly isGrpc: boolean
  readonly #shared: ConnectionState
  readonly #stream: Stream
  /** The next request, waiting for `receive` to pick it up. The stream is paused in the meantime. */
  #request: Buffer | null = null
  /**
   * Why the request stream has ended, or null while it is open. `finished` means that the client has sent all its
   * requests.
   */
  #endReason: 'finished' | EtcdError | null = null
  #wakeReceiver: (() => void) | null = null
  /** The `resolve` functions of the `send` calls that are still waiting for their write to finish. */
  readonly #unsent = new Set<() => void>()
  #closing: AbortController | null = null
  /** The memory reserved for the current request, including any entries that the request reads. */
  #reservedBytes = 0
  #hasEnded = false
  #hasResponded = false
  #isClosed = false

  constructor(shared: ConnectionState, headers: Headers, accept: (events: StreamEvents) => Stream) {
    this.headers = headers
    this.#shared = shared
    this.isGrpc = headers['content-type']?.startsWith('application/grpc') === true
    this.#stream = accept({
      isRaw: !this.isGrpc,
      message: (bytes) => {
        this.#request = bytes
        this.#stream.pause()
        this.#wakeReceiver?.()
      },
      finished: () => this.#finish('finished'),
      misread: ({ code }) =>
        this.#finish(
          code === status.INTERNAL
            ? unsupportedFeature('compression', 'Send uncompressed messages.')
            : tooLarge('requestBytesMax'),
        ),
      closed: () => {
        this.#isClosed = true
        this.#closing?.abort()
        this.#finish(this.#endReason ?? new EtcdError(status.CANCELLED, 'the client has cancelled the call'))
        for (const settle of this.#unsent) settle()
      },
    })
  }

  /** A signal that fires when the call closes for any reason. */
  get signal(): AbortSignal {
    this.#closing ??= new AbortController()
    if (this.#isClosed) this.#closing.abort()
    return this.#closing.signal
  }

  /**
   * Resolves with the next request, or with null if there are no more. Rejects with an `EtcdError` if the call has
   * failed or been cancelled, or if a size limit is exceeded.
   */
  async receive(): Promise<Buffer | null> {
    // The reader of a plain body may still hold the earlier chunks.
    if (this.isGrpc) this.#release()
    if (this.#request === null && this.#endReason === null) {
      await new Promise<void>((resolve) => {
        this.#wakeReceiver = resolve
      })
    }
    const request = this.#request
    this.#request = null
    if (request === null && this.#endReason instanceof EtcdError) throw this.#endReason
    if (this.isGrpc && (request?.length ?? 0) > LIMITS.requestBytesMax) throw tooLarge('requestBytesMax')
    if (request !== null) this.reserve(request.length)
    this.#stream.resume()
    return request
  }

  /**
   * Charges `bytes` to the connection's memory budget until the current request finishes. Throws an `EtcdError` if the
   * connection is already over its limit.
   */
  readonly reserve = (bytes: number): void => {
    if (this.#hasEnded) return
    if (this.#shared.heldBytes > LIMITS.connectionMbMax * 1e6) throw tooManyRequests('connectionMbMax')
    this.#shared.heldBytes += bytes
    this.#reservedBytes += bytes
  }

  #release(): void {
    this.#shared.heldBytes -= this.#reservedBytes
    this.#reservedBytes = 0
  }

  /** Sends the response headers if they have not been sent yet. */
  respond(headers: Headers = RESPONSE_HEADERS): void {
    this.#batchWrites()
    if (!this.#hasResponded) this.#stream.sendHeaders(headers)
    this.#hasResponded = true
  }

  /** Sends the parts of a response message. Resolves when they have been written or the call has closed. */
  send(parts: readonly Uint8Array[]): Promise<void> {
    if (this.#isClosed) return Promise.resolve()
    this.respond()
    const bytes = parts.reduce((sum, part) => sum + part.length, 0)
    return new Promise((resolve) => {
      const settle = () => {
        if (this.#unsent.delete(settle)) this.#shared.heldBytes -= bytes
        resolve()
      }
      this.#unsent.add(settle)
      this.#shared.heldBytes += bytes
      if (!this.isGrpc) this.#stream.writeData(parts, settle)
      else if (parts.length === 1) this.#stream.write(parts[0] as Uint8Array, settle)
      else this.#stream.writeData([messagePrefix(bytes), ...parts], settle)
    })
  }

  /** Ends the call once its pending responses are sent. The gRPC status is OK unless `error` is given. */
  end(error?: EtcdError): void {
    this.#hasEnded = true
    this.#release()
    if (!this.isGrpc) return this.#stream.end()
    const trailers =
      error === undefined
        ? { 'grpc-status': '0' }
        : { 'grpc-status': String(error.code), 'grpc-message': percentEncode(error.message) }
    this.#batchWrites()
    this.#stream.end(this.#hasResponded ? trailers : { ...RESPONSE_HEADERS, ...trailers })
  }

  #finish(last: 'finished' | EtcdError): void {
    this.#endReason = last
    this.#wakeReceiver?.()
  }

  /**
   * Briefly corks the socket, so that one system call writes the pending headers, messages and trailers of all gRPC
   * calls on the connection.
   */
  #batchWrites(): void {
    const { socket } = this.#shared
    if (socket.writableCorked > 0) return
    socket.cork()
    process.nextTick(() => socket.uncork())
  }
}

/**
 * Percent-encodes an error message, escaping as few characters as gRPC allows. Extra escapes could break clients that
 * match on the message text. For example, grpc-js does not decode an escaped colon.
 */
function percentEncode(text: string): string {
  return Buffer.from(text)
    .toString('latin1')
    .replace(/[^ -$&-~]/g, (byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`)
}
