import { setImmediate } from '../../proto/util/timers.ts'
import type { Network, Traffic } from './network.ts'

/**
 * A network between nodes in the same process. Messages are delivered asynchronously. Within each traffic class, a
 * node's messages arrive in the order in which it sent them.
 */
export function createMemoryNetwork(): Network {
  const nodes = new Map<string, Receiver>()
  return {
    connect: (address, events) => {
      if (nodes.has(address))
        throw new Error(`there is already a node at ${address}. Each cluster needs a separate network.`)
      /** The messages that await delivery, oldest first. */
      const inFlight: { readonly [T in Traffic]: Message[] } = { liveness: [], bulk: [] }
      /** The last known reachability of each peer. */
      const reachable = new Map<string, boolean>()
      let isClosed = false
      const reportUnreachable = (peer: string): void => {
        reachable.set(peer, false)
        setImmediate(() => {
          if (!isClosed) events.unreachable(peer)
        })
      }
      const deliver = (): void => {
        for (const { to, receiver, bytes } of [...inFlight.liveness.splice(0), ...inFlight.bulk.splice(0)]) {
          // Drop the message if its receiver has disconnected, even if another node has since taken the address.
          if (nodes.get(to) === receiver) receiver.received(bytes)
        }
      }
      nodes.set(address, {
        received: (bytes) => events.received(bytes),
        left: (peer) => {
          if (reachable.get(peer) === true) reportUnreachable(peer)
        },
      })
      return {
        send: (to, bytes, traffic) => {
          if (isClosed) return
          const receiver = nodes.get(to)
          if (receiver === undefined) {
            if (reachable.get(to) !== false) reportUnreachable(to)
            return
          }
          reachable.set(to, true)
          if (inFlight.liveness.length + inFlight.bulk.length === 0) setImmediate(deliver)
          inFlight[traffic].push({ to, receiver, bytes })
        },
        close: async () => {
          if (isClosed) return
          isClosed = true
          nodes.delete(address)
          for (const other of nodes.values()) other.left(address)
        },
      }
    },
  }
}

/** A node as seen by its peers. */
interface Receiver {
  received(bytes: Uint8Array): void
  /** Called when the node at `address` disconnects. */
  left(address: string): void
}

interface Message {
  readonly to: string
  readonly receiver: Receiver
  readonly bytes: Uint8Array
}
