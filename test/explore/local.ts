import {
  type Ballot,
  Core,
  type CoreOptions,
  compareBallots,
  DEFAULT_OPTIONS,
  type Effects,
  type Event,
  type Message,
  type NodeId,
  type Write,
} from '../../node/core/index.ts'
import { raiseFloor } from '../../node/core/merging.ts'
import type { Rules } from '../../node/core/rules.ts'
import type { State } from '../../node/core/state.ts'
import { Step } from '../../node/core/step.ts'
import { startSync } from '../../node/core/sync.ts'
import { copyState } from '../../node/core/testing/copy-state.ts'
import { Disk, text } from '../../node/core/testing/disk.ts'
import { fail, Invariants } from '../walk/invariants.ts'
import { type Bounds, DEFAULT_BOUNDS, needsFollowerProgress } from './bounds.ts'
import type { Vote } from './histories.ts'
import { bodyOf, CLUSTER, configOf, IDS, indexOf } from './names.ts'
import { type AllowedActions, ahead, NOTHING_SPENT } from './spent.ts'

/**
 * The core's timers use very long intervals, so that they fire only when the explorer deliberately advances the clock.
 */
const HEARTBEAT_TICKS = 1_000_000
const SUSPECT_TICKS = 1_000_000_000
const LONG_TICKS = 1_000_000_000_000

const ROWS_PER_CHUNK = 1

/**
 * The state of one node: its core, disk, pending writes and waiting clients. Immutable: each step creates a new object.
 */
export interface NodeModel {
  readonly core: Core
  /** The durable data, which survives a crash. */
  readonly disk: Disk
  /** The data visible to the running node: `disk` with all pending writes applied. */
  readonly view: Disk
  readonly pending: readonly Batch[]
  /** Reads that are waiting for a heartbeat round to confirm that this node is still the leader. */
  readonly reads: readonly Read[]
  /** The core's random seed, which determines the nonces of its sync requests. */
  readonly seed: number
  /** The core's nonce at startup. If the nonce still has this value, the node has sent no sync request. */
  readonly firstNonce: number
  readonly ahead: AllowedActions
  /** The highest slot for which the node may propose. */
  readonly lastSlot: number
}

interface Batch {
  readonly token: number
  readonly writes: readonly Write[]
}

interface Read {
  readonly answered: number
  /** The highest slot that the read saw. That slot may be chosen or still in flight. */
  readonly seenSlot: number
  /** The heartbeat round that will confirm the read, or 0 if that round has not started. */
  readonly round: number
}

/** An event at a node. */
export type NodeEvent =
  | { readonly type: 'deliver'; readonly message: Message }
  /** The next pending write becomes durable. */
  | { readonly type: 'persist' }
  /** The node crashes and restarts. The first `kept` pending writes reach the disk. */
  | { readonly type: 'crash'; readonly kept: number }
  /** The node steps down if it is the leader, and becomes a candidate with a new ballot. */
  | { readonly type: 'stand' }
  /** The leader proposes a decree for the next slot. */
  | { readonly type: 'propose' }
  /**
   * On a clock tick, a leader applies the chosen decrees. A leader that is still catching up fetches missing data
   * instead.
   */
  | { readonly type: 'tick' }
  /** A read arrives at a leader. Writes up to slot `answered` have been acknowledged, so the read must see them. */
  | { readonly type: 'read'; readonly answered: number }
  /** A follower that has lagged for a long time requests the missing data from its leader. */
  | { readonly type: 'catchUp' }
  /** The node drops as many tombstones as it can, even if other nodes still need them. */
  | { readonly type: 'collect' }

/** The effects of an event. */
export interface Outcome {
  readonly local: NodeModel
  readonly sent: readonly Message[]
  /** The votes that became durable during this step. The checker uses them to determine which decrees are chosen. */
  readonly votes: readonly Vote[]
  /** The write batches, and the node's data after each batch. Both are checked against the chosen decrees. */
  readonly merges: readonly { readonly view: Disk; readonly writes: readonly Write[] }[]
  readonly wins: readonly Win[]
  /** The highest slot whose results the node could have sent to clients in this step, or 0 if there is no such slot. */
  readonly answered: number
  /** Whether the node was notified that it has been removed from the cluster. */
  readonly isDismissed: boolean
}

/** A node's state when it wins an election. Its data (`view`) must already reflect every slot before `slot`. */
export interface Win {
  readonly ballot: Ballot
  readonly view: Disk
  /** The slot to re-propose, or 0 if no slot has ever been accepted. */
  readonly slot: number
  /** The decree that the node re-proposes for `slot`. */
  readonly body: string | null
}

/** A shared instance for the invariant checks that need no vote history. */
const STATELESS_INVARIANTS = new Invariants(configOf(DEFAULT_BOUNDS))

export function createNodeModel(index: number, bounds: Bounds, rules: Rules): NodeModel {
  return start(index, new Disk(configOf(bounds)), 1, ahead(NOTHING_SPENT, bounds), bounds, rules)
}

function start(
  index: number,
  disk: Disk,
  seed: number,
  still: AllowedActions,
  bounds: Bounds,
  rules: Rules,
): NodeModel {
  const options: Partial<CoreOptions> = {
    heartbeatTicks: HEARTBEAT_TICKS,
    suspectTicksMin: SUSPECT_TICKS,
    suspectTicksMax: SUSPECT_TICKS,
    resendTicks: LONG_TICKS,
    rotateTicks: 0,
    recentSlotsMax: bounds.ring,
  }
  const core = new Core(IDS[index] ?? '', disk.restore(), options, seed, rules)
  const firstNonce = core.state.nonce
  return {
    core,
    disk,
    view: disk.copy(),
    pending: [],
    reads: [],
    seed,
    firstNonce,
    ahead: still,
    lastSlot: bounds.slots,
  }
}

/** Applies an event to a node. Throws a `Violation` if one of the node's local invariants is violated. */
export function applyEvent(local: NodeModel, happening: NodeEvent, bounds: Bounds, rules: Rules): Outcome {
  return new EventRunner(local, bounds, rules).run(happening)
}

class EventRunner {
  #local: NodeModel
  readonly #bounds: Bounds
  readonly #rules: Rules
  readonly #id: NodeId
  readonly #effects = {
    sent: [] as Message[],
    votes: [] as Vote[],
    merges: [] as { view: Disk; writes: readonly Write[] }[],
    wins: [] as Win[],
    answered: 0,
    isDismissed: false,
  }

  constructor(local: NodeModel, bounds: Bounds, rules: Rules) {
    this.#local = { ...local, core: local.core.fork(copyState) }
    this.#bounds = bounds
    this.#rules = rules
    this.#id = local.core.state.id
  }

  run(happening: NodeEvent): Outcome {
    this.#run(happening)
    return { local: this.#local, ...this.#effects }
  }

  #run(happening: NodeEvent): void {
    switch (happening.type) {
      case 'deliver':
        return this.#step({ type: 'message', message: happening.message })
      case 'persist': {
        const token = this.#persistOne()
        return this.#step({ type: 'persisted', token })
      }
      case 'crash':
        for (let kept = 0; kept < happening.kept; kept += 1) this.#persistOne()
        return this.#restart()
      case 'stand':
        return this.#stand()
      case 'propose': {
        const { phase } = this.#state
        if (phase.type !== 'leading') return
        // Before changing the membership, a leader waits for fresh heartbeat responses to see who is alive. All nodes
        // are alive in this model, so pretend that every member has responded.
        phase.rulingSince = -1
        const { votesToAll, collects } = this.#bounds
        const body = bodyOf(phase.ballot, phase.chosen + 1, collects > 0)
        return this.#step({ type: 'propose', body, count: 1, votesToAll })
      }
      case 'tick':
        return this.#step({ type: 'tick' })
      case 'read': {
        const { phase } = this.#state
        const seenSlot = phase.type === 'leading' ? (phase.inFlight?.slot ?? phase.chosen) : 0
        const read = { answered: happening.answered, seenSlot, round: 0 }
        this.#setReads([...this.#local.reads, read])
        return this.#step({ type: 'confirm' })
      }
      case 'catchUp':
        return this.#catchUp()
      case 'collect':
        return this.#collect()
      default:
        return happening satisfies never
    }
  }

  #restart(): void {
    const { disk, seed, firstNonce, ahead: still } = this.#local
    // If the node has used any nonces, change its random seed so that it does not repeat them after the restart.
    // Otherwise keep the seed, because each new seed adds states to explore.
    const next = this.#state.nonce === firstNonce ? seed : seed + 1
    this.#local = start(indexOf(this.#id), disk, next, still, this.#bounds, this.#rules)
  }

  get #state(): Readonly<State> {
    return this.#local.core.state
  }

  /** Advances the core's clock without delivering a tick event. Timers that have expired fire at the next tick. */
  #advanceClock(ticks: number): void {
    const state: State = this.#state
    state.tick += ticks
  }

  /**
   * Makes the node start an election by faking a handoff from a peer. The handoff carries the lowest ballot that the
   * node will not ignore as stale.
   */
  #stand(): void {
    if (this.#state.phase.type !== 'follower') {
      this.#advanceClock(LONG_TICKS)
      this.#step({ type: 'tick' })
    }
    const { promised } = this.#state
    const others = IDS.filter((id) => id !== this.#id)
    const ballots = others.flatMap((node) => [
      { counter: promised.counter, node },
      { counter: promised.counter + 1, node },
    ])
    const ballot = ballots.sort(compareBallots).find((some) => compareBallots(some, promised) >= 0)
    if (ballot === undefined) throw new Error('no other node can hand off to this node')
    const message: Message = {
      cluster: CLUSTER,
      from: ballot.node,
      to: this.#id,
      body: { type: 'handoff', ballot },
    }
    this.#step({ type: 'message', message })
  }

  /**
   * Makes a follower request missing data from its leader. A real node that is far behind asks another follower
   * instead, but that exercises no additional behaviour.
   */
  #catchUp(): void {
    const state: State = this.#state
    const { sync, phase, leader, marks, knownChosen } = state
    if (sync !== null || phase.type === 'leading' || leader === null) return
    if (this.#rules.completeThrough(marks) >= knownChosen) return
    const step = new Step(state, DEFAULT_OPTIONS, this.#rules)
    startSync(step, leader)
    this.#perform(step.finish())
  }

  /**
   * Raises and persists the node's tombstone floor, the slot up to which it may drop tombstones.
   *
   * A real node waits for the leader's permission. We skip that step, because the protocol must be safe without it.
   *
   * We do not explore a crash during this write, because the result would be the same as never raising the floor.
   */
  #collect(): void {
    if (this.#local.pending.length > 0) return
    const state: State = this.#state
    const step = new Step(state, DEFAULT_OPTIONS, this.#rules)
    state.collectable = Number.MAX_SAFE_INTEGER
    raiseFloor(step)
    state.collectable = state.marks.floor
    step.nextToSelf()
    this.#perform(step.finish())
    if (this.#local.pending.length > 0) this.#run({ type: 'persist' })
  }

  /** Completes the next pending write. Returns its token. */
  #persistOne(): number {
    const [batch, ...pending] = this.#local.pending
    if (batch === undefined) throw new Error('there is no pending write')
    const { accepted: before, promised } = this.#local.disk
    const disk = this.#local.disk.copy()
    disk.apply(batch.writes)
    this.#local = { ...this.#local, disk, pending }
    STATELESS_INVARIANTS.persisted(this.#id, promised, before, disk)
    const { accepted } = disk
    if (accepted !== null && accepted !== before) {
      const { ballot, slot, decree } = accepted
      this.#effects.votes.push({ node: this.#id, ballot, slot, body: text(decree.body), header: decree.header })
    }
    return batch.token
  }

  #step(event: Event): void {
    const { core } = this.#local
    this.#perform(core.step(event))
  }

  #perform({ persist, send, notices }: Effects): void {
    if (persist !== null) {
      const view = this.#local.view.copy()
      view.apply(persist.writes)
      this.#local = { ...this.#local, view, pending: [...this.#local.pending, persist] }
      const isToCompare = persist.writes.some(({ type }) => type === 'merge' || type === 'chunk' || type === 'marks')
      if (isToCompare) this.#effects.merges.push({ view, writes: persist.writes })
    }
    for (const message of send) {
      STATELESS_INVARIANTS.sent(message, this.#local.disk)
      // A leader that is removed from the cluster sends a handoff message. Drop the message: it would only start an
      // election, and the explorer already tries elections on its own.
      if (message.body.type !== 'handoff') this.#effects.sent.push(withoutCollectionFields(message, this.#bounds))
    }
    for (const notice of notices) {
      switch (notice.type) {
        case 'leading':
          STATELESS_INVARIANTS.checkOwnPromise(this.#id, notice.ballot, this.#local.disk)
          this.#effects.wins.push({
            ballot: notice.ballot,
            view: this.#local.view,
            slot: notice.slot,
            body: notice.reproposed === null ? null : text(notice.reproposed.body),
          })
          break
        case 'serve': {
          const { to, nonce, after, cursor, upTo } = notice
          const { chunk, cursor: next } = this.#local.view.chunk(after, cursor, ROWS_PER_CHUNK)
          const { floor } = this.#local.view.marks
          // Do not send the chunk if this node may have dropped tombstones that the requester needs. The requester
          // would have to start over anyway.
          if (this.#rules.isBelowFloor(after, floor) && !this.#rules.mayEnd(upTo, floor)) break
          this.#effects.sent.push({
            cluster: CLUSTER,
            from: this.#id,
            to,
            body: { type: 'syncChunk', nonce, after, cursor: next, upTo, floor, chunk },
          })
          break
        }
        case 'round':
          this.#setReads(this.#local.reads.map((read) => (read.round === 0 ? { ...read, round: notice.round } : read)))
          break
        case 'confirmed':
          this.#confirm(notice.round)
          break
        case 'deposed':
          this.#setReads([])
          break
        case 'chosen':
        case 'learned':
          this.#effects.answered = Math.max(this.#effects.answered, notice.slot)
          break
        case 'role':
        case 'established':
        case 'proposed':
          break
        case 'removed':
          // Leave the removed node running. Stopping it would be equivalent to losing all its messages, which the
          // search already covers.
          this.#effects.isDismissed = true
          break
        default:
          notice satisfies never
      }
    }
  }

  #setReads(reads: readonly Read[]): void {
    this.#local = { ...this.#local, reads }
  }

  /** Checks rule E: a confirmed read must see every write that was acknowledged before the read arrived. */
  #confirm(confirmed: number): void {
    const { phase } = this.#state
    if (phase.type !== 'leading' || phase.stage !== 'established') return
    const isConfirmed = ({ round }: Read) => round > 0 && round <= confirmed
    for (const { answered, seenSlot } of this.#local.reads.filter(isConfirmed)) {
      if (seenSlot < answered)
        fail(`${this.#id} confirmed a read at slot ${seenSlot}; ${answered} was answered before it arrived`)
    }
    this.#setReads(this.#local.reads.filter((read) => !isConfirmed(read)))
  }
}

/**
 * Clears the heartbeat fields that control tombstone collection, because the explorer triggers collection itself. The
 * follower's progress is kept if the leader needs it for a membership change.
 */
function withoutCollectionFields(message: Message, bounds: Bounds): Message {
  const { body } = message
  if (body.type === 'heartbeat') return { ...message, body: { ...body, collectable: 0 } }
  if (body.type === 'heartbeatAck') {
    const complete = needsFollowerProgress(bounds) ? body.complete : 0
    return { ...message, body: { ...body, complete } }
  }
  return message
}
