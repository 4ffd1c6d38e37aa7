import { type Config, isMemberOf, membersAndLearner, type NodeId } from '../core/index.ts'

/** Maps the cluster's nodes to their addresses. */
export class Addresses {
  readonly #own: NodeId
  readonly #addressOf = new Map<NodeId, string>()
  #config: Config | null = null

  constructor(own: NodeId) {
    this.#own = own
  }

  of(id: NodeId): string | undefined {
    return this.#addressOf.get(id)
  }

  /** Returns the nodes at this address. There can be more than one, because a replacement node may reuse an address. */
  at(address: string): readonly NodeId[] {
    return [...this.#addressOf].flatMap(([id, known]) => (known === address ? [id] : []))
  }

  /**
   * Updates the addresses from a newer configuration. Removed members keep their entries, because this node may still
   * need to contact them, for example to notify them of their removal.
   */
  update(config: Config): void {
    const before = this.#config
    this.#config = config
    for (const { id, address } of config.removed ?? []) if (!this.#addressOf.has(id)) this.#addressOf.set(id, address)
    for (const { id, address } of membersAndLearner(config)) {
      const hasMoved = before?.members.find((member) => member.id === id)?.address !== address
      if (hasMoved || !this.#addressOf.has(id)) this.#addressOf.set(id, address)
    }
  }

  /** Switches to a member's new address immediately, without waiting for the cluster configuration to change. */
  move(id: NodeId, address: string): void {
    if (id !== this.#own && this.#config !== null && isMemberOf(this.#config, id)) this.#addressOf.set(id, address)
  }
}
