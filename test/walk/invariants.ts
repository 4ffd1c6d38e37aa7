import {
  type Accepted,
  type Ballot,
  type Config,
  compareBallots,
  type DecreeHeader,
  type Message,
  majority,
  type NodeId,
  type Write,
} from '../../node/core/index.ts'
import { covers } from '../../node/core/marks.ts'
import { type Disk, decodeChunk, deletedBy, text } from '../../node/core/testing/disk.ts'

/** A safety violation. */
export class Violation extends Error {}

/** A liveness violation. */
export class Stalled extends Error {}

/**
 * Works out which decrees are chosen by observing the writes to all disks. Throws if a node's behavior contradicts
 * those decrees.
 */
export class Invariants {
  /** The configuration that governs each slot. Covers all chosen slots and the next slot to be chosen. */
  readonly #configs = new Map<number, Config>()
  readonly #proposals = new Map<string, string>()
  readonly #votes = new Map<string, Set<NodeId>>()
  /** The body of each chosen decree, by slot. */
  readonly chosen = new Map<number, string>()
  /** For each slot, the first ballot in which it was chosen. */
  readonly #chosenIn = new Map<number, Ballot>()
  /** Keys that a chosen decree deletes. */
  readonly #deleted = new Set<number>()
  highest = 0

  constructor(config: Config) {
    this.#configs.set(1, config)
  }

  /** The configuration that governs the next slot. */
  get config(): Config {
    return this.#configs.get(this.highest + 1) ?? fail(`no configuration is known for slot ${this.highest + 1}`)
  }

  /**
   * Whether the latest configuration change, if any, is complete: a slot has been chosen under the new configuration.
   */
  get isSettled(): boolean {
    return this.highest === 0 || this.#configs.get(this.highest)?.version === this.config.version
  }

  /**
   * Records a durable vote. A decree is chosen once a majority has voted for it in one ballot. The decree's `header`
   * says which members may vote; the default is the initial membership.
   */
  voted(node: NodeId, ballot: Ballot, slot: number, body: string, header?: DecreeHeader): void {
    const config = header?.config ?? this.#configs.get(1) ?? fail('there is no configuration')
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
    if (config.members.filter(({ id }) => votes.has(id)).length < majority(config)) return
    const before = this.chosen.get(slot)
    if (before !== undefined && before !== body) fail(`slot ${slot} chosen twice: ${before}, then ${body} in ${key}`)
    this.chosen.set(slot, body)
    if (before === undefined) this.#chosenIn.set(slot, ballot)
    const deleted = deletedBy(body)
    if (deleted !== null) this.#deleted.add(deleted)
    this.highest = Math.max(this.highest, slot)
    this.#configs.set(slot + 1, header?.next ?? config)
  }

  /** Checks that a node applies only chosen decrees, and never claims to have applied a decree that it missed. */
  checkWrites(node: NodeId, view: Disk, writes: readonly Write[]): void {
    for (const write of writes) {
      if (write.type === 'merge') this.#merged(node, write.slot, text(write.decree.body))
      if (write.type === 'chunk')
        for (const [slot, body] of decodeChunk(write.chunk).merged) this.#merged(node, slot, body)
      if (write.type === 'marks') {
        for (let slot = 1; slot <= write.complete; slot += 1) {
          if (!view.merged.has(slot)) fail(`${node} claims to be complete up to ${write.complete} without slot ${slot}`)
        }
        for (let slot = write.from; slot <= write.applied; slot += 1) {
          if (!view.merged.has(slot))
            fail(`${node} claims slots ${write.from} to ${write.applied} without slot ${slot}`)
        }
      }
    }
  }

  /**
   * Checks that a node's rows reflect every slot up to `marks.complete`: no key is lost, and no deleted key has come
   * back. The node must also keep the tombstones from slots after `marks.floor`, because peers may still need them.
   */
  checkRows(node: NodeId, { marks, merged, rows }: Disk): void {
    for (const [slot, body] of merged) {
      const deleted = deletedBy(body)
      const isDead = deleted !== null && rows.get(deleted)?.body === null
      if (deleted !== null && slot > marks.floor && covers(marks, slot) && !isDead)
        fail(`${node} lacks the tombstone that slot ${slot} left`)
      if (deleted !== null && slot <= marks.complete && (rows.get(deleted)?.body ?? null) !== null) {
        fail(`${node} is complete up to ${marks.complete} and has the key ${deleted}, which slot ${slot} deleted`)
      }
      const isThere = rows.has(slot) || this.#deleted.has(slot)
      if (slot <= marks.complete && !isThere)
        fail(`${node} is complete up to ${marks.complete} and lacks the key ${slot}`)
    }
  }

  #merged(node: NodeId, slot: number, body: string): void {
    const chosen = this.chosen.get(slot)
    if (chosen !== body) fail(`${node} merged ${body} for slot ${slot}, but ${chosen ?? 'nothing'} was chosen`)
  }

  /**
   * Checks that a removed node does not leave too early. The node is needed until a slot has been chosen under the new
   * configuration.
   */
  checkRemoval(node: NodeId): void {
    const ruling = this.#configs.get(this.highest)
    if (ruling?.members.some(({ id }) => id === node) !== false) fail(`${node} left while it was still needed`)
  }

  /**
   * Checks that a node makes its promise durable before it sends a message in that ballot (rule B in
   * docs/internals/protocol.md).
   */
  sent({ from, body }: Message, disk: Disk): void {
    switch (body.type) {
      case 'prepare':
      case 'promise':
      case 'voted':
      case 'heartbeat':
        if (compareBallots(disk.promised, body.ballot) < 0)
          fail(`${from} sent ${body.type} before its promise was durable`)
        if (body.type === 'voted' && (disk.accepted === null || disk.accepted.slot < body.slot)) {
          fail(`${from} voted for slot ${body.slot} before it was durable`)
        }
        return
      case 'heartbeatAck':
        // A node must not acknowledge a heartbeat after durably promising a higher ballot. It does not need to have
        // promised the heartbeat's own ballot.
        if (compareBallots(disk.promised, body.ballot) > 0) fail(`${from} confirmed a ballot below its promise`)
        return
      default:
        return
    }
  }

  /**
   * Checks that a node keeps its promise (rule B in docs/internals/protocol.md). It must never promise or accept a
   * lower ballot afterwards.
   */
  persisted(node: NodeId, promised: Ballot, before: Accepted | null, disk: Disk): void {
    if (compareBallots(disk.promised, promised) < 0) fail(`the promised ballot of ${node} decreased`)
    if (disk.accepted !== before && disk.accepted !== null && compareBallots(disk.accepted.ballot, promised) < 0) {
      fail(`${node} accepted in a ballot below its promise`)
    }
  }

  /** Checks that a leader has durably promised its own ballot (rule C in docs/internals/protocol.md). */
  checkOwnPromise(node: NodeId, ballot: Ballot, disk: Disk): void {
    if (compareBallots(disk.promised, ballot) !== 0) fail(`${node} leads without its own durable promise`)
  }

  /**
   * Checks that the decree chosen for `slot` cannot be lost: every majority must include a node that has the decree.
   * During a configuration change, this must hold for both the old and the new configuration.
   *
   * `diskOf` returns undefined for a node that has lost its disk.
   */
  checkHeld(slot: number, diskOf: (id: NodeId) => Disk | undefined): void {
    const latest = this.#configs.get(this.highest)
    if (latest !== undefined && latest.version < this.config.version) this.#heldBy(latest, slot, diskOf)
    this.#heldBy(this.config, slot, diskOf)
  }

  #heldBy(config: Config, slot: number, diskOf: (id: NodeId) => Disk | undefined): void {
    const body = this.chosen.get(slot)
    if (body === undefined) return
    const lacking = config.members.filter(({ id }) => {
      const disk = diskOf(id)
      if (disk === undefined) return false
      const { merged, accepted } = disk
      return merged.get(slot) !== body && (accepted?.slot !== slot || text(accepted.decree.body) !== body)
    })
    if (lacking.length >= majority(config)) fail(`a majority of ${config.members.length} lacks slot ${slot}`)
  }

  /**
   * Checks that a new leader has missed nothing before it proposes `slot`. It must have merged all earlier slots, and
   * no later slot may have been chosen in a lower ballot.
   *
   * Slots chosen in a higher ballot are fine. They mean that this leader has already been replaced, so its proposals
   * will be rejected.
   */
  checkNewLeader(node: NodeId, ballot: Ballot, view: Disk, slot: number): void {
    for (const [chosen, body] of this.chosen) {
      const chosenIn = this.#chosenIn.get(chosen) ?? ballot
      if (chosen > slot && compareBallots(chosenIn, ballot) < 0) {
        fail(`${node} leads from slot ${slot}; ${chosen} is chosen in a lower ballot`)
      }
      if (chosen < slot && view.merged.get(chosen) !== body) fail(`${node} leads from ${slot} without slot ${chosen}`)
    }
  }
}

export function fail(what: string): never {
  throw new Violation(what)
}
