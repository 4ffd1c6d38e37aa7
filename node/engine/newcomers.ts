import { type Config, type Core, type Member, membersAndLearner, type NodeId } from '../core/index.ts'
import type { FormMessage } from '../peer/index.ts'
import type { Addresses } from './addresses.ts'
import type { EngineOptions } from './host.ts'
import type { MemberRequest, MemberResponse } from './members.ts'

/** The maximum number of addresses outside the cluster that this node replies to. See `#mayRespond`. */
const FOREIGN_MAX = 16

/** What `Newcomers` needs from the engine. */
interface Cluster {
  /** Null until the cluster is formed. */
  readonly config: Config | null
  readonly core: Core | null
  readonly isDamaged: boolean
  changeMembers(request: MemberRequest): MemberResponse
}

/**
 * Handles join requests from other nodes. Also announces changes to this node's address, and retries this node's own
 * join request if it is cancelled.
 */
export class Newcomers {
  readonly #options: EngineOptions
  readonly #cluster: Cluster
  readonly #addresses: Addresses
  readonly #send: (to: string, form: FormMessage) => void
  /** Addresses outside the cluster that have received a reply. */
  readonly #foreign = new Set<string>()

  constructor(
    options: EngineOptions,
    cluster: Cluster,
    addresses: Addresses,
    send: (to: string, form: FormMessage) => void,
  ) {
    this.#options = options
    this.#cluster = cluster
    this.#addresses = addresses
    this.#send = send
  }

  /** Handles a `form` message. Other nodes send this message to announce themselves or to ask to join. */
  receive(form: FormMessage): void {
    const rejection = form.joins ? this.#admit(form) : null
    if (form.formed !== null || !this.#mayRespond(form.address)) return
    // The sender does not know about the cluster yet, so reply with the cluster's configuration.
    this.#announceTo(form.address, form.from, { joins: false, ...(rejection === null ? {} : { rejection }) })
  }

  /**
   * If this node's address has changed since its last run, announces the new address. Does nothing once the cluster's
   * configuration contains that address.
   */
  announceMove(): void {
    const { id, address, addresses } = this.#options
    const { config, core } = this.#cluster
    const recorded = config?.members.find((member) => member.id === id)?.address
    if (config === null || recorded === undefined || recorded === address) return
    if (core?.role === 'leader') this.#cluster.changeMembers({ type: 'add', member: { id, address }, replaces: null })
    const known = config.members.flatMap((member) => this.#addresses.of(member.id) ?? [])
    for (const to of new Set([...addresses, ...known])) {
      if (to !== address && to !== recorded) this.#announceTo(to, null, { joins: true })
    }
  }

  /** Sends a new join request to every member. Called when this node's previous attempt to join has been cancelled. */
  requestJoinAgain({ members }: Config): void {
    for (const { address } of members) this.#announceTo(address, null, { joins: true })
  }

  #announceTo(to: string, id: NodeId | null, more: Pick<FormMessage, 'joins' | 'rejection'>): void {
    const { id: from, address, addresses } = this.#options
    this.#send(to, {
      to: id,
      from,
      address,
      addresses,
      pledge: null,
      formed: this.#cluster.config,
      ...(this.#cluster.isDamaged && { isDamaged: true }),
      ...more,
    })
  }

  /**
   * Handles a join request. Only the leader can admit the sender. Returns the reason if the request is permanently
   * rejected, and null in all other cases.
   */
  #admit({ from: id, address, formed }: FormMessage): string | null {
    const { config, core } = this.#cluster
    if (formed !== null && formed.cluster !== config?.cluster) return null
    this.#addresses.move(id, address)
    const phase = core?.state.phase
    if (phase?.type !== 'leading') return null
    const occupiesAddress = (member: Member): boolean => member.address === address && member.id !== id
    const occupant = phase.ruling.members.find(occupiesAddress)
    // A new id at a member's address usually means that the member has lost its disk and must be replaced. But the
    // request could also be a delayed message from a node that used to have that address. So ignore the request if the
    // member is still responding.
    for (const member of membersAndLearner(phase.ruling).filter(occupiesAddress)) {
      if (core?.reachesMajorityOf({ ...phase.ruling, members: [member] })) return null
    }
    const replaces = occupant?.address ?? null
    const response = this.#cluster.changeMembers({ type: 'add', member: { id, address }, replaces })
    return response.type === 'refused' && !response.isTemporary ? response.why : null
  }

  /**
   * Whether this node may reply to `address`. We reply even to unknown senders, because they may just be misconfigured.
   * But we stop after `FOREIGN_MAX` unknown addresses, so that an attacker cannot make us contact arbitrarily many
   * hosts.
   */
  #mayRespond(address: string): boolean {
    if (this.#options.addresses.includes(address) || this.#addresses.at(address).length > 0) return true
    if (this.#foreign.size < FOREIGN_MAX) this.#foreign.add(address)
    return this.#foreign.has(address)
  }
}
