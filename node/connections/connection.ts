import { constants, type ServerHttp2Session, type ServerHttp2Stream } from 'node:http2'
import type { Socket } from 'node:net'
import { type ServerInterceptingCall, status } from '@grpc/grpc-js'
import { breakWhenSilent } from '../../proto/transport/silence.ts'
import { LIMITS } from '../shared/limits.ts'

/**
 * A connection is closed if nothing arrives for this many ms. Idle clients are pinged every 20 s, or ping themselves on a
 * direct connection, so a live one always sends something.
 */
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

type ConnectionInfo = ReturnType<ServerInterceptingCall['getConnectionInfo']>

/** What is sent on a connection beside its calls. */
export interface Signals {
  /** Increases the flow-control window, which needs no response. */
  showLife(): void
  /** The client makes further calls on a new connection. */
  goAway(): void
}

/** The signals of a connection that grpc-js serves. */
export function signalsOf(session: ServerHttp2Session): Signals {
  let windowBytes: number = LIMITS.connectionWindowBytes
  session.setLocalWindowSize(windowBytes)
  return {
    showLife: () => {
      windowBytes += 1
      if (!session.destroyed) session.setLocalWindowSize(windowBytes)
    },
    goAway: () => {
      if (!session.destroyed) session.goaway(constants.NGHTTP2_NO_ERROR, LAST_STREAM_MAX)
    },
  }
}

/** One incoming connection. */
export class Connection {
  readonly socket: Socket
  readonly #signals: Signals
  #read = 0
  #written = 0
  #brokenOff = 0
  #brokenOffAtMs = 0
  #isRetired = false
  #isDismissed = false

  constructor(socket: Socket, signals: Signals) {
    this.socket = socket
    this.#signals = signals
    breakWhenSilent(socket, SILENT_MS_MAX)
  }

  /**
   * Sends a sign of life if data has arrived since the last call but nothing was sent. The client's pings queue behind
   * a large message on a slow line, so without other data it would take this node for dead.
   */
  showProgress(): void {
    const { bytesRead, bytesWritten } = this.socket
    if (bytesRead !== this.#read && bytesWritten === this.#written) this.#signals.showLife()
    this.#read = bytesRead
    this.#written = bytesWritten
  }

  /** Lets short calls end, and then closes the connection. Idempotent. */
  dismiss(): void {
    if (this.#isDismissed) return
    this.#isDismissed = true
    this.#retire()
    const timer = setTimeout(() => this.socket.destroy(), LEAVE_MS)
    this.socket.once('close', () => clearTimeout(timer))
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
    if (!this.#isRetired) this.#signals.goAway()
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

/** Identifies a connection by the addresses of its two ends, which are the same for its TCP socket, its TLS socket and its calls. */
export function endsOf({ localAddress, localPort, remoteAddress, remotePort }: ConnectionInfo): string {
  return [localAddress, localPort, remoteAddress, remotePort].join()
}
