import {
  type ChannelCredentials,
  type handleBidiStreamingCall,
  type Server,
  type ServiceDefinition,
  status,
} from '@grpc/grpc-js'
import { type PeerAck, PeerService } from '../../proto/gen/decree/v1/peer.ts'
import { PLAIN_CREDENTIALS } from '../../proto/transport/channel.ts'
import { OutgoingConnection } from '../../proto/transport/http2/outgoing.ts'
import { loggable } from '../../proto/util/log-text.ts'
import { RAW_REQUESTS } from '../shared/frames.ts'
import { encodeFrame, trafficOf } from './frame.ts'
import { incomingStreams } from './incoming.ts'
import type { Traffic } from './network.ts'
import { type OutgoingStream, outgoingStream } from './outgoing.ts'
import type { PeerEvents, PeerMessage, PeerTransportFactory } from './transport.ts'

/**
 * Connects peers over gRPC. The returned factory registers the `Peer` service on `server`, which should be a
 * `NodeServer`. Call the factory once, before peers can connect.
 *
 * If a peer rejects this node's stream, the transport calls `PeerEvents.misbehaved`. Further rejections go unreported
 * until that peer has accepted a stream.
 *
 * `credentials` are used for the channels to peers. If `provesPeers` is set, a peer must present a certificate for its
 * address.
 */
export function grpcPeers(
  server: Server,
  credentials: ChannelCredentials = PLAIN_CREDENTIALS,
  provesPeers = false,
): PeerTransportFactory {
  return (address, events) => {
    const links = new Map<string, ReturnType<typeof linkTo>>()
    const incoming = incomingStreams(events, provesPeers, (peer) => links.get(peer)?.retry())
    let closing: Promise<unknown> | null = null
    const exchange: handleBidiStreamingCall<Buffer, PeerAck> = (call) => {
      if (closing === null) incoming.accept(call)
      else call.emit('error', { code: status.UNAVAILABLE, details: 'this node is not accepting peer connections.' })
    }
    server.addService(RAW_PEER_SERVICE, { exchange })
    return {
      send: (peer, message) => {
        if (closing !== null) return
        const link = links.get(peer) ?? linkTo(peer, address, credentials, events)
        links.set(peer, link)
        link.send(message)
      },
      close: async () => {
        if (closing === null) {
          incoming.close()
          closing = Promise.all(Array.from(links.values(), (link) => link.close()))
        }
        await closing
      },
    }
  }
}

/**
 * The `Peer` service, with frames delivered as raw bytes. If grpc-js decoded them, a malformed frame would be
 * indistinguishable from a broken stream.
 */
const RAW_PEER_SERVICE: ServiceDefinition<{ exchange: handleBidiStreamingCall<Buffer, PeerAck> }> = {
  exchange: { ...PeerService.exchange, ...RAW_REQUESTS },
}

/** Immediately connects to a peer, with one stream per traffic class. `address` is this node's address. */
function linkTo(
  peer: string,
  address: string,
  credentials: ChannelCredentials,
  events: Pick<PeerEvents, 'unreachable' | 'misbehaved'>,
) {
  /** These flags suppress repeated reports of the same problem. They are reset when a stream opens. */
  let isLost = false
  let isRejected = false
  let isClosed = false
  const streamFor = (traffic: Traffic): OutgoingStream =>
    outgoingStream(() => new OutgoingConnection(peer, credentials), address, traffic, {
      opened: () => {
        isLost = false
        isRejected = false
      },
      failed: () => {
        // If one of the two streams is still open, the peer is reachable.
        if (isClosed || isLost || streams.liveness.isOpen() || streams.bulk.isOpen()) return
        isLost = true
        events.unreachable(peer)
      },
      refused: (why) => {
        if (isClosed || isRejected) return
        isRejected = true
        events.misbehaved(peer, `it refuses this node's stream: ${loggable(why)}`)
      },
    })
  const streams: Readonly<Record<Traffic, OutgoingStream>> = {
    liveness: streamFor('liveness'),
    bulk: streamFor('bulk'),
  }
  return {
    /** Sends a message on the stream for its traffic class. Throws if the message is too large; see `encodeFrame`. */
    send: (message: PeerMessage): void => streams[trafficOf(message)].send(encodeFrame(message)),
    /**
     * Reconnects any broken stream without waiting for its retry delay. Called when the peer connects to this node,
     * which shows that the peer is up.
     */
    retry: (): void => {
      streams.liveness.retry()
      streams.bulk.retry()
    },
    close: (): Promise<unknown> => {
      isClosed = true
      return Promise.all([streams.liveness.close(), streams.bulk.close()])
    },
  }
}
