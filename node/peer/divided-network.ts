import { setImmediate } from '../../proto/util/timers.ts'
import type { Link, Network, NetworkEvents } from './network.ts'

/** Wraps another network so that individual nodes can be isolated, which simulates a network partition. */
export class DividedNetwork implements Network {
  readonly #network: Network
  readonly #isolated = new Set<string>()
  /** Callbacks to run whenever a node is isolated. */
  readonly #partitionListeners = new Set<() => void>()

  constructor(network: Network) {
    this.#network = network
  }

  async connect(address: string, events: NetworkEvents): Promise<Link> {
    const isCut = (peer: string): boolean => this.isIsolated(address) || this.isIsolated(peer)
    /** The peers that this node has sent messages to. A peer is removed when a partition cuts it off. */
    const reached = new Set<string>()
    /** The peers that have been reported as unreachable. A peer is removed when it is reached again. */
    const lost = new Set<string>()
    let isClosed = false
    const reportUnreachable = (peer: string): void => {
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
      for (const peer of reached) if (isCut(peer)) reportUnreachable(peer)
    }
    this.#partitionListeners.add(divided)
    return {
      send: (peer, bytes, traffic) => {
        if (isClosed) return
        if (isCut(peer)) return reportUnreachable(peer)
        lost.delete(peer)
        reached.add(peer)
        link.send(peer, bytes, traffic)
      },
      close: () => {
        isClosed = true
        this.#partitionListeners.delete(divided)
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
    for (const divided of this.#partitionListeners) divided()
  }

  /** Ends the node's isolation. Other isolated nodes remain unreachable. */
  heal(address: string): void {
    this.#isolated.delete(address)
  }
}
