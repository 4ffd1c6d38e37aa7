import { constants, type IncomingHttpHeaders, type ServerHttp2Session, type ServerHttp2Stream } from 'node:http2'
import type { Socket } from 'node:net'
import { type ConnectionInjector, status } from '@grpc/grpc-js'
import { CONNECTION_WINDOW_BYTES } from '../../proto/grpc/limits.ts'
import { breakWhenSilent } from '../../proto/silence.ts'
import { Relay } from './relay.ts'

/** A client is pinged when nothing has arrived for this many ms, so that a live one always sends something. */
const PING_MS = 20_000
/** A connection is closed if nothing arrives for this many ms. */
const SILENT_MS_MAX = 60_000

/**
 * Node.js closes a connection if its client resets calls too often: more than 1,000 at once, and 33 per second. The
 * limits here are half of that, because some resets are not seen here: the response was already on its way.
 */
const BROKEN_OFF_MAX = 500
const BROKEN_OFF_PER_MS = 0.016

/** How long calls may go on when the certificate at the other end is not valid any more, in ms. */
const LEAVE_MS = 5_000

const LAST_STREAM_MAX = 2 ** 31 - 1

/** One incoming connection. */
export class Connection {
  /** The TCP socket, which is below TLS if there is any. */
  readonly carrier: Socket
  readonly #session: ServerHttp2Session
  readonly #injector: ConnectionInjector
  /** Created for the first call that grpc-js serves. */
  #relay: Relay | undefined
  #windowBytes = CONNECTION_WINDOW_BYTES
  #read = 0
  #written = 0
  #brokenOff = 0
  #brokenOffAtMs = 0
  #isRetired = false
  #isDismissed = false

  constructor(session: ServerHttp2Session, carrier: Socket, injector: ConnectionInjector) {
    this.carrier = carrier
    this.#session = session
    this.#injector = injector
    session.setLocalWindowSize(this.#windowBytes)
    session.on('error', () => carrier.destroy())
    carrier.once('close', () => this.#relay?.close())
    breakWhenSilent(carrier, SILENT_MS_MAX, (silentMs) => {
      if (silentMs === PING_MS && !session.destroyed) session.ping(() => undefined)
    })
  }

  /** Lets grpc-js serve a call of this connection. */
  relay(stream: ServerHttp2Stream, headers: IncomingHttpHeaders): void {
    if (this.#relay?.isUsable !== true) {
      this.#relay?.close()
      this.#relay = new Relay(this.#injector)
    }
    this.#relay.pass(stream, headers)
  }

  /** Accepts no further calls, and closes the connection when the current ones have ended. */
  drain(): void {
    this.#session.close()
  }

  /** Closes the connection immediately. */
  destroy(): void {
    this.#session.destroy()
    this.carrier.destroy()
  }

  /**
   * Sends a sign of life if data has arrived since the last call but nothing was sent. The client's pings queue behind
   * a large message on a slow line, so without other data it would take this node for dead.
   */
  showProgress(): void {
    const { bytesRead, bytesWritten } = this.carrier
    if (bytesRead !== this.#read && bytesWritten === this.#written && !this.#session.destroyed) {
      // A window update needs no response.
      this.#windowBytes += 1
      this.#session.setLocalWindowSize(this.#windowBytes)
    }
    this.#read = bytesRead
    this.#written = bytesWritten
  }

  /** Lets short calls end, and then closes the connection. Idempotent. */
  dismiss(): void {
    if (this.#isDismissed) return
    this.#isDismissed = true
    this.#retire()
    const timer = setTimeout(() => this.carrier.destroy(), LEAVE_MS)
    this.carrier.once('close', () => clearTimeout(timer))
  }

  /**
   * To be called when a call has ended. If the client has reset too many calls, GOAWAY tells it to make further ones on
   * a new connection. Otherwise Node.js would close this one together with its pending calls.
   */
  ended(stream: ServerHttp2Stream): void {
    if (!isBrokenOff(stream) || this.#isRetired) return
    const nowMs = performance.now()
    const forgotten = (nowMs - this.#brokenOffAtMs) * BROKEN_OFF_PER_MS
    this.#brokenOff = Math.max(0, this.#brokenOff - forgotten) + 1
    this.#brokenOffAtMs = nowMs
    if (this.#brokenOff >= BROKEN_OFF_MAX) this.#retire()
  }

  #retire(): void {
    if (!this.#isRetired && !this.#session.destroyed) this.#session.goaway(constants.NGHTTP2_NO_ERROR, LAST_STREAM_MAX)
    this.#isRetired = true
  }
}

/**
 * Whether the client has reset the call. A call that fails at its deadline counts too, because both ends notice the
 * deadline at the same time.
 */
function isBrokenOff({ rstCode, sentHeaders, sentTrailers }: ServerHttp2Stream): boolean {
  if (rstCode !== constants.NGHTTP2_NO_ERROR) return true
  const code = sentTrailers?.['grpc-status'] ?? sentHeaders?.['grpc-status']
  return Number(code) === status.DEADLINE_EXCEEDED
}
