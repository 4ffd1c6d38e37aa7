import { Server } from '@grpc/grpc-js'
import { listen } from '../../../proto/testing/addresses.ts'
import { grpcPeers, type Network, type PeerMessage } from '../../peer/index.ts'
import { SERVER_OPTIONS } from '../../shared/limits.ts'

const NODE = '0000000000000001'

/**
 * Adapts the gRPC peer transport to `Network`. The transport cannot send raw bytes, so we wrap them in a peer message.
 */
export function grpcNetwork(): Network {
  return {
    connect: async (address, events) => {
      const server = new Server(SERVER_OPTIONS)
      const transport = grpcPeers(server)(address, {
        received: (message) => events.received(unwrap(message)),
        unreachable: (peer) => events.unreachable(peer),
        misbehaved: (peer, why) => {
          throw new Error(`${peer} misbehaves: ${why}`)
        },
      })
      await listen(server, address)
      return {
        send: (peer, bytes, traffic) => transport.send(peer, traffic === 'bulk' ? chunk(bytes) : handoff(bytes)),
        close: async () => {
          server.forceShutdown()
          await transport.close()
        },
      }
    },
  }
}

function chunk(bytes: Uint8Array): PeerMessage {
  const body = { type: 'syncChunk', nonce: 1, after: 0, cursor: '', upTo: 0, floor: 0, chunk: bytes } as const
  return { type: 'core', message: { cluster: 'c', from: NODE, to: NODE, body } }
}

function handoff(bytes: Uint8Array): PeerMessage {
  const body = { type: 'handoff', ballot: { counter: 1, node: NODE } } as const
  return { type: 'core', message: { cluster: Buffer.from(bytes).toString('base64'), from: NODE, to: NODE, body } }
}

function unwrap(message: PeerMessage): Uint8Array {
  if (message.type !== 'core') throw new Error(`unexpected message type ${message.type}`)
  const { cluster, body } = message.message
  return body.type === 'syncChunk' ? body.chunk : Buffer.from(cluster, 'base64')
}
