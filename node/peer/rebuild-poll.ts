import { type Config, majority, type NodeId } from '../core/types.ts'
import type { PeerMessage } from './transport.ts'

/**
 * Asks the other members whether they can rebuild a node whose data cannot be opened. That data may be the last copy of
 * some writes, so the node keeps it until a majority of the members is running without damage.
 */
export class RebuildPoll {
  readonly #self: { readonly from: NodeId; readonly address: string; readonly addresses: readonly string[] }
  #config: Config | null = null
  /** The nodes that have confirmed since the latest call to `ask`. */
  readonly #confirmed = new Set<NodeId>()

  /** `id` must be new, because the node's real id is part of its data. */
  constructor(id: NodeId, address: string, addresses: readonly string[]) {
    this.#self = { from: id, address, addresses }
  }

  /** The addresses of the other members that have not confirmed. */
  get awaited(): readonly string[] {
    const members = this.#config?.members.filter(({ id }) => !this.#confirmed.has(id)).map(({ address }) => address)
    return (members ?? this.#self.addresses).filter((address) => address !== this.#self.address)
  }

  /** Starts a new round. Earlier confirmations no longer count, because their senders may have failed since. */
  ask(send: (address: string, message: PeerMessage) => void): void {
    this.#confirmed.clear()
    const form = { ...this.#self, to: null, pledge: null, formed: null, joins: false }
    for (const address of new Set([...this.awaited, ...form.addresses])) {
      if (address !== form.address) send(address, { type: 'form', form })
    }
  }

  /** Handles a message from a peer. Returns true if the node can be rebuilt. */
  receive(message: PeerMessage): boolean {
    if (message.type !== 'form' || message.form.to !== this.#self.from || message.form.formed === null) return false
    const { from, formed, isDamaged } = message.form
    if (this.#config === null || formed.version > this.#config.version) this.#config = formed
    if (isDamaged !== true) this.#confirmed.add(from)
    return this.#config.members.filter(({ id }) => this.#confirmed.has(id)).length >= majority(this.#config)
  }
}
