import type {
  ClientFrame,
  Membership,
  ServerFrame,
  WatchRequest,
  WatchResponse,
} from '../../proto/gen/decree/v1/store.ts'
import type { DecreeError } from '../errors.ts'

/** Why a stream to a server (a `FrameStream`) closed. */
export interface Ending {
  readonly error: DecreeError
  /** This server is incompatible, so there is no point in trying it again. */
  readonly fatal: boolean
  /** Whether any data may have reached the server. False if no connection was established. */
  readonly arrived: boolean
  /** Whether a proxy rejected the stream's data as too large. */
  readonly isTooLarge?: boolean
}

/** What a server announces when it accepts a stream. */
export interface Greeting {
  /** The server forwards requests to the leader instead of sending redirects. */
  readonly forwardsRequests: boolean
  /** The server forwards requests if the client asks it to. */
  readonly forwardsOnRequest: boolean
  /** The members of the server's cluster. Undefined if the server has not joined a cluster yet. */
  readonly members: Membership | undefined
}

/** The events of a session stream. They are never emitted synchronously from `open` or `write`. */
export interface FrameStreamEvents {
  /**
   * Called when the server accepts the stream. The server is then known to be a Decree node of a compatible version.
   */
  onAccepted(greeting: Greeting): void
  received(frame: ServerFrame): void
  /** Called when the stream closes. No events follow. */
  ended(ending: Ending): void
}

/** The events of a watch stream. They are never emitted synchronously from `watch` or `write`. */
export interface WatchEvents {
  received(response: WatchResponse): void
  /** Called when the stream closes. No events follow. */
  ended(ending: Ending): void
}

/** One stream to a server, with ordered frames in both directions. `Frame` is the type of the outgoing frames. */
export interface FrameStream<Frame = ClientFrame> {
  write(frame: Frame): void
  /** Closes the stream. Pending responses are lost. */
  cancel(): void
  /**
   * Returns the number of bytes received on this stream through an HTTP/2 proxy. Returns undefined if the connection is
   * direct or is not ready yet.
   *
   * A proxy may route each stream to a different node, so liveness checks must count bytes per stream rather than per
   * connection.
   */
  proxiedBytes?(): number | undefined
}

/** The transport to one server, used for as long as the client is open. */
export interface Channel {
  /**
   * True if the server is known to forward requests to the leader. If this field is omitted, the client finds out from
   * the server's greeting.
   */
  readonly forwardsRequests?: boolean
  /**
   * Schedules a call to `write`, which sends the queued requests. A channel can delay the call to batch more requests
   * into one frame. Without this hook, requests are sent right after the current event loop callback.
   */
  readonly soon?: (write: () => void) => void
  open(events: FrameStreamEvents): FrameStream
  /** Opens a watch stream, which is independent of the session stream. */
  watch(events: WatchEvents): FrameStream<WatchRequest>
  /** Connects now instead of on first use, and reconnects whenever the connection is lost. */
  connect?(): void
  /** Undoes `connect`, and closes the connection unless it has a stream. The next stream connects again. */
  release?(): void
  /**
   * Returns the number of bytes received from the server so far. A growing count shows that the server is alive, even
   * while a large response is still incomplete.
   */
  arrived?(): number
  close(): void
}

/**
 * Creates a channel to the server at `address`, without connecting yet. Sessions use this factory so that they do not
 * depend on a specific transport.
 */
export interface Dial {
  (address: string): Channel
  /** The servers' clock, if tests can move it. The default is `Date.now`. */
  readonly timeMs?: () => number
}
