import {
  type Config,
  Core,
  type CoreOptions,
  type Effects,
  type Event,
  type Message,
  majority,
  type NodeId,
  withChange,
} from '../../node/core/index.ts'
import { RULES, type Rules } from '../../node/core/rules.ts'
import { Disk, text } from '../../node/core/testing/disk.ts'
import { Random } from '../support/random.ts'
import { fail, Invariants, Stalled } from './invariants.ts'
import { MemberChangeGenerator, memberOf } from './members.ts'

/** Short timeouts and low limits, so that a few hundred events are enough to exercise every case. */
const OPTIONS: Partial<CoreOptions> = {
  heartbeatTicks: 2,
  suspectTicksMin: 4,
  suspectTicksMax: 8,
  resendTicks: 4,
  recentSlotsMax: 4,
  syncBytesMax: 20,
  absentTicks: 30,
}

const ROWS_PER_CHUNK = 2
const CALM_ROUNDS = 600

interface Node {
  readonly id: NodeId
  /** The data that would survive a crash. */
  disk: Disk
  /** The data visible to reads: the disk contents with all pending writes applied. */
  view: Disk
  pending: { token: number; writes: NonNullable<Effects['persist']>['writes'] }[]
  core: Core | null
  /**
   * Reads that are waiting for the leader to confirm its leadership.
   * - `answered`: the highest slot whose results had been sent to clients before the read arrived.
   * - `seenSlot`: the highest slot that the read observed.
   * - `round`: the confirmation round that the read is waiting for, or 0 if that round has not started.
   */
  reads: { answered: number; seenSlot: number; round: number }[]
}

/** Counts the interesting events in a walk. If an event never occurs, the walk has not tested that case. */
export interface Witnesses {
  chosen: number
  leaders: number
  reproposed: number
  missing: number
  mergedOwn: number
  ringSync: number
  snapshotSync: number
  unionSync: number
  wholeSync: number
  handoffs: number
  crashes: number
  readsConfirmed: number
  /** The number of times that a follower counted the votes itself and found that a decree was chosen. */
  learned: number
  membersAdded: number
  membersRemoved: number
  /** The number of nodes that were notified of their removal. */
  dismissed: number
  disksLost: number
}

/**
 * Drives a cluster of real Paxos cores through a seeded random sequence of events. The first phase injects faults. The
 * second phase is fault-free, and the cluster must recover during it.
 */
export class Walk {
  readonly witnesses: Witnesses = {
    chosen: 0,
    leaders: 0,
    reproposed: 0,
    missing: 0,
    mergedOwn: 0,
    ringSync: 0,
    snapshotSync: 0,
    unionSync: 0,
    wholeSync: 0,
    handoffs: 0,
    crashes: 0,
    readsConfirmed: 0,
    learned: 0,
    membersAdded: 0,
    membersRemoved: 0,
    dismissed: 0,
    disksLost: 0,
  }
  readonly #random: Random
  readonly #rules: Rules
  readonly #nodes: Node[]
  /** Nodes that were removed, or have lost their disks. */
  readonly #gone = new Set<NodeId>()
  readonly #newcomers: MemberChangeGenerator
  readonly #invariants: Invariants
  readonly #faults: {
    loss: number
    duplication: number
    crash: number
    cut: number
    slowDisk: number
    rotate: number
    starve: number
    replay: number
    haste: number
    /** Probability that votes are sent to all members. */
    votesToAll: number
    /** Probability that a decree deletes a key. */
    deletes: number
    /**
     * The probability that we alter a heartbeat to claim that all tombstones can be discarded. The protocol must stay
     * safe even if a follower discards them too early.
     */
    eager: number
    /** The probability that a membership change is requested. */
    changes: number
  }
  #network: Message[] = []
  /**
   * Past messages, both delivered and lost, kept for replay. Snapshot chunks have their own list, because they are rare
   * and would otherwise hardly ever be picked.
   */
  readonly #past: Message[] = []
  readonly #pastChunks: Message[] = []
  #cut = new Set<string>()
  #bodies = 0
  /** The highest slot whose results a leader may have sent to clients. */
  #answered = 0

  constructor(seed: number, size: 1 | 3 | 5, rules: Rules = RULES) {
    this.#random = new Random(seed)
    this.#rules = rules
    const random = this.#random
    const members = Array.from({ length: size }, (_, n) => memberOf(n + 1))
    const config: Config = { cluster: 'c', version: 1, members }
    this.#invariants = new Invariants(config)
    this.#faults = {
      loss: random.pick([0, 0.02, 0.1, 0.25]),
      duplication: random.pick([0, 0.05, 0.2]),
      crash: random.pick([0, 0.002, 0.01, 0.03]),
      cut: random.pick([0, 0.005, 0.02]),
      slowDisk: random.pick([0.1, 0.5, 0.9]),
      rotate: random.pick([0, 12, 40]),
      replay: random.pick([0, 0, 0.05, 0.2]),
      haste: random.pick([0.05, 0.1, 0.2]),
      starve: random.pick([0, 0, 0.9]),
      votesToAll: random.pick([0, 0.5, 1]),
      deletes: random.pick([0, 0.3, 0.8]),
      eager: random.pick([0, 0.02, 0.3]),
      changes: random.stream('members').pick([0, 0.005, 0.02]),
    }
    this.#newcomers = new MemberChangeGenerator(random.stream('newcomers'), size)
    this.#nodes = members.map(({ id }) => newNode(id, config))
    for (const node of this.#nodes) this.#start(node)
  }

  run(events: number): Witnesses {
    for (let n = 0; n < events; n += 1) this.#stormEvent()
    this.#calm()
    this.witnesses.chosen = this.#invariants.chosen.size
    return this.witnesses
  }

  #start(node: Node): void {
    node.view = node.disk.copy()
    node.pending = []
    node.reads = []
    const options = { ...OPTIONS, rotateTicks: this.#faults.rotate }
    node.core = new Core(node.id, node.disk.restore(), options, this.#random.below(2 ** 31), this.#rules)
  }

  #crash(node: Node): void {
    this.witnesses.crashes += 1
    // Any prefix of the pending writes may have reached the disk.
    for (let kept = this.#random.below(node.pending.length + 1); kept > 0; kept -= 1) this.#persistOne(node, false)
    node.core = null
  }

  #stormEvent(): void {
    const random = this.#random
    const node = random.pick(this.#nodes)
    if (random.chance(this.#faults.cut)) this.#changeCuts()
    if (random.chance(this.#faults.changes)) this.#changeMembers()
    if (this.#faults.changes > 0 && random.chance(0.001)) this.#loseDisk(node)
    if (this.#gone.has(node.id)) return
    if (node.core === null) {
      if (random.chance(this.#faults.crash > 0.02 ? 0.3 : 0.05)) this.#start(node)
      return
    }
    if (random.chance(this.#faults.crash)) return this.#crash(node)
    const dice = random.fraction()
    const { haste } = this.#faults
    if (dice < haste) this.#step(node, { type: 'tick' })
    else if (dice < 0.7) this.#deliverAny()
    else if (dice < 0.87) this.#persist(node)
    else if (dice < 0.99) this.#simulateRequest(node)
    else if (dice < 0.995) this.#step(node, { type: 'unreachable', node: random.pick(this.#nodes).id })
    else this.#step(node, { type: 'handoff' })
  }

  /**
   * If the cluster is adding a node that has not started yet, starts that node. Otherwise asks the leader for a random
   * membership change.
   */
  #changeMembers(): void {
    if (this.#startNewcomer()) return
    const leader = this.#nodes.find(({ core }) => core?.role === 'leader')
    const phase = leader?.core?.state.phase
    if (leader === undefined || phase?.type !== 'leading') return
    const lost = phase.ruling.members.map(({ id }) => id).filter((id) => this.#gone.has(id))
    this.#step(leader, { type: 'reconfigure', config: this.#newcomers.draw(phase.ruling, lost) })
  }

  /** If the cluster is adding a node that has not started yet, starts that node and returns true. */
  #startNewcomer(): boolean {
    for (const { core } of this.#nodes) {
      const config = core?.state.config
      const add = config?.change?.add
      if (config === undefined || !add || this.#nodes.some(({ id }) => id === add.id)) continue
      const node = newNode(add.id, config)
      this.#nodes.push(node)
      this.#start(node)
      return true
    }
    return false
  }

  /**
   * Destroys the node's disk. Does nothing if a membership change is in progress, or if the members that still have
   * disks would no longer form a majority.
   */
  #loseDisk(node: Node): void {
    const { config } = this.#invariants
    if (config.change !== undefined || !this.#invariants.isSettled || this.#gone.has(node.id)) return
    if (this.#nodes.some(({ core }) => core !== null && isChanging(core))) return
    const lost = config.members.filter(({ id }) => id === node.id || this.#gone.has(id))
    if (lost.length > config.members.length - majority(config)) return
    this.witnesses.disksLost += 1
    this.#leave(node)
  }

  #leave(node: Node): void {
    node.core = null
    node.pending = []
    this.#gone.add(node.id)
  }

  #checkHeld(slot: number): void {
    this.#invariants.checkHeld(slot, (id) => this.#present.find((node) => node.id === id)?.disk)
  }

  /** If this node is the leader, simulates a client request by proposing a batch or starting a read. */
  #simulateRequest(node: Node): void {
    if (node.core?.canPropose && (node.core.wantsDecree || this.#random.chance(0.7))) this.#propose(node)
    else if (node.core?.role === 'leader') {
      const { phase } = node.core.state
      // A read also sees the leader's pending proposal, if any. Its response waits until that proposal is chosen.
      const seenSlot = phase.type === 'leading' ? (phase.inFlight?.slot ?? phase.chosen) : 0
      node.reads.push({ answered: this.#answered, seenSlot, round: 0 })
      this.#step(node, { type: 'confirm' })
    }
  }

  #propose(node: Node): void {
    this.#bodies += 1
    const votesToAll = this.#random.chance(this.#faults.votesToAll)
    const deleted = this.#random.below(this.#invariants.highest + 1)
    const deletes = deleted > 0 && this.#random.chance(this.#faults.deletes) ? `-${deleted}` : ''
    const body = new TextEncoder().encode(`d${this.#bodies}${deletes}`)
    this.#step(node, { type: 'propose', body, count: 1, votesToAll })
  }

  #persist(node: Node): void {
    if (node.pending.length > 0 && !this.#random.chance(this.#faults.slowDisk / 2)) this.#persistOne(node, true)
  }

  #persistOne(node: Node, notifyCore: boolean): void {
    const batch = node.pending.shift()
    if (batch === undefined) return
    const { accepted: before, promised } = node.disk
    node.disk.apply(batch.writes)
    const { accepted } = node.disk
    this.#invariants.persisted(node.id, promised, before, node.disk)
    if (accepted !== null && accepted !== before) {
      const { ballot, slot, decree } = accepted
      const { config } = this.#invariants
      this.#invariants.voted(node.id, ballot, slot, text(decree.body), decree.header)
      if (this.#invariants.config !== config) this.#membersChanged(config, this.#invariants.config)
    }
    if (before !== null) this.#checkHeld(before.slot)
    if (notifyCore) this.#step(node, { type: 'persisted', token: batch.token })
  }

  #membersChanged(before: Config, after: Config): void {
    if (after.members.length > before.members.length) this.witnesses.membersAdded += 1
    if (after.members.length < before.members.length) this.witnesses.membersRemoved += 1
    for (const slot of this.#invariants.chosen.keys()) this.#checkHeld(slot)
  }

  #changeCuts(): void {
    if (this.#random.chance(0.4)) this.#cut.clear()
    // Cut one direction only, so that partitions can be asymmetric.
    else this.#cut.add(`${this.#random.pick(this.#nodes).id}>${this.#random.pick(this.#nodes).id}`)
  }

  #deliverAny(): void {
    const random = this.#random
    // Sometimes replay an old message. It may arrive after a new ballot has begun or the receiver has restarted.
    if (random.chance(this.#faults.replay)) {
      const past = random.chance(0.3) && this.#pastChunks.length > 0 ? this.#pastChunks : this.#past
      if (past.length > 0) return this.#deliver(random.pick(past))
    }
    if (this.#network.length === 0) return
    // Usually deliver one of the oldest messages. Sometimes pick from the whole queue, so that some arrive far out of
    // order.
    const reach = random.chance(0.8) ? Math.min(4, this.#network.length) : this.#network.length
    const index = random.below(reach)
    const message = this.#network[index] as Message
    if (!random.chance(this.#faults.duplication)) this.#network.splice(index, 1)
    const past = message.body.type === 'syncChunk' ? this.#pastChunks : this.#past
    past.push(message)
    if (past.length > 500) past.splice(0, 250)
    const isCatchingUp = ['chosen', 'syncEnd', 'syncChunk'].includes(message.body.type)
    if (!random.chance(isCatchingUp ? Math.max(this.#faults.loss, this.#faults.starve) : this.#faults.loss))
      this.#deliver(message)
    if (this.#network.length > 400) this.#network.splice(0, 200)
  }

  #deliver(message: Message): void {
    const node = this.#nodes.find(({ id }) => id === message.to)
    if (node?.core === null || node === undefined || this.#cut.has(`${message.from}>${message.to}`)) return
    const { body } = message
    const isEager = body.type === 'heartbeat' && this.#random.chance(this.#faults.eager)
    const delivered = isEager ? { ...message, body: { ...body, collectable: Number.MAX_SAFE_INTEGER } } : message
    this.#step(node, { type: 'message', message: delivered })
  }

  #step(node: Node, event: Event): void {
    if (node.core === null) return
    this.#witness(node, event)
    const { persist, send, notices } = node.core.step(event)
    if (persist !== null) {
      node.view.apply(persist.writes)
      this.#invariants.checkWrites(node.id, node.view, persist.writes)
      this.#invariants.checkRows(node.id, node.view)
      if (persist.writes.some((write) => write.type === 'chunk' && write.whole !== null)) this.witnesses.wholeSync += 1
      node.pending.push(persist)
    }
    for (const message of send) {
      this.#invariants.sent(message, node.disk)
      if (message.body.type === 'missing') this.witnesses.missing += 1
      if (message.body.type === 'handoff') this.witnesses.handoffs += 1
      if (message.body.type === 'syncRequest' && message.body.everything) this.witnesses.unionSync += 1
      this.#network.push(message)
    }
    for (const notice of notices) {
      switch (notice.type) {
        case 'leading':
          this.witnesses.leaders += 1
          this.#invariants.checkOwnPromise(node.id, notice.ballot, node.disk)
          if (notice.reproposed !== null) this.witnesses.reproposed += 1
          this.#invariants.checkNewLeader(node.id, notice.ballot, node.view, notice.slot)
          break
        case 'serve': {
          const { to, nonce, after, cursor, upTo } = notice
          const { chunk, cursor: next } = node.view.chunk(after, cursor, ROWS_PER_CHUNK)
          const { cluster } = node.disk.config
          const { floor } = node.view.marks
          this.#network.push({
            cluster,
            from: node.id,
            to,
            body: { type: 'syncChunk', nonce, after, cursor: next, upTo, floor, chunk },
          })
          break
        }
        case 'round':
          for (const read of node.reads) if (read.round === 0) read.round = notice.round
          break
        case 'confirmed':
          this.#checkReads(node, notice.round)
          break
        case 'deposed':
          node.reads = []
          break
        case 'learned':
          this.witnesses.learned += 1
          this.#answered = Math.max(this.#answered, notice.slot)
          break
        case 'chosen':
          this.#answered = Math.max(this.#answered, notice.slot)
          break
        case 'removed':
          this.witnesses.dismissed += 1
          this.#invariants.checkRemoval(node.id)
          this.#leave(node)
          break
        case 'role':
        case 'established':
        case 'proposed':
          break
        default:
          notice satisfies never
      }
    }
  }

  /**
   * Checks that each confirmed read sees every result that was sent to a client before the read arrived. This is rule E
   * in docs/internals/protocol.md.
   */
  #checkReads(node: Node, confirmed: number): void {
    const phase = node.core?.state.phase
    if (phase?.type !== 'leading' || phase.stage !== 'established') return
    for (const { answered, seenSlot, round } of node.reads) {
      if (round === 0 || round > confirmed) continue
      this.witnesses.readsConfirmed += 1
      if (seenSlot < answered)
        fail(`${node.id} confirmed a read at slot ${seenSlot}; ${answered} was answered before it arrived`)
    }
    node.reads = node.reads.filter(({ round }) => round === 0 || round > confirmed)
  }

  #witness(node: Node, event: Event): void {
    if (event.type !== 'message') return
    const { body } = event.message
    const { state } = node.core as Core
    if (body.type === 'accept' && state.accepted?.slot === body.slot - 1 && state.marks.applied < body.slot - 1) {
      this.witnesses.mergedOwn += 1
    }
    if (body.type === 'syncEnd') this.witnesses.ringSync += 1
    if (body.type === 'syncChunk') this.witnesses.snapshotSync += 1
  }

  /**
   * Runs the fault-free phase. Within a bounded time, a leader must get new decrees chosen, and all nodes must catch up
   * and reach the same state.
   */
  #calm(): void {
    this.#cut.clear()
    for (const node of this.#nodes) if (node.core === null && !this.#gone.has(node.id)) this.#start(node)
    const goal = this.#invariants.highest + 3
    for (let round = 0; round < CALM_ROUNDS; round += 1) {
      for (const node of this.#nodes) this.#step(node, { type: 'tick' })
      for (let turn = 0; turn < 4; turn += 1) {
        for (const message of this.#network.splice(0)) this.#deliver(message)
        for (const node of this.#nodes) while (node.pending.length > 0) this.#persistOne(node, true)
      }
      this.#startNewcomer()
      if (round === CALM_ROUNDS / 2) this.#cancelChange()
      const isEarly = this.#invariants.highest < goal
      for (const node of this.#nodes)
        if (node.core?.canPropose && (isEarly || node.core.wantsDecree)) this.#propose(node)
      if (!isEarly && this.#hasRecovered()) return this.#checkFinalState()
    }
    const where = this.#nodes.map(
      ({ id, core, disk }) => `${id.slice(-1)}: ${core?.state.phase.type} ${JSON.stringify(disk.marks)}`,
    )
    throw new Stalled(`the cluster did not recover: chosen ${this.#invariants.highest} of ${goal}; ${where.join('; ')}`)
  }

  /**
   * Cancels any pending membership change, as an operator would. A change needs responses from a majority of the new
   * configuration, so it can never finish if too many of those nodes are gone.
   */
  #cancelChange(): void {
    for (const node of this.#nodes) {
      const phase = node.core?.state.phase
      if (phase?.type !== 'leading' || phase.ruling.change === undefined) continue
      this.#step(node, { type: 'reconfigure', config: withChange(phase.ruling, null) })
    }
  }

  /** Whether all membership changes have finished, and every surviving node is a member and has caught up. */
  #hasRecovered(): boolean {
    const { config, highest, isSettled } = this.#invariants
    return (
      isSettled &&
      config.change === undefined &&
      this.#present.every(
        ({ id, disk }) => disk.marks.complete === highest && config.members.some((member) => member.id === id),
      )
    )
  }

  get #present(): readonly Node[] {
    return this.#nodes.filter(({ id }) => !this.#gone.has(id))
  }

  #checkFinalState(): void {
    for (const { id, disk } of this.#present) {
      for (const [slot, body] of this.#invariants.chosen) {
        if (disk.merged.get(slot) !== body)
          fail(`${id} ends with ${disk.merged.get(slot)} for slot ${slot}, not ${body}`)
      }
      this.#invariants.checkRows(id, disk)
    }
  }
}

/** Whether the node knows of a membership change that has been requested or proposed, but may not be chosen yet. */
function isChanging({ state: { phase, accepted, marks } }: Core): boolean {
  if (phase.type === 'leading' && phase.requested !== null) return true
  return accepted?.decree.header.next !== undefined && accepted.slot > marks.applied
}

function newNode(id: NodeId, config: Config): Node {
  const disk = new Disk(config)
  return { id, disk, view: disk.copy(), pending: [], core: null, reads: [] }
}
