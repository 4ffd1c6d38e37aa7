import { Metadata, type ServerDuplexStream, status } from '@grpc/grpc-js'
import type { PeerAck, PeerHello } from '../../proto/gen/decree/v1/peer.ts'
import { isAddress } from '../../proto/transport/address.ts'
import { ProtocolError } from '../codec/protocol-error.ts'
import { LIMITS } from '../shared/limits.ts'
import { peerMatchesHost } from '../tls/peer-name.ts'
import { decodeFrame, describeVersionMismatch } from './frame.ts'
import { deduplicateReports } from './once-reports.ts'
import type { PeerEvents } from './transport.ts'

type PeerCall = ServerDuplexStream<Buffer, PeerAck>

/**
 * Serves the streams that peers open to this node. If `provesPeers` is set, a peer must present a certificate for its
 * address. `greeted` is called with the address of each peer that opens a stream.
 */
export function incomingStreams(
  events: Pick<PeerEvents, 'received' | 'misbehaved'>,
  provesPeers: boolean,
  greeted: (address: string) => void,
): { accept(call: PeerCall): void; close(): void } {
  const streams = new Set<IncomingStream>()
  const misbehaved = deduplicateReports((address, why) => events.misbehaved(address, why))
  return {
    accept: (call) => {
      const stream: IncomingStream = readStream(call, provesPeers, {
        received: (message) => events.received(message),
        misbehaved,
        greeted: (address) => {
          // Close the peer's previous stream of this traffic class, because reading from both streams could reorder
          // messages. A peer reopens a stream only after the previous one broke.
          for (const other of streams) if (other !== stream && other.key() === stream.key()) other.end()
          greeted(address)
        },
        ended: () => streams.delete(stream),
      })
      streams.add(stream)
    },
    close: () => {
      for (const stream of streams) stream.end()
    },
  }
}

interface IncomingEvents extends Pick<PeerEvents, 'received' | 'misbehaved'> {
  greeted(address: string): void
  ended(): void
}

type IncomingStream = ReturnType<typeof readStream>

/** Reads the messages of one peer's stream. */
function readStream(call: PeerCall, provesPeers: boolean, events: IncomingEvents) {
  let peer: PeerHello | null = null
  let hasEnded = false

  const reject = (code: status, why: string, address = ''): void => {
    hasEnded = true
    events.ended()
    // The source port changes with every connection. Strip it, so that repeated errors from one host are recognized as
    // duplicates.
    const from = peer?.address || address || call.getPeer().replace(/:\d+$/, '')
    // In grpc-js, emitting `error` ends a server's stream with a status.
    call.emit('error', { code, details: why })
    events.misbehaved(from, why)
  }

  const greet = (hello: PeerHello | undefined): void => {
    if (hello === undefined) return reject(status.INVALID_ARGUMENT, 'the first frame has no hello.')
    // The sender is not authenticated yet, so the address is untrusted.
    const address = isAddress(hello.address) ? hello.address : ''
    const mismatch = describeVersionMismatch(hello)
    if (mismatch !== null) return reject(status.FAILED_PRECONDITION, mismatch, address)
    if (address === '') return reject(status.INVALID_ARGUMENT, 'the hello has no address.')
    if (provesPeers && !peerMatchesHost(call, address)) {
      const host = address.replace(/:\d+$/, '')
      return reject(status.PERMISSION_DENIED, `its certificate does not name ${host}.`, address)
    }
    peer = hello
    events.greeted(address)
    // Tells the peer that its stream was accepted.
    call.sendMetadata(new Metadata())
  }

  /** Closes the stream. Any messages that arrive afterwards are ignored. Idempotent. */
  const end = (): void => {
    if (hasEnded) return
    hasEnded = true
    events.ended()
    call.end()
  }

  call.on('data', (frame: Buffer) => {
    if (hasEnded) return
    if (frame.length > LIMITS.peerMessageBytesMax) {
      const why = `a frame has ${frame.length} bytes; at most ${LIMITS.peerMessageBytesMax} are read.`
      return reject(status.RESOURCE_EXHAUSTED, why)
    }
    let decoded: ReturnType<typeof decodeFrame>
    try {
      decoded = decodeFrame(frame)
    } catch (error) {
      if (error instanceof ProtocolError) return reject(status.INVALID_ARGUMENT, error.message)
      throw error
    }
    if (peer === null) greet(decoded.hello)
    for (const message of decoded.messages) {
      // Stop if the peer's `hello` message was rejected, or if the handler of an earlier message closed the transport.
      if (hasEnded) return
      events.received(message)
    }
  })
  for (const event of ['end', 'cancelled', 'error'] as const) call.on(event, end)
  return {
    /** Identifies the stream by peer and traffic class. Returns null until the peer's hello has arrived. */
    key: (): string | null => peer && `${peer.liveness ? 'liveness' : 'bulk'} ${peer.address}`,
    end,
  }
}
