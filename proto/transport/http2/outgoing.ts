import type { Socket } from 'node:net'
import { unescape as unescapeText } from 'node:querystring'
import { type ChannelCredentials, status } from '@grpc/grpc-js'
import { accessFromCredentials, SILENT_MS_MAX } from '../channel.ts'
import { closeWhenSilent } from '../silence.ts'
import { type ConnectionEvents, Http2Connection } from './connection.ts'
import { dial, type Secure } from './dial.ts'
import type { Headers } from './hpack.ts'
import type { Status, Stream } from './stream.ts'

/** The event handlers of a call. They are never invoked synchronously from a method such as `write` or `cancel`. */
export interface CallEvents {
  /** The server has accepted the call. */
  accepted?(headers: Headers): void
  message?(bytes: Buffer): void
  /**
   * The call has finished, and no further events follow. `wasSent` is false if the server definitely received nothing.
   */
  ended(how: Status, wasSent: boolean): void
}

/** The client side of a bidirectional streaming call. */
export type OutgoingCall = Pick<Stream, 'write' | 'cancel'> & { end(): void }

/** How long the server may be silent before we ping it, in ms. */
const PING_MS = 1_000
/**
 * We check the connection twice a second, and send a keepalive ping on every 20th check. We ping even while receiving
 * data, because the server disconnects silent clients.
 */
const CHECKS_PER_PING = 20

/**
 * A connection to a node for streaming calls. It connects immediately and never reconnects. The caller must enforce the
 * connect timeout, and replace the connection once it is unusable.
 */
export class OutgoingConnection {
  readonly #http2: Http2Connection
  readonly #headers: Headers
  #tcpSocket: Socket | undefined

  /** `address` has the form `host:port`. `credentials` must come from `credentialsFor`. */
  constructor(address: string, credentials: ChannelCredentials, events: Omit<ConnectionEvents, 'called'> = {}) {
    const access = accessFromCredentials(credentials)
    const { authorization } = access
    this.#headers = {
      ':method': 'POST',
      ':scheme': access.usesTls ? 'https' : 'http',
      ':authority': address,
      // Pseudo-headers must precede regular headers, so reserve a position for `:path` here. Each call fills in the
      // value.
      ':path': '',
      'content-type': 'application/grpc',
      te: 'trailers',
      ...(authorization !== null && { authorization }),
    }
    const http2 = new Http2Connection({
      ...events,
      closed: (why) => {
        abandon()
        events.closed?.(why)
      },
    })
    this.#http2 = http2
    const secure: Secure = (socket, isAbandoned) => access.secure(address, socket, isAbandoned)
    const abandon = dial(address, secure, (outcome) => {
      if (!('socket' in outcome)) return http2.close(outcome.message)
      this.#tcpSocket = outcome.carrier
      let checks = 0
      closeWhenSilent(outcome.carrier, SILENT_MS_MAX, (silentMs) => {
        checks += 1
        if (silentMs === PING_MS || checks % CHECKS_PER_PING === 0) http2.ping()
      })
      http2.attach(outcome.socket)
    })
  }

  /** Whether the HTTP/2 handshake with the server has completed. */
  get isReady(): boolean {
    return this.#http2.isReady
  }

  /** Whether further calls can be made. */
  get isUsable(): boolean {
    return this.#http2.isUsable
  }

  /** The number of bytes received from the server. */
  get bytesRead(): number {
    return this.#tcpSocket?.bytesRead ?? 0
  }

  /**
   * Calls the method at `path`. Messages are queued until the connection is ready.
   *
   * If the connection is ready and goes through a proxy, `proxiedBytes` returns the number of bytes received on this
   * call. Otherwise it returns undefined. Use this count to check that the node is alive, because other traffic on the
   * connection may come from the proxy or another node.
   */
  call(path: string, events: CallEvents): OutgoingCall & { proxiedBytes(): number | undefined } {
    let how: Status | undefined
    const end = (given: Status): void => {
      how ??= given
      stream.cancel()
    }
    const stream: Stream = this.#http2.open(
      { ...this.#headers, ':path': path },
      {
        headers: (headers, isLast) => {
          if (isLast || headers[':status'] !== '200') end(statusFromHeaders(headers))
          else events.accepted?.(headers)
        },
        message: (bytes) => events.message?.(bytes),
        finished: () => end(statusFromHeaders({})),
        misread: end,
        closed: (details) => events.ended(how ?? { code: status.UNAVAILABLE, details }, stream.isKnown),
      },
    )
    return {
      write: (message, written) => stream.write(message, written),
      end: () => stream.end(),
      cancel: (why) => stream.cancel(why),
      proxiedBytes: () => (this.#http2.isReady && !this.#http2.isDirect ? stream.bytesRead : undefined),
    }
  }

  /** Terminates all calls with the reason `why`. Idempotent. */
  close(why?: string): void {
    this.#http2.close(why)
  }
}

function statusFromHeaders({
  'grpc-status': code,
  'grpc-message': message = '',
  ':status': http = '200',
}: Headers): Status {
  // Nodes always respond with HTTP 200. Any other response comes from a proxy, even if it includes a gRPC status.
  if (http !== '200') return proxyStatus(Number(http))
  if (code === undefined) return { code: status.INTERNAL, details: 'The call has ended without a status' }
  // Envoy reports a missing route as UNIMPLEMENTED with no message, whereas a Decree node always includes a message.
  if (Number(code) === status.UNIMPLEMENTED && message === '') return proxyStatus(404)
  return { code: Number(code), details: unescapeText(message) }
}

/**
 * Maps a proxy's HTTP status to UNAVAILABLE. gRPC's usual mapping, such as 404 to UNIMPLEMENTED, would make the
 * response appear to come from the node.
 */
function proxyStatus(httpStatus: number): Status {
  return { code: status.UNAVAILABLE, details: `Received HTTP status code ${httpStatus}`, httpStatus }
}
