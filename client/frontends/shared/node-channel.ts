import { MessageChannel } from 'node:worker_threads'
import { type ChannelCredentials, status } from '@grpc/grpc-js'
import type { Headers } from '../../../proto/transport/http2/hpack.ts'
import type { Status } from '../../../proto/transport/http2/stream.ts'
import { unshared } from '../../../proto/wire/encode.ts'
import type { NodeMessage, ThreadCall } from '../../../proto/wire/thread-call.ts'
import type { Channel } from '../../session/channel.ts'
import { channelOf } from '../../session/grpc.ts'

/** Sends a call directly to the node that runs in this process. */
export type CallNode = (call: ThreadCall) => void

/** How the channel reaches the node. */
interface NodeAccess {
  /** `host:port` of the node. */
  readonly address: string
  readonly callNode: CallNode
  /** The access token; empty if there is none. */
  readonly token: string
  /** Whether the calls come from the etcd port. Such calls run with higher program limits. See `ThreadCall`. */
  readonly isEtcd?: boolean
  /**
   * The credentials that `LatencyReporter` uses for its network connections. Ordinary requests stay within this process
   * and do not use these credentials.
   */
  readonly credentials: ChannelCredentials
}

/** Connects to the node in this process without using a socket. That node forwards the requests to the leader. */
export function nodeChannel({ address, callNode, token, isEtcd = false, credentials }: NodeAccess): Channel {
  const channel = channelOf(address, credentials, (method, events) => {
    const { port1: port, port2 } = new MessageChannel()
    let ending: Status | null = null
    let hasResponded = false
    port.on('message', (message: NodeMessage) => {
      if (message === null) return port.postMessage(null)
      if ('ending' in message) {
        ending = message.ending
        return
      }
      hasResponded = true
      if ('headers' in message) events.accepted(message.headers as Headers)
      else events.message(Buffer.from(message.buffer, message.byteOffset, message.length))
    })
    // The second argument of `ended` is true if a request may have run. The node always sends headers before reading
    // any request. So if the node ended the call without sending headers, nothing has run.
    port.on('close', () => events.ended(ending ?? OK_STATUS, hasResponded || ending === null))
    callNode({ method, token, isEtcd, port: port2 })
    return { write: (bytes) => port.postMessage(unshared(bytes)), cancel: () => port.close() }
  })
  return {
    ...channel,
    forwardsRequests: true,
    // Requests from different client sockets arrive in separate callbacks. Defer the write with `setImmediate`, so that
    // they are batched into one frame.
    soon: (write) => void setImmediate(write),
    open(events) {
      const line = channel.open({
        ...events,
        onAccepted: (greeting) =>
          events.onAccepted({ ...greeting, forwardsRequests: greeting.forwardsRequests || greeting.forwardsOnRequest }),
      })
      return { write: (frame) => line.write({ passOn: true, ...frame }), cancel: line.cancel }
    },
  }
}

const OK_STATUS: Status = { code: status.OK, details: '' }

/** Hides the cluster's members from a session, so that the session never sends a request to another address. */
export function withoutMembers(channel: Channel): Channel {
  return {
    ...channel,
    open: (events) =>
      channel.open({
        ...events,
        onAccepted: (greeting) => events.onAccepted({ ...greeting, members: undefined }),
        received: (frame) => events.received({ ...frame, members: undefined }),
      }),
  }
}
