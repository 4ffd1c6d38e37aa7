import { PeerFrame, type PeerHello } from '../../proto/gen/decree/v1/peer.ts'
import { reasonOf } from '../../proto/util/reason.ts'
import { encodedBy, encodeToSharedBuffer } from '../../proto/wire/encode.ts'
import { WireReader } from '../../proto/wire/reader.ts'
import { ProtocolError } from '../codec/protocol-error.ts'
import { LIMITS } from '../shared/limits.ts'
import { decodePeerMessage, encodePeerMessage } from './codec.ts'
import type { Traffic } from './network.ts'
import type { MemberBody } from './row-messages.ts'
import type { PeerMessage } from './transport.ts'

/** The version of the peer protocol that this software speaks. */
const PEER_PROTOCOL_VERSION = 1

/** Builds the handshake ("hello") that identifies this node to a peer. `address` is where peers can reach this node. */
export function helloOf(address: string, isLiveness: boolean): PeerHello {
  return { protocolVersion: PEER_PROTOCOL_VERSION, address, liveness: isLiveness }
}

/** Returns a sentence explaining why the peer's protocol version is incompatible, or null if it is compatible. */
export function describeVersionMismatch({ protocolVersion }: PeerHello): string | null {
  if (protocolVersion === PEER_PROTOCOL_VERSION) return null
  return `it speaks version ${protocolVersion} of the peer protocol; this node speaks ${PEER_PROTOCOL_VERSION}.`
}

type Kind = MemberBody['type'] | 'form' | 'ping'

function kindOf(message: PeerMessage): Kind {
  return message.type === 'core' ? message.message.body.type : message.type
}

/**
 * The traffic class of each message type. Heartbeats and election messages are `liveness` traffic, so they never queue
 * behind decrees. The exception is the `promise` message, which can contain a decree.
 */
const TRAFFIC: Readonly<Record<Kind, Traffic>> = {
  ping: 'liveness',
  heartbeat: 'liveness',
  heartbeatAck: 'liveness',
  preVote: 'liveness',
  preVoteReply: 'liveness',
  handoff: 'liveness',
  prepare: 'liveness',
  refused: 'liveness',
  config: 'liveness',
  promise: 'bulk',
  accept: 'bulk',
  voted: 'bulk',
  missing: 'bulk',
  chosen: 'bulk',
  syncRequest: 'bulk',
  syncEnd: 'bulk',
  syncChunk: 'bulk',
  repairRequest: 'bulk',
  repairCopies: 'bulk',
  compareRequest: 'bulk',
  compareChunk: 'bulk',
  fileRequest: 'bulk',
  filePart: 'bulk',
  fileDeclined: 'bulk',
  form: 'bulk',
}

export function trafficOf(message: PeerMessage): Traffic {
  return TRAFFIC[kindOf(message)]
}

/**
 * Encodes a frame with one message. Concatenating several encoded frames produces a valid frame that holds all their
 * messages.
 *
 * Throws an Error if the frame exceeds `LIMITS.peerMessageBytesMax`. That should never happen, because the core and the
 * store enforce their own size limits.
 */
export function encodeFrame(message: PeerMessage, hello?: PeerHello): Uint8Array {
  const messages = [encodePeerMessage(message)]
  // For speed, frames normally share one buffer. With a custom network, each frame needs its own buffer, because the
  // network may modify or transfer buffers. `hello` is set only for custom networks.
  const encode = hello === undefined ? encodeToSharedBuffer : encodedBy
  const frame = encode((writer) => PeerFrame.encode({ hello, messages }, writer))
  if (frame.length > LIMITS.peerMessageBytesMax) {
    const kind = kindOf(message)
    throw new Error(`a ${kind} message has ${frame.length} bytes; at most ${LIMITS.peerMessageBytesMax} can be sent.`)
  }
  return frame
}

/** Decodes a frame. Throws a ProtocolError if the frame is malformed. The error message is a single sentence. */
export function decodeFrame(frame: Uint8Array): {
  readonly hello: PeerHello | undefined
  readonly messages: readonly PeerMessage[]
} {
  try {
    const { hello, messages } = PeerFrame.decode(new WireReader(frame))
    return { hello, messages: messages.map(decodePeerMessage) }
  } catch (error) {
    if (error instanceof ProtocolError) throw error
    throw new ProtocolError(`a frame cannot be decoded: ${reasonOf(error)}.`)
  }
}
