import { type ChannelCredentials, status } from '@grpc/grpc-js'
import { type CallEvents, type OutgoingCall, OutgoingConnection } from '../../proto/transport/http2/outgoing.ts'
import type { Status } from '../../proto/transport/http2/stream.ts'
import { nextTick } from '../../proto/util/timers.ts'
import { LIMITS } from '../limits.ts'
import type { FrameStream } from './channel.ts'

/** The connection to one server, established on demand and re-established after it closes. */
export class Link {
  readonly address: string
  readonly #credentials: ChannelCredentials
  /** The open connections. All but the latest are draining: they stay open only so that existing calls can finish. */
  readonly #connections = new Set<OutgoingConnection>()
  #latest: OutgoingConnection | undefined
  /**
   * Why the last connection attempt failed. While this field is set, calls fail immediately. It is cleared when the
   * reconnect backoff ends.
   */
  #failure: string | undefined
  #connectMs: number = LIMITS.connectMs
  #backoffMs: number = LIMITS.reconnectFirstMs
  /** The timer for the connection timeout, or for the delay before the next attempt. */
  #timer: NodeJS.Timeout | undefined
  /**
   * Set when a proxy rejects a call because of a rate limit. Until `untilMs`, new calls fail with `status` without
   * being sent.
   */
  #rateLimit: { readonly status: Status; readonly untilMs: number } | undefined
  #shouldStayConnected = false
  #openCalls = 0
  #isClosed = false

  constructor(address: string, credentials: ChannelCredentials) {
    this.address = address
    this.#credentials = credentials
  }

  /** The bytes received on the open connections, including partial messages and responses to pings. */
  get bytesRead(): number {
    let bytes = 0
    for (const { bytesRead } of this.#connections) bytes += bytesRead
    return bytes
  }

  call(path: string, events: CallEvents): OutgoingCall & Pick<FrameStream, 'proxiedBytes'> {
    const details = this.#failure
    if (details !== undefined) return failedCall(events, { code: status.UNAVAILABLE, details })
    const limit = this.#rateLimit
    if (limit !== undefined && performance.now() < limit.untilMs) return failedCall(events, limit.status)
    this.#openCalls += 1
    return this.#ensureConnection().call(path, {
      ...events,
      ended: (how, wasSent) => {
        this.#openCalls -= 1
        if (how.httpStatus === 429) {
          this.#rateLimit = { status: how, untilMs: performance.now() + LIMITS.proxyRateLimitMs }
        }
        events.ended(how, wasSent)
      },
    })
  }

  /** Connects now instead of on first use, and reconnects whenever the connection is lost. */
  keepConnected(): void {
    this.#shouldStayConnected = true
    if (this.#failure === undefined) this.#ensureConnection()
  }

  release(): void {
    this.#shouldStayConnected = false
    // Closing a connection attempt would count as a failure of the server.
    if (this.#openCalls === 0) for (const connection of this.#connections) if (connection.isReady) connection.close()
  }

  close(): void {
    this.#isClosed = true
    this.#failure = 'The connection is closed'
    clearTimeout(this.#timer)
    for (const connection of this.#connections) connection.close()
  }

  /**
   * Returns a usable connection, opening one if needed. Each new connection resolves the server's name again, in case
   * its address has changed.
   */
  #ensureConnection(): OutgoingConnection {
    if (this.#latest?.isUsable === true) return this.#latest
    const connection: OutgoingConnection = new OutgoingConnection(this.address, this.#credentials, {
      ready: () => {
        clearTimeout(this.#timer)
        this.#connectMs = LIMITS.connectMs
        this.#backoffMs = LIMITS.reconnectFirstMs
      },
      retired: () => {
        if (connection.isReady) this.#startBackoff(undefined)
      },
      closed: (why) => {
        this.#connections.delete(connection)
        if (!connection.isReady) this.#startBackoff(why)
      },
    })
    this.#latest = connection
    this.#connections.add(connection)
    this.#setTimer(this.#connectMs, () => {
      this.#connectMs = Math.min(LIMITS.connectLastMs, this.#connectMs * 2)
      connection.close('No connection established in time')
    })
    return connection
  }

  /**
   * Starts the reconnect backoff. If a connection attempt failed, `failure` is the reason, and calls fail with that
   * reason during the backoff. If an established connection was lost, `failure` is undefined, and the next call can
   * reconnect immediately.
   */
  #startBackoff(failure: string | undefined): void {
    if (this.#isClosed) return
    this.#failure = failure
    this.#setTimer(this.#backoffMs, () => {
      this.#failure = undefined
      if (this.#shouldStayConnected) this.#ensureConnection()
    })
    this.#backoffMs = Math.min(LIMITS.reconnectLastMs, this.#backoffMs * 2)
  }

  #setTimer(ms: number, run: () => void): void {
    clearTimeout(this.#timer)
    this.#timer = setTimeout(run, ms).unref()
  }
}

/** Returns a call that fails without sending anything. */
function failedCall(events: CallEvents, why: Status): OutgoingCall {
  nextTick(() => events.ended(why, false))
  return { write: () => {}, end: () => {}, cancel: () => {} }
}
