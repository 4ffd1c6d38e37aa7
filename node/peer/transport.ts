import type { Pong } from '../../proto/gen/decree/v1/peer.ts'
import type { FormAnnouncement, Message, NodeId } from '../core/index.ts'

/** A message with which nodes form a cluster. Nodes that already belong to one respond with it, too. */
export interface FormMessage extends FormAnnouncement {
  /** Null while the receiver's id is unknown. */
  readonly to: NodeId | null
  /** In a response to a join request, the reason why the node cannot join yet, if any. */
  readonly refusal?: string
}

/** The status that a node reports in ping responses; see `Pong`. Absent fields have the wire default. */
export type PeerReport = Readonly<Partial<Omit<Pong, 'sentAtUs' | 'roundTrips' | 'clockMs' | 'expires' | 'tokens'>>>

/** Measures the round trip to a peer. The same type serves for the request and the response. */
export interface PingMessage extends PeerReport {
  readonly cluster: string
  readonly from: NodeId
  readonly to: NodeId
  /** The requester's monotonic clock. The response repeats it. */
  readonly sentAtUs: number
  /** The responder's clock, ms since 1970; 0 in a request, and from software that does not send it. */
  readonly clockMs: number
  /** Null in a request. A response contains the responder's round-trip times to its own peers. */
  readonly answer: readonly { readonly node: NodeId; readonly ms: number }[] | null
}

export type PeerMessage =
  | { readonly type: 'form'; readonly form: FormMessage }
  | { readonly type: 'core'; readonly message: Message }
  | { readonly type: 'ping'; readonly ping: PingMessage }

export interface PeerEvents {
  received(message: PeerMessage): void
  /** The stream to `address` broke, and the first attempt to reopen it failed. Called once per break. */
  unreachable(address: string): void
  /**
   * A peer violated the protocol (another protocol version, undecodable data), and its stream was closed. `why` is one
   * sentence. The same sentence is reported only once per peer.
   */
  misbehaved(address: string, why: string): void
}

/**
 * Carries messages between nodes. It never blocks: messages that cannot be delivered, or exceed a bounded buffer, are
 * dropped. Messages of the same class of traffic to the same peer are never reordered.
 */
export interface PeerTransport {
  /** Heartbeats and election messages use a dedicated stream, so that they are never queued behind decrees. */
  send(address: string, message: PeerMessage): void
  /** Closes the transport. Idempotent. */
  close(): Promise<void>
}

/** Creates the transport of the node at `address`. Incoming messages go to `events`. */
export type PeerTransportFactory = (address: string, events: PeerEvents) => PeerTransport
