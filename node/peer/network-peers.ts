import { ProtocolError } from '../codec/protocol-error.ts'
import { decodeFrame, describeVersionMismatch, encodeFrame, helloOf, trafficOf } from './frame.ts'
import type { Network, NetworkEvents } from './network.ts'
import { deduplicateReports } from './once-reports.ts'
import type { PeerEvents, PeerMessage, PeerTransportFactory } from './transport.ts'

/** A node's connection to a network, established before the node is created. */
export type NetworkPeers = Awaited<ReturnType<typeof connectPeers>>

/**
 * Connects the node at `address` to `network`. Incoming messages are dropped until the node creates its transport with
 * the returned `peers` factory.
 */
export async function connectPeers(network: Network, address: string) {
  let events: PeerEvents | null = null
  const misbehaved = deduplicateReports((peer, why) => events?.misbehaved(peer, why))
  const receiver: NetworkEvents = {
    received: (bytes) => {
      for (const message of decodeMessages(bytes, misbehaved)) events?.received(message)
    },
    unreachable: (peer) => events?.unreachable(peer),
  }
  const link = await network.connect(address, receiver)
  const hello = helloOf(address, false)
  let closing: Promise<void> | null = null
  /** Closes the connection. It is safe to call this more than once, or before `peers` has been called. */
  const close = () => {
    events = null
    closing ??= link.close()
    return closing
  }
  /**
   * Creates the transport through which the node uses this connection. Call this at most once. Closing the transport
   * closes the connection.
   */
  const peers: PeerTransportFactory = (_, peerEvents) => {
    events = peerEvents
    const send = (peer: string, message: PeerMessage) => {
      if (closing === null) link.send(peer, encodeFrame(message, hello), trafficOf(message))
    }
    return { send, close }
  }
  return { peers, close }
}

/**
 * Decodes a frame received from the network. Every frame must have a `hello` field with the sender's address and
 * protocol version.
 */
function decodeMessages(bytes: Uint8Array, misbehaved: PeerEvents['misbehaved']): readonly PeerMessage[] {
  let sender = 'a node'
  try {
    const { hello, messages } = decodeFrame(bytes)
    if (hello === undefined) throw new ProtocolError('a message does not name its sender.')
    sender = hello.address
    const mismatch = describeVersionMismatch(hello)
    if (mismatch === null) return messages
    misbehaved(sender, mismatch)
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error
    misbehaved(sender, error.message)
  }
  return []
}
