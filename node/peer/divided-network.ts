import { setImmediate } from '../../proto/util/timers.ts'
import type { Link, Network, NetworkEvents } from './network.ts'

/** A network whose nodes can be cut off from all others, on top of any other network. */
export class DividedNetwork implements Network {
  readonly #network: Network
  readonly #isolated = new Set<string>()
  /** Called when a node was isolated. */
  readonly #divided = new Set<() => void>()

  constructor(network: Network) {
    this.#network = network
  }

  async connect(address: string, events: NetworkEvents): Promise<Link> {
    const isCut = (peer: string): boolean => this.isIsolated(address) || this.isIsolated(peer)
    /** The nodes to which messages were sent since they were last cut off. */
    const reached = new Set<string>()
    /** The nodes that were reported as unreachable since they were last reached. */
    const lost = new Set<string>()
    let isClosed = false
    const tellLost = (peer: string): void => {
      if (lost.has(peer)) return
      lost.add(peer)
      reached.delete(peer)
      setImmediate(() => {
        if (!isClosed) events.unreachable(peer)
      })
    }
    const link = await this.#network.connect(address, {
      received: (bytes) => {
        if (!this.isIsolated(address)) events.received(bytes)
      },
      unreachable: (peer) => events.unreachable(peer),
    })
    const divided = (): void => {
      for (const peer of reached) if (isCut(peer)) tellLost(peer)
    }
    this.#divided.add(divided)
    return {
      send: (peer, bytes, traffic) => {
        if (isClosed) return
        if (isCut(peer)) return tellLost(peer)
        lost.delete(peer)
        reached.add(peer)
        link.send(peer, bytes, traffic)
      },
      close: () => {
        isClosed = true
        this.#divided.delete(divided)
        return link.close()
      },
    }
  }

  isIsolated(address: string): boolean {
    return this.#isolated.has(address)
  }

  /** Drops all messages from and to this node until `heal` is called, even if it reconnects. */
  isolate(address: string): void {
    this.#isolated.add(address)
    for (const divided of this.#divided) divided()
  }

  /** Reconnects the node with all nodes that are not isolated themselves. */
  heal(address: string): void {
    this.#isolated.delete(address)
  }
}
