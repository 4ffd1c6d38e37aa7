import { constants, type ServerHttp2Session, type ServerHttp2Stream } from 'node:http2'
import type { Socket } from 'node:net'
import { type ServerInterceptingCall, status } from '@grpc/grpc-js'
import { breakWhenSilent } from '../../proto/transport/silence.ts'
import { LIMITS } from '../shared/limits.ts'

/**
 * A connection is closed if nothing arrives for this many ms. A live client is never silent that long: Decree's own
 * client sends pings, and other gRPC clients answer the ping that the server sends every 20 s.
 */
const SILENT_MS_MAX = 60_000

/**
 * The rate limit for stream resets. A client that exceeds it is asked to reconnect. Node.js itself allows a burst of
 * 1,000 resets plus 33 per second, and then closes the connection. This limit is half of that, because this code cannot
 * see resets that arrive after the response was sent.
 */
const BROKEN_OFF_MAX = 500
const BROKEN_OFF_PER_MS = 0.016

/** The grace period for open calls after the remote certificate becomes invalid, in ms. */
const LEAVE_MS = 5_000

const LAST_STREAM_MAX = 2 ** 31 - 1

type ConnectionInfo = ReturnType<ServerInterceptingCall['getConnectionInfo']>

/** Connection-level signals, independent of any call. */
export interface Signals {
  /** Sends a flow-control window update as a keepalive. It needs no response. */
  sendKeepalive(): void
  /** Asks the client to use a new connection for further calls. */
  goAway(): void
}

/** Implements `Signals` for a connection served by grpc-js. */
export function signalsOf(session: ServerHttp2Session): Signals {
  let windowBytes: number = LIMITS.connectionWindowBytes
  session.setLocalWindowSize(windowBytes)
  return {
    sendKeepalive: () => {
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
   * Sends a keepalive if the connection has received data but sent nothing since the last check. On a slow link, the
   * client's pings queue up behind its large messages and go unanswered. Without the keepalive, the client would
   * consider this node dead.
   */
  showProgress(): void {
    const { bytesRead, bytesWritten } = this.socket
    if (bytesRead !== this.#read && bytesWritten === this.#written) this.#signals.sendKeepalive()
    this.#read = bytesRead
    this.#written = bytesWritten
  }

  /** Closes the connection after a grace period in which short calls can finish. Idempotent. */
  dismiss(): void {
    if (this.#isDismissed) return
    this.#isDismissed = true
    this.#retire()
    const timer = setTimeout(() => this.socket.destroy(), LEAVE_MS)
    this.socket.once('close', () => clearTimeout(timer))
  }

  /**
   * Call this when a call has finished. Node.js closes a connection that resets too many streams, which aborts all its
   * pending calls. To prevent that, this method counts resets and sends GOAWAY before the limit is reached, so that the
   * client moves to a new connection.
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
 * Whether the client has reset the call. A call that exceeded its deadline also counts as reset, because the client
 * reaches the deadline at the same time as the server and cancels the call.
 */
function isBrokenOff({ rstCode, sentHeaders, sentTrailers }: ServerHttp2Stream): boolean {
  if (rstCode !== constants.NGHTTP2_NO_ERROR) return true
  const code = sentTrailers?.['grpc-status'] ?? sentHeaders?.['grpc-status']
  return Number(code) === status.DEADLINE_EXCEEDED
}

/**
 * Returns a key that identifies a connection by its local and remote endpoints. The connection's TCP socket, TLS socket
 * and calls all yield the same key.
 */
export function endsOf({ localAddress, localPort, remoteAddress, remotePort }: ConnectionInfo): string {
  return [localAddress, localPort, remoteAddress, remotePort].join()
}
