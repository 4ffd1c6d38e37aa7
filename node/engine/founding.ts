import { type Config, Formation, type FormStep, isMemberOf, type Member, type Write } from '../core/index.ts'
import type { FormMessage, PeerMessage } from '../peer/index.ts'
import type { IdentityWrite } from '../store/index.ts'
import type { EngineOptions } from './host.ts'

/** The node operations that `Founding` uses to form a cluster. */
export interface FoundingHost {
  send(address: string, message: PeerMessage): void
  /** Persists `write`, then calls `durable`. The callback never runs before this method has returned. */
  write(write: IdentityWrite | Extract<Write, { type: 'formed' }>, durable: () => void): void
  formed(config: Config): void
  /** Called when this node finds an existing cluster but is not a member of it. `member` is the sender of `config`. */
  outside(config: Config, member: Member): void
}

type FoundingOptions = Pick<
  EngineOptions,
  'id' | 'address' | 'addresses' | 'restored' | 'hash' | 'joins' | 'mayFound' | 'log'
>

/**
 * Logged when this node has lost its data and all the other nodes are empty too. We refuse to form a new cluster,
 * because that would hide the loss from clients.
 */
const ALL_DATA_LOST_MESSAGE =
  'the data of this node was damaged, and no other node has any. Restore a backup into a new cluster, with empty data directories.'

/** If the node has not joined a cluster after this many announcements (10 s), it logs what it is waiting for. */
const ANNOUNCEMENTS_BEFORE_WARNING = 100

/**
 * Drives the cluster formation protocol (`Formation`). Announces the node's state to all addresses, and persists the
 * protocol's decisions.
 */
export class Founding {
  readonly #formation: Formation
  readonly #options: FoundingOptions
  readonly #host: FoundingHost
  readonly #others: Set<string>
  readonly #warnings = new Set<string>()
  #isWriting = false
  /** The cluster that this node has discovered but is not a member of. */
  #outside: Config | null = null
  /**
   * Counts calls to `announce`, to measure how long this node has been waiting to form or join a cluster. The count is
   * reset when the node first discovers an existing cluster.
   */
  #announcements = 0

  constructor(founder: FoundingOptions, host: FoundingHost) {
    const { id, address, addresses, restored, hash, joins = false } = founder
    this.#formation = new Formation(id, address, addresses, restored.pledge, hash, joins)
    this.#options = founder
    this.#others = new Set(addresses.filter((other) => other !== address))
    this.#host = host
  }

  /** The addresses that this node is waiting for before it can form the cluster. See `Formation.awaited`. */
  get awaited(): readonly string[] {
    return this.#formation.awaited
  }

  begin(): void {
    const { id, addresses, log } = this.#options
    if (addresses.length > 1) log.info({ id, members: addresses }, 'waiting for the other nodes to form a cluster')
    this.#perform(this.#formation.begin())
  }

  announce(): void {
    const form: FormMessage = { to: null, ...this.#formation.announcement }
    for (const address of this.#others) this.#host.send(address, { type: 'form', form })
    this.#announcements += 1
    if (this.#announcements % ANNOUNCEMENTS_BEFORE_WARNING !== 0) return
    if (this.#outside === null && this.awaited.length > 0) this.#warnOnce(notFormed(this.awaited))
    if (this.#outside !== null && this.#options.joins === true) this.#warnOnce(notAdmitted(this.#outside))
  }

  receive(message: FormMessage): void {
    if (message.rejection !== undefined) this.#warnOnce(message.rejection)
    // An announcement that arrives during a write can be ignored, because the sender repeats it.
    if (this.#isWriting) return
    const step = this.#formation.receive(message)
    if (step.type === 'outside') this.#host.outside(step.config, { id: message.from, address: message.address })
    this.#perform(step)
  }

  #perform(step: FormStep): void {
    switch (step.type) {
      case 'wait':
        return
      case 'pledge':
        if (this.#options.mayFound === false) return this.#warnOnce(ALL_DATA_LOST_MESSAGE)
        return this.#write({ type: 'pledge', config: step.config }, () => {
          const next = this.#formation.pledged(step.config)
          this.announce()
          this.#perform(next)
        })
      case 'formed':
        return this.#write({ type: 'formed', config: step.config }, () => {
          this.announce()
          this.#formed(step.config)
        })
      case 'outside':
        // Only the leader can add us to the cluster, but we may not have been configured with its address. From now on,
        // send our announcements to every member.
        for (const { address } of step.config.members) this.#others.add(address)
        if (this.#outside === null) this.#announcements = 0
        this.#outside = step.config
        if (this.#options.joins !== true) this.#warnOnce(step.why)
        return
      case 'trouble':
        return this.#warnOnce(step.why)
      default:
        return step satisfies never
    }
  }

  #formed(config: Config): void {
    const { id, log } = this.#options
    const { cluster, members } = config
    const isFounder = isMemberOf(config, id) && config.version === 1
    log.info({ cluster, members: members.length }, isFounder ? 'formed a cluster' : 'joining the cluster')
    this.#host.formed(config)
  }

  /** Logs a warning, once per reason. */
  #warnOnce(why: string): void {
    if (!this.#warnings.has(why)) this.#options.log.warn({}, why)
    this.#warnings.add(why)
  }

  #write(write: IdentityWrite | Extract<Write, { type: 'formed' }>, then: () => void): void {
    this.#isWriting = true
    this.#host.write(write, () => {
      this.#isWriting = false
      then()
    })
  }
}

function notFormed(awaited: readonly string[]): string {
  return `there is no cluster yet: this node is waiting for ${awaited.join(', ')}. A new cluster forms once all its nodes can reach each other. They must be reachable even before they report that they are ready.`
}

function notAdmitted({ members }: Config): string {
  const addresses = members.map(({ address }) => address).sort()
  return `the cluster of ${addresses.join(', ')} has not admitted this node yet. A majority of these members must be running with their data, and no other membership change may be in progress.`
}
