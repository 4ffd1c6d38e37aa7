import { constants, type ServerHttp2Session, type ServerHttp2Stream } from 'node:http2'
import type { Socket } from 'node:net'
import { type ServerInterceptingCall, status } from '@grpc/grpc-js'
import { closeWhenSilent } from '../../proto/transport/silence.ts'
import { LIMITS } from '../shared/limits.ts'

/**
 * The server closes a connection after receiving nothing on it for this many ms. A live client is never silent that
 * long: Decree's own client sends pings, and other gRPC clients answer the ping that the server sends every 20 s.
 */
const SILENT_MS_MAX = 60_000

/**
 * The burst size and sustained rate of stream resets that we allow before asking a client to reconnect.
 *
 * Node.js closes a connection that exceeds a burst of 1,000 resets plus 33 per second. Our limits are half as high,
 * because our count misses resets that arrive after we have responded.
 */
const RESETS_MAX = 500
const RESETS_PER_MS = 0.016

/** When the remote certificate becomes invalid, open calls get this many ms to finish before the connection closes. */
const CLOSE_GRACE_MS = 5_000

const STREAM_ID_MAX = 2 ** 31 - 1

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
      if (!session.destroyed) session.goaway(constants.NGHTTP2_NO_ERROR, STREAM_ID_MAX)
    },
  }
}

/** One incoming connection. */
export class Connection {
  readonly socket: Socket
  readonly #signals: Signals
  #read = 0
  #written = 0
  #resets = 0
  #lastResetAtMs = 0
  #hasSentGoAway = false
  #isClosing = false

  constructor(socket: Socket, signals: Signals) {
    this.socket = socket
    this.#signals = signals
    closeWhenSilent(socket, SILENT_MS_MAX)
  }

  /**
   * Sends a keepalive if we have received data but sent none since the last check. On a slow link, a client's pings can
   * get stuck behind its own large upload. Without the keepalive, the client would hear nothing and consider us dead.
   */
  sendKeepaliveIfNeeded(): void {
    const { bytesRead, bytesWritten } = this.socket
    if (bytesRead !== this.#read && bytesWritten === this.#written) this.#signals.sendKeepalive()
    this.#read = bytesRead
    this.#written = bytesWritten
  }

  /** Closes the connection after a grace period in which short calls can finish. Idempotent. */
  closeGracefully(): void {
    if (this.#isClosing) return
    this.#isClosing = true
    this.#sendGoAway()
    const timer = setTimeout(() => this.socket.destroy(), CLOSE_GRACE_MS)
    this.socket.once('close', () => clearTimeout(timer))
  }

  /**
   * Call this whenever a gRPC call finishes.
   *
   * If a client resets too many streams, Node.js closes the connection and all pending calls fail. So we count the
   * resets, and ask the client to reconnect before that happens.
   */
  onCallFinished(stream: ServerHttp2Stream): void {
    if (!wasReset(stream) || this.#hasSentGoAway) return
    const nowMs = performance.now()
    const forgotten = (nowMs - this.#lastResetAtMs) * RESETS_PER_MS
    this.#resets = Math.max(0, this.#resets - forgotten) + 1
    this.#lastResetAtMs = nowMs
    if (this.#resets >= RESETS_MAX) this.#sendGoAway()
  }

  #sendGoAway(): void {
    if (!this.#hasSentGoAway) this.#signals.goAway()
    this.#hasSentGoAway = true
  }
}

/** Whether the client has reset the call. Clients cancel a call at its deadline, so a timeout counts as a reset too. */
function wasReset({ rstCode, sentHeaders, sentTrailers }: ServerHttp2Stream): boolean {
  if (rstCode !== constants.NGHTTP2_NO_ERROR) return true
  const code = sentTrailers?.['grpc-status'] ?? sentHeaders?.['grpc-status']
  return Number(code) === status.DEADLINE_EXCEEDED
}

/**
 * Returns a key that identifies a connection by its local and remote endpoints. The connection's TCP socket, TLS socket
 * and calls all yield the same key.
 */
export function connectionKey({ localAddress, localPort, remoteAddress, remotePort }: ConnectionInfo): string {
  return [localAddress, localPort, remoteAddress, remotePort].join()
}
