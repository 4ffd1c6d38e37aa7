import { type Config, type Member, membersAndLearner, type NodeId } from './types.ts'

/** The message that nodes exchange before a cluster exists. Members of an existing cluster also reply with it. */
export interface FormAnnouncement {
  readonly from: NodeId
  /** Address of the sender, `host:port`. */
  readonly address: string
  /** The sender's list of initial members, normalized and sorted. */
  readonly addresses: readonly string[]
  /** The initial configuration to which the sender has durably committed. A node never changes its pledge. */
  readonly pledge: Config | null
  readonly formed: Config | null
  /** Whether the sender wants to join the receiver's cluster, using `address` as its member address. */
  readonly joins: boolean
}

export type FormStep =
  /** Nothing to do except keep sending `announcement`. */
  | { readonly type: 'wait' }
  /** Make this pledge durable, then call `pledged`. */
  | { readonly type: 'pledge'; readonly config: Config }
  /** This node is a member of the cluster described by `config`. Persist the configuration, then start the node. */
  | { readonly type: 'formed'; readonly config: Config }
  /** A cluster exists, but this node is not a member. The node must wait to be added. */
  | { readonly type: 'outside'; readonly config: Config; readonly why: string }
  /** A message for the operator. */
  | { readonly type: 'trouble'; readonly why: string }

/**
 * Bootstraps a cluster from a list of addresses on first start. Like the core, this class is deterministic and does no
 * I/O.
 *
 * The nodes first learn each other's ids. However, a node may lose its disk during bootstrap and return with a new id.
 * Its peers could then form two clusters, one with the old id and one with the new id. To prevent this, each node
 * writes a **pledge** to disk: a promise to form a cluster with one specific set of members and no other. The cluster
 * is formed when all members have made the same pledge.
 */
export class Formation {
  readonly #id: NodeId
  readonly #address: string
  readonly #addresses: readonly string[]
  readonly #hash: (text: string) => string
  readonly #known = new Map<string, NodeId>()
  readonly #pledgedBy = new Map<NodeId, string>()
  readonly #joins: boolean
  #pledge: Config | null

  /**
   * @param addresses `host:port` of all initial members including this one, normalized and sorted
   * @param hash returns the hexadecimal digest of a string; must be the same function on all nodes
   * @param joins whether to join an existing cluster
   */
  constructor(
    id: NodeId,
    address: string,
    addresses: readonly string[],
    pledge: Config | null,
    hash: (text: string) => string,
    joins = false,
  ) {
    this.#id = id
    this.#address = address
    this.#addresses = addresses
    this.#hash = hash
    this.#pledge = pledge
    this.#joins = joins
    this.#known.set(address, id)
  }

  /** The caller must periodically send this message to every address. */
  get announcement(): FormAnnouncement {
    return {
      from: this.#id,
      address: this.#address,
      addresses: this.#addresses,
      pledge: this.#pledge,
      formed: null,
      joins: this.#joins,
    }
  }

  /**
   * The addresses of the peers that this node is waiting for. The node first waits to hear from every peer. It then
   * pledges to form a cluster with them, and waits for every peer to make the same pledge.
   */
  get awaited(): readonly string[] {
    if (this.#pledge === null) return this.#addresses.filter((address) => !this.#known.has(address))
    const { cluster, members } = this.#pledge
    const missing = members.filter(({ id }) => id !== this.#id && this.#pledgedBy.get(id) !== cluster)
    return missing.map(({ address }) => address)
  }

  /** Returns the first bootstrap step. A single-node cluster can proceed without waiting for any announcement. */
  begin(): FormStep {
    return this.#next()
  }

  receive(announcement: FormAnnouncement): FormStep {
    if (announcement.formed !== null) return this.#join(announcement.formed)
    if (announcement.addresses.join() !== this.#addresses.join()) {
      return warningStep(
        `${announcement.address} was started with --node-ips ${announcement.addresses.join(' ')}, but this node with ${this.#addresses.join(' ')}; all nodes of a new cluster need the same list.`,
      )
    }
    if (!this.#addresses.includes(announcement.address)) return { type: 'wait' }
    const pledged = this.#pledge?.members.find(({ address }) => address === announcement.address)
    if (pledged !== undefined && pledged.id !== announcement.from) {
      return warningStep(
        `${announcement.address} lost its data before the cluster was formed (it was node ${pledged.id}, now it is ${announcement.from}); nothing is lost: stop all nodes, delete their data directories, and start them again.`,
      )
    }
    this.#known.set(announcement.address, announcement.from)
    if (announcement.pledge !== null && this.#pledge !== null && announcement.pledge.cluster !== this.#pledge.cluster) {
      return warningStep(
        `${announcement.address} has pledged to form a different cluster than this node has; nothing is lost: stop all nodes, delete their data directories, and start them again.`,
      )
    }
    if (announcement.pledge !== null) this.#pledgedBy.set(announcement.from, announcement.pledge.cluster)
    return this.#next()
  }

  /** Call this once the pledge is durable. Returns the next step. */
  pledged(config: Config): FormStep {
    this.#pledge = config
    return this.#next()
  }

  #next(): FormStep {
    if (this.awaited.length > 0) return { type: 'wait' }
    if (this.#pledge !== null) return { type: 'formed', config: this.#pledge }
    return { type: 'pledge', config: this.#configOf([...this.#known].map(([address, id]) => ({ id, address }))) }
  }

  #configOf(unsorted: readonly Member[]): Config {
    const members = [...unsorted].sort((a, b) => (a.id < b.id ? -1 : 1))
    return { cluster: this.#hash(members.map(({ id, address }) => `${id} ${address}\n`).join('')), version: 1, members }
  }

  /**
   * Decides whether this node belongs to an existing cluster that a peer has announced. The node belongs if it is
   * listed in `config` or has pledged to form that cluster.
   */
  #join(config: Config): FormStep {
    const isIncluded = membersAndLearner(config).some(({ id }) => id === this.#id)
    if (isIncluded || this.#pledge?.cluster === config.cluster) return { type: 'formed', config }
    const previous = config.members.find(({ address }) => address === this.#address)
    return {
      type: 'outside',
      config,
      why: previous === undefined ? this.#notAMemberMessage(config) : this.#lostDataMessage(previous),
    }
  }

  #notAMemberMessage({ members }: Config): string {
    const addresses = members.map(({ address }) => address).sort()
    return `there is a cluster of ${addresses.join(', ')}, and this node is not a member. To add it, start it with --join, or run \`decree-client member add ${this.#address}\`.`
  }

  #lostDataMessage({ id }: Member): string {
    return `this node has no data, but ${this.#address} is already a member of the cluster, as node ${id}. If the data still exists, start the node on it. If it is lost, start the node with --join, or run \`decree-client member replace ${this.#address}\`.`
  }
}

function warningStep(why: string): FormStep {
  return { type: 'trouble', why }
}
