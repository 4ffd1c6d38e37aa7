import type { Pong, Standing } from '../../proto/gen/decree/v1/peer.ts'
import type { FormAnnouncement, Message, NodeId } from '../core/index.ts'
import type { MemberBody } from './row-messages.ts'

/** The message that nodes exchange to form or join a cluster. It is used for both requests and replies. */
export interface FormMessage extends FormAnnouncement {
  /** Null while the receiver's id is unknown. */
  readonly to: NodeId | null
  /** Why the receiver cannot join the cluster yet. Set only when a join request is rejected. */
  readonly rejection?: string
  /** Set in a reply if the sender has unrepaired damage. */
  readonly isDamaged?: true
}

/**
 * The status that a node reports in its ping responses (see `Pong`). An omitted field takes its protobuf default value.
 */
export type PeerReport = Readonly<Partial<Omit<Pong, 'sentAtUs' | 'roundTrips' | 'clockMs'>>>

/** A ping request or response, used to measure the round-trip time to a peer. */
export interface PingMessage extends PeerReport {
  readonly cluster: string
  readonly from: NodeId
  readonly to: NodeId
  /** The send time on the requester's monotonic clock. The response echoes this value. */
  readonly sentAtUs: number
  /** The responder's wall-clock time, in ms since 1970. It is 0 in requests. */
  readonly clockMs: number
  /** The responder's round-trip times to its own peers. Null in a request. */
  readonly response: readonly { readonly node: NodeId; readonly ms: number }[] | null
}

export type PeerMessage =
  | { readonly type: 'form'; readonly form: FormMessage }
  | { readonly type: 'core'; readonly message: Message<MemberBody>; readonly standing?: Standing }
  | { readonly type: 'ping'; readonly ping: PingMessage; readonly standing?: Standing }

export interface PeerEvents {
  received(message: PeerMessage): void
  /**
   * Called when the stream to `address` has broken and the first attempt to reopen it has failed. Further failed
   * attempts are not reported.
   */
  unreachable(address: string): void
  /**
   * Called when a peer's stream is closed for a protocol violation, such as a version mismatch or undecodable data.
   * `why` is a one-sentence reason. Each reason is reported only once per peer.
   */
  misbehaved(address: string, why: string): void
}

/**
 * Carries messages between nodes without ever blocking. A message is dropped if it cannot be delivered or the send
 * buffer is full. Messages to the same peer stay in order only within each traffic class (see `frame.ts`).
 */
export interface PeerTransport {
  /**
   * Sends a message to a peer. Heartbeats and election messages use a dedicated stream, so that they are never queued
   * behind decrees.
   */
  send(address: string, message: PeerMessage): void
  /** Closes the transport. Idempotent. */
  close(): Promise<void>
}

/** Creates the transport of the node at `address`. Incoming messages go to `events`. */
export type PeerTransportFactory = (address: string, events: PeerEvents) => PeerTransport
