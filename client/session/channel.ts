import type {
  ClientFrame,
  Membership,
  ServerFrame,
  WatchRequest,
  WatchResponse,
} from '../../proto/gen/decree/v1/store.ts'
import type { DecreeError } from '../errors.ts'

/** Why a stream to a server (a `Line`) closed. */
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
  readonly passesOn: boolean
  /** The server forwards requests if the client asks it to. */
  readonly canPassOn: boolean
  /** The server is an older version that requires a session even for read-only programs. */
  readonly readsNeedSession: boolean
  /**
   * The members of the server's cluster. Undefined if the server is an older version or has not joined a cluster yet.
   */
  readonly members: Membership | undefined
}

/** The events of a session stream. They are never emitted synchronously from `open` or `write`. */
export interface LineEvents {
  /** Called when the server accepts the stream, which proves that it is a Decree node of a compatible version. */
  taken(greeting: Greeting): void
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

/** One stream to a server, with ordered frames in both directions. It carries session frames by default. */
export interface Line<Frame = ClientFrame> {
  write(frame: Frame): void
  /** Closes the stream. Pending responses are lost. */
  cancel(): void
  /**
   * Returns the number of bytes received on this stream alone. Behind an HTTP/2 proxy, other data on the connection may
   * come from the proxy or from another node. Returns undefined if the connection is not ready or is known to lead
   * directly to a node.
   */
  proxiedBytes?(): number | undefined
}

/** The transport to one server, used for as long as the client is open. */
export interface Channel {
  /** Whether the server is known to forward requests to the leader even before its greeting arrives. Default false. */
  readonly passesOn?: boolean
  /** Schedules the function that flushes queued requests. By default it runs after the current event loop callback. */
  readonly soon?: (write: () => void) => void
  open(events: LineEvents): Line
  /** Opens a watch stream, which is independent of the session stream. */
  watch(events: WatchEvents): Line<WatchRequest>
  /** Connects in advance, and again whenever the connection is lost. */
  connect?(): void
  /** A counter that grows with every byte from the server, so that partial responses are noticed too. */
  arrived?(): number
  close(): void
}

/** Makes the channel to the server at `address`, without connecting yet. Sessions work the same with all transports. */
export type Dial = (address: string) => Channel
