/**
 * Carries messages between the nodes of a cluster. By default, servers use gRPC, and nodes in the same process use an
 * in-memory network. Use `networkTests` from `decree/conformance` to test an implementation.
 *
 * Decree's data stays correct if messages are lost, duplicated, delayed or reordered. However, each lost message costs
 * a timeout, and a leader whose heartbeats are late is presumed to have failed. An implementation must therefore
 * guarantee that:
 *
 * - A message arrives complete and unchanged, or not at all. Messages can be up to 6 MiB.
 * - Messages of the same traffic class from one node to another arrive in order, without duplicates.
 * - Messages are lost only while the receiver is unreachable, or so slow that too many are queued.
 * - Heartbeats are never queued behind other messages. See `Traffic`.
 */
export interface Network {
  /**
   * Connects the node at `address` (`host:port`) to the network, and delivers its incoming messages to `events`. If the
   * node cannot be connected, this method throws or rejects, and the node does not start.
   */
  connect(address: string, events: NetworkEvents): Link | Promise<Link>
}

/** Callbacks from the network to a node. They must not be called during `send` or after `close`. */
export interface NetworkEvents {
  /** Delivers a message to the node. The node keeps the bytes, so they must not be modified afterwards. */
  received(bytes: Uint8Array): void
  /**
   * Call this once per outage when a peer becomes unreachable. If that peer is the leader, the node can then react
   * without waiting for a timeout. Report only peers that the node has sent messages to.
   */
  unreachable(address: string): void
}

/** The connection of one node to the network. */
export interface Link {
  /**
   * Sends a message to the node at `address`. Returns immediately: a message that cannot be sent now is queued or
   * dropped. Must not throw. The caller does not modify the bytes afterwards.
   */
  send(address: string, bytes: Uint8Array, traffic: Traffic): void
  /**
   * Disconnects the node. The node does not use the link afterwards, but messages that it has already sent may still
   * arrive. Once the promise resolves, another node can connect at the same address.
   */
  close(): Promise<void>
}

/**
 * The two traffic classes. `liveness` covers heartbeats and election messages, which are at most a few KiB, and `bulk`
 * covers everything else. Use a separate connection or queue for each class. Otherwise a large message could delay
 * heartbeats, and the leader would appear to have failed.
 */
export type Traffic = 'liveness' | 'bulk'
