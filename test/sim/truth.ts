import {
  type Accepted,
  type Ballot,
  type Config,
  compareBallots,
  type Message,
  NO_BALLOT,
  type NodeId,
  type Write,
} from '../../node/core/index.ts'
import type { MemberBody } from '../../node/peer/index.ts'
import { decodePatch, type IdentityWrite, type ReadView, type Restored } from '../../node/store/index.ts'
import { type DecreeBounds, Decrees } from './decrees.ts'
import { EpochTruth } from './epoch-truth.ts'
import { Failure } from './failure.ts'
import { WatchTruth } from './watch-truth.ts'

/** The node settings that the invariant checks depend on. */
export interface TruthBounds extends DecreeBounds {
  /** How long peers keep tombstones for an absent member, in ticks. */
  readonly absentTicks: number
}

/** The simulator's record of what a node has written to disk. */
interface Durable {
  promised: Ballot
  accepted: { readonly slot: number; readonly body: string } | null
  complete: number
  /** The node has merged every slot up to `complete`, plus the slots in this set. */
  readonly merged: Set<number>
}

/**
 * Works out which decrees are chosen by observing the writes to all disks. Fails the run if a node's behavior
 * contradicts those decrees.
 */
export class Truth {
  readonly decrees: Decrees
  readonly watches = new WatchTruth()
  readonly epochs = new EpochTruth()
  readonly #durable = new Map<NodeId, Durable>()
  readonly #proposals = new Map<string, string>()
  readonly #votes = new Map<string, Set<NodeId>>()
  /** The bodies of the chosen decrees, by slot. */
  readonly #chosen = new Map<number, string>()
  /** The slots in which each session was updated. */
  readonly #sessionSlots = new Map<string, number[]>()
  /** The cluster's initial configuration. */
  #initialConfig: Config | null = null
  /** The configuration that governs each slot. Covers all chosen slots and the next slot to be chosen. */
  readonly #configs = new Map<number, Config>()
  /** Nodes that joined after the cluster was formed. */
  readonly #joined = new Set<NodeId>()
  /** The initial members that have recorded the cluster's formation on disk. */
  readonly #founders = new Set<NodeId>()
  readonly #lost = new Set<NodeId>()
  readonly #bounds: TruthBounds
  readonly #sampleClocks: () => void
  readonly #membersChanged: (before: Config, after: Config) => void

  /**
   * The callbacks report back to the simulator:
   * - `sampleClocks` runs when a slot is chosen. It samples the machines' clocks for the timestamp checks.
   * - `membersChanged` runs when a slot adds or removes a member.
   * - `witness` records that the run has covered a scenario, such as "expired key deleted".
   */
  constructor(
    bounds: TruthBounds,
    sampleClocks: () => void,
    membersChanged: (before: Config, after: Config) => void = () => undefined,
    witness: ConstructorParameters<typeof Decrees>[1] = () => undefined,
  ) {
    this.#bounds = bounds
    this.#sampleClocks = sampleClocks
    this.#membersChanged = membersChanged
    this.decrees = new Decrees(bounds, witness)
  }

  /** Number of chosen slots. */
  get slots(): number {
    return this.#chosen.size
  }

  /** The configuration that governs the next slot, or null before the cluster has formed. */
  get config(): Config | null {
    return this.#configs.get(this.slots + 1) ?? null
  }

  get isFormedEverywhere(): boolean {
    return this.#initialConfig !== null && this.#founders.size === this.#initialConfig.members.length
  }

  /** Whether the last membership change is complete and a decree has been chosen under the new configuration. */
  get areMembersSettled(): boolean {
    const { config } = this
    const latest = this.#configs.get(Math.max(1, this.slots))
    return config !== null && config.change === undefined && latest?.version === config.version
  }

  /** Members that have lost their disks and have not been replaced yet. */
  get lostMembers(): readonly NodeId[] {
    return (this.config?.members ?? []).map(({ id }) => id).filter((id) => this.#lost.has(id))
  }

  hasLostDisk(node: NodeId): boolean {
    return this.#lost.has(node)
  }

  /**
   * Checks that a removed node did not exit too early. Until the new members have chosen a decree, the removed node's
   * vote may be needed to elect a leader.
   */
  checkRemovedNodeExit(node: NodeId): void {
    const latest = this.#configs.get(Math.max(1, this.slots))
    if (latest?.members.some(({ id }) => id === node) !== false) fail(`${node} left while it was still needed`)
  }

  /**
   * Records that `writes` have reached the disk of `node`. `view` is the node's current data, so it may already include
   * later writes. It is null if it must not be read.
   */
  recordDurable(node: NodeId, writes: readonly (Write | IdentityWrite)[], view: ReadView | null): void {
    const durable = this.#diskOf(node)
    const isSyncing = writes.some(({ type }) => type === 'chunk')
    for (const write of writes) {
      switch (write.type) {
        case 'formed':
          this.#formed(node, write.config)
          break
        case 'promised':
          this.#promise(node, durable, write.ballot)
          break
        case 'accepted':
          this.#accept(node, durable, write)
          break
        case 'marks':
          durable.complete = write.complete
          if (write.floor > write.complete) {
            fail(`${node} drops tombstones up to slot ${write.floor}, but is complete only up to ${write.complete}`)
          }
          if (isSyncing && view !== null) this.decrees.checkComplete(node, write.complete, view)
          break
        case 'merge': {
          durable.merged.add(write.slot)
          const chosen = this.#chosen.get(write.slot)
          if (chosen !== textOf(write.decree.body)) {
            fail(
              `${node} merged a decree that is not chosen for slot ${write.slot} (${chosen === undefined ? 'nothing is' : 'another decree is'})`,
            )
          }
          break
        }
        case 'chunk':
          // In some runs, tombstones are kept no matter how long a member is absent, so no member should need a full
          // snapshot. Nodes that joined or left during the run are exempt, because no tombstones are kept for
          // non-members.
          if (write.whole !== null && this.#bounds.absentTicks >= LONG_TICKS && this.#isFounderAndMember(node)) {
            fail(`${node} needed a whole snapshot, although it was only briefly absent`)
          }
          break
        case 'identity':
        case 'pledge':
        case 'forget':
          break
        default:
          write satisfies never
      }
    }
  }

  /** Records that `node` has replaced its rows with another member's. It must keep its identity, promise and vote. */
  recordInstalled(node: NodeId, restored: Restored, view: ReadView): void {
    const durable = this.#diskOf(node)
    const { complete, from, applied } = restored.marks
    if (restored.identity !== node) fail(`${node} has taken the identity of ${restored.identity}`)
    if (durable.complete > 0 || durable.merged.size > 0) fail(`${node} has replaced slots that it had merged`)
    durable.complete = complete
    for (let slot = from; slot <= applied; slot += 1) durable.merged.add(slot)
    this.checkRestored(node, restored)
    this.#checkSessions(node, complete, view)
    this.decrees.checkComplete(node, complete, view)
  }

  /** Checks that none of a node's sessions is older than its last update up to slot `complete`. */
  #checkSessions(node: string, complete: number, view: ReadView): void {
    for (const [id, slots] of this.#sessionSlots) {
      const last = slots.findLast((slot) => slot <= complete) ?? 0
      const held = view.session(id)
      if (held !== undefined && held.slot < last) fail(`${node} lacks the update of the session ${id} in slot ${last}`)
    }
  }

  /** Checks that a node's recovered state matches its durable writes. */
  checkRestored(node: NodeId, { promised, accepted, marks, recent }: Restored): void {
    const durable = this.#diskOf(node)
    if (compareBallots(promised, durable.promised) !== 0) fail(`the disk of ${node} has the wrong promise`)
    const body = accepted === null ? undefined : textOf(accepted.decree.body)
    if (accepted?.slot !== durable.accepted?.slot || body !== durable.accepted?.body) {
      fail(`the disk of ${node} has the wrong accepted decree`)
    }
    if (marks.complete !== durable.complete) fail(`the disk of ${node} has the wrong marks`)
    for (const { slot, decree } of recent) {
      if (this.#chosen.get(slot) !== textOf(decree.body)) fail(`the disk of ${node} has a wrong decree in slot ${slot}`)
    }
  }

  /**
   * Records that `node` has lost its disk. From now on, some chosen decrees may be stored on fewer than a majority of
   * the members.
   */
  lostDisk(node: NodeId | null): void {
    if (node === null) return
    this.#lost.add(node)
    this.#durable.delete(node)
  }

  /**
   * Checks that an outgoing message meets these requirements:
   * - The sender's promise for the message's ballot is durable (rule B in docs/internals/protocol.md).
   * - If the message is a vote, the decree is durable too (also rule B).
   * - If the message reports a slot as chosen, that slot really is chosen.
   */
  sent({ from, body }: Message<MemberBody>): void {
    const { promised, accepted } = this.#diskOf(from)
    switch (body.type) {
      case 'prepare':
      case 'promise':
        return this.#checkPromised(from, promised, body)
      case 'voted':
        this.#checkPromised(from, promised, body)
        if (accepted === null || accepted.slot < body.slot) fail(`${from} voted for slot ${body.slot} too early`)
        return
      case 'heartbeat':
        this.#checkPromised(from, promised, body)
        return this.#checkChosen(from, body.chosen)
      case 'accept':
        this.epochs.acceptSent(body.ballot)
        return this.#checkChosen(from, body.slot - 1)
      case 'chosen':
        if (this.#chosen.get(body.slot) !== textOf(body.decree.body)) {
          fail(`${from} wrongly reports a decree as chosen for slot ${body.slot}`)
        }
        return
      case 'handoff':
        return this.epochs.handoffSent(body.ballot)
      case 'heartbeatAck':
        if (compareBallots(promised, body.ballot) > 0) fail(`${from} confirmed a ballot below its promise`)
        return
      default:
        return
    }
  }

  #checkPromised(node: NodeId, promised: Ballot, { type, ballot }: { type: string; ballot: Ballot }): void {
    if (compareBallots(promised, ballot) < 0) fail(`${node} sent ${type} before its promise was durable`)
  }

  #checkChosen(node: NodeId, slot: number): void {
    if (slot > 0 && !this.#chosen.has(slot)) fail(`${node} wrongly reports slot ${slot} as chosen`)
  }

  #diskOf(node: NodeId): Durable {
    let durable = this.#durable.get(node)
    if (durable === undefined) {
      durable = { promised: NO_BALLOT, accepted: null, complete: 0, merged: new Set() }
      this.#durable.set(node, durable)
    }
    return durable
  }

  #isFounderAndMember(node: NodeId): boolean {
    return !this.#joined.has(node) && this.config?.members.some(({ id }) => id === node) === true
  }

  #formed(node: NodeId, config: Config): void {
    if (this.#initialConfig === null) {
      this.#initialConfig = config
      this.#configs.set(1, config)
    }
    if (this.#initialConfig.cluster !== config.cluster) fail('two clusters were founded')
    if (this.#initialConfig.members.some(({ id }) => id === node)) this.#founders.add(node)
    else this.#joined.add(node)
  }

  #promise(node: NodeId, durable: Durable, ballot: Ballot): void {
    if (compareBallots(ballot, durable.promised) < 0) fail(`the promised ballot of ${node} decreased`)
    durable.promised = ballot
  }

  #accept(node: NodeId, durable: Durable, { ballot, slot, origin, decree }: Accepted): void {
    const body = textOf(decree.body)
    if (compareBallots(ballot, durable.promised) < 0) fail(`${node} accepted in a ballot below its promise`)
    const before = durable.accepted
    if (before !== null && slot < before.slot) fail(`${node} accepted slot ${slot} after ${before.slot}`)
    // Accepting a decree overwrites the previously accepted one. The node must merge the previous slot first, or that
    // slot's last copy could be lost (rule A3).
    if (slot > 1 && slot - 1 > durable.complete && !durable.merged.has(slot - 1)) {
      fail(`${node} accepted slot ${slot} without having merged ${slot - 1}`)
    }
    durable.promised = ballot
    durable.accepted = { slot, body }
    const { config, next = config } = decree.header
    const ruling = this.#configs.get(slot)
    if (ruling !== undefined && ruling.version !== config.version) {
      fail(`slot ${slot} is proposed under configuration ${config.version}, but is governed by ${ruling.version}`)
    }
    const key = `${ballot.counter}.${ballot.node}/${slot}`
    const proposal = this.#proposals.get(key)
    if (proposal !== undefined && proposal !== body) fail(`two decrees in one ballot and slot ${key}`)
    this.#proposals.set(key, body)
    const votes = this.#votes.get(key) ?? new Set()
    this.#votes.set(key, votes.add(node))
    if (config.members.filter(({ id }) => votes.has(id)).length >= quorum(config)) {
      const chosen = this.#chosen.get(slot)
      if (chosen !== undefined && chosen !== body) fail(`slot ${slot} was chosen twice, the second time in ${key}`)
      if (chosen === undefined) this.#choose(slot, origin, body, next)
      if (chosen === undefined && next !== config) {
        for (const held of this.#chosen.keys()) this.#checkHeld(next, held)
        if (next.members.length !== config.members.length) this.#membersChanged(config, next)
      }
    }
    if (before !== null && before.slot < slot) this.#checkHeld(config, before.slot)
    if (slot > 1) this.#checkHeld(config, slot - 1)
  }

  #choose(slot: number, origin: Ballot, body: string, next: Config): void {
    this.#chosen.set(slot, body)
    this.#configs.set(slot + 1, next)
    this.#sampleClocks()
    const patch = decodePatch(Buffer.from(body, 'latin1'))
    this.watches.add(patch)
    this.epochs.add(slot, origin, patch)
    for (const id of patch.sessions.keys()) {
      const slots = this.#sessionSlots.get(id) ?? []
      slots.push(slot)
      this.#sessionSlots.set(id, slots)
    }
    this.decrees.add(slot, origin, Buffer.from(body, 'latin1'))
  }

  /**
   * Checks that any future leader can recover the decree chosen for `slot`: every majority must include a member that
   * has accepted or merged it. Majorities that include a member with a lost disk are ignored.
   */
  #checkHeld(config: Config, slot: number): void {
    const body = this.#chosen.get(slot)
    if (body === undefined) return
    const lacking = config.members.filter(({ id }) => {
      if (this.#lost.has(id)) return false
      const { complete, merged, accepted } = this.#diskOf(id)
      return slot > complete && !merged.has(slot) && (accepted?.slot !== slot || accepted.body !== body)
    })
    if (lacking.length >= quorum(config)) fail(`slot ${slot} is chosen, but ${lacking.length} members lack it`)
  }
}

/** A tick count that exceeds the length of any run. */
export const LONG_TICKS = 360_000

/**
 * Returns the size of a majority. This deliberately duplicates the function in the Paxos core, so that the checks can
 * detect a bug in that function.
 */
function quorum({ members }: Config): number {
  return Math.floor(members.length / 2) + 1
}

function fail(what: string): never {
  throw new Failure('invariants', what)
}

function textOf(body: Uint8Array): string {
  return Buffer.from(body.buffer, body.byteOffset, body.byteLength).toString('latin1')
}
