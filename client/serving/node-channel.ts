import { MessageChannel } from 'node:worker_threads'
import { type ChannelCredentials, Metadata } from '@grpc/grpc-js'
import { encoded } from '../../proto/encode.ts'
import { ClientFrame, ServerFrame, WatchRequest, WatchResponse } from '../../proto/gen/decree/v1/store.ts'
import type { NodeMessage, ThreadCall } from '../../proto/thread-call.ts'
import type { Channel, Ending, Line, LineEvents } from '../session/channel.ts'
import { explain, greetingOf } from '../session/grpc.ts'
import { Nearness } from '../session/nearness.ts'

/** Passes a call to the node of this process. */
export type CallNode = (call: ThreadCall) => void

/** Encodes what is sent, and decodes what is received. */
interface Codec<Sent, Received> {
  readonly sent: Parameters<typeof encoded<Sent>>[0]
  readonly received: { decode(bytes: Uint8Array): Received }
}

/** How the channel reaches the node. */
interface NodeAccess {
  /** `host:port` of the node. */
  readonly address: string
  readonly callNode: CallNode
  /** The access token; empty: none. */
  readonly token: string
  /** For calls over the network. */
  readonly credentials: ChannelCredentials
}

/**
 * Connects to the node of this process, without sockets. The node forwards all requests to the leader, so that this thread needs no
 * connection to it while the node responds.
 */
export function nodeChannel({ address, callNode, token, credentials }: NodeAccess): Channel {
  const nearness = new Nearness(address, credentials)
  const call = <Sent, Received>(
    method: ThreadCall['method'],
    { sent, received }: Codec<Sent, Received>,
    events: Pick<LineEvents, 'ended'> & { received(frame: Received): void },
    taken: (headers: Metadata) => void = () => {},
  ): Line<Sent> => {
    const { port1: port, port2 } = new MessageChannel()
    let isTaken = false
    /** The node's last message. Without one, the node has ended in another way. */
    let cause: Parameters<typeof explain>[1]
    port.on('message', (message: NodeMessage) => {
      if (message instanceof Uint8Array) events.received(received.decode(message))
      else if (message === null) port.postMessage(null)
      else if ('headers' in message) {
        isTaken = true
        taken(Metadata.fromHttp2Headers(message.headers))
      } else cause = message.ending ?? undefined
    })
    port.on('close', () => events.ended(explain(address, cause, isTaken)))
    callNode({ method, token, port: port2 })
    return { write: (frame) => port.postMessage(encoded(sent, frame)), cancel: () => port.close() }
  }
  return {
    passesOn: true,
    // Each socket is read in a callback of its own, and the requests of all of them share a frame.
    soon: (write) => void setImmediate(write),
    open(events) {
      const received = (frame: ServerFrame) => {
        nearness.received(frame)
        events.received(frame)
      }
      const ended = (ending: Ending) => events.ended(ending)
      const line = call('session', { sent: ClientFrame, received: ServerFrame }, { received, ended }, (headers) => {
        const greeting = greetingOf(headers)
        nearness.taken(headers)
        events.taken({ ...greeting, passesOn: greeting.passesOn || greeting.canPassOn })
      })
      return { write: (frame) => line.write({ passOn: true, ...frame }), cancel: line.cancel }
    },
    watch: (events) => call('watch', { sent: WatchRequest, received: WatchResponse }, events),
    close: () => nearness.close(),
  }
}
