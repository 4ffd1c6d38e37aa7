import type { Role } from './effects.ts'
import type { Message } from './messages.ts'
import type { CoreOptions } from './options.ts'
import type { Accepted, Ballot, Config, Decree, DurableState, Marks, NodeId, SyncMark } from './types.ts'

/** The complete state of a core. It is plain data, so that tests can copy it. */
export interface State {
  readonly id: NodeId

  // The persistent state. These fields also reflect writes that have been issued but are not durable yet.
  /** The latest configuration that is known to be chosen. */
  config: Config
  promised: Ballot
  accepted: Accepted | null
  marks: Marks
  syncMark: SyncMark | null

  /**
   * The members known to have voted for the accepted decree in its ballot. Used only while this node is not the leader.
   * Null if votes are sent only to the leader.
   */
  votesHeard: Set<NodeId> | null

  /** Recent decrees that are known to be chosen, by slot. */
  recent: Map<number, Decree>
  recentBytes: number

  /** The latest value of `marks.complete` that has reached the disk. Only this value is reported to other nodes. */
  durableComplete: number
  /** The latest write token issued, and the latest write token known to be durable. */
  token: number
  durableToken: number
  /** A queue of outgoing messages that are held back until the writes they depend on are durable. */
  waiting: Waiting[]

  tick: number
  random: number
  nonce: number
  /** The highest ballot counter seen in any message. */
  counter: number

  role: Role
  leader: NodeId | null
  /** Tick of the latest message from a leader. */
  leaderHeardAt: number
  /** The highest slot known to be chosen. */
  knownChosen: number
  /** The latest configuration version under which a slot is known to have been chosen. */
  settledVersion: number
  /** Tick at which a follower becomes a candidate. */
  electionAt: number
  /** Whether the next election skips the pre-vote because it is a retry of a failed ballot. */
  skipPreVote: boolean
  /**
   * Number of ballots that this node has started since it last saw any leader get a slot chosen. It determines the
   * timeout backoff; see `patience`.
   */
  failedElections: number
  /**
   * Until this tick, this node refuses pre-votes from candidates that rank below it (see `Credentials`). The value is 0
   * before the first refusal.
   */
  deferUntil: number

  /**
   * The slot up to which tombstones may be dropped. All members have durably merged every slot up to this one, apart
   * from members that have been absent for too long. A slightly lagging node therefore does not need those tombstones.
   * The value never decreases while this node is running.
   */
  collectable: number
  /** While this node is the leader, tombstones of slots above this one are retained for clients. */
  collectMax: number
  /** Members whose software version is known to support tombstone removal. */
  collectors: Set<NodeId>
  /** Members found to be absent while this node was the leader, with the tick at which each absence began. */
  absentSince: Map<NodeId, number>
  /** The highest tombstone floor (`Marks.floor`) reported by any node that this node has synced from. */
  floorMet: number

  phase: Phase
  sync: Sync | null
  /** The tick at which this node fell behind, or 0 if it is caught up. */
  behindSince: number
  /**
   * The tick at which this node began waiting for the latest slot's decree, after receiving that slot in a snapshot. 0
   * if it is not waiting.
   */
  lacksDecreeSince: number
}

/** Messages that wait until the writes up to `token` are durable. */
export interface Waiting {
  readonly token: number
  /** The value of `marks.complete` after these writes. */
  readonly complete: number
  readonly messages: readonly Message[]
}

export type Phase =
  | { readonly type: 'follower' }
  | { readonly type: 'preVoting'; readonly nonce: number; readonly granted: Set<NodeId> }
  | Preparing
  | Leading

export interface Preparing {
  readonly type: 'preparing'
  readonly ballot: Ballot
  /** Tick at which the candidacy began. Reset when this node's promise becomes durable. */
  since: number
  readonly promises: Map<NodeId, PromiseMade>
}

export interface PromiseMade {
  readonly accepted: Accepted | null
  readonly complete: number
}

/** The state of a node that has won a ballot. */
export interface Leading {
  readonly type: 'leading'
  readonly ballot: Ballot
  readonly promises: ReadonlyMap<NodeId, PromiseMade>
  /** The decree that must be proposed again; null if no slot was ever accepted. */
  readonly reproposed: Accepted | null
  /**
   * A tick whose meaning depends on `stage`. Before the `established` stage, it is when the leader last made progress.
   * From then on, it is when the leader became established or a handoff last failed.
   */
  since: number
  stage: 'completing' | 'reproposing' | 'established'
  /** The configuration in effect for the slot in flight, or for the next slot. */
  ruling: Config
  /** The number of the latest heartbeat round when the `ruling` configuration took effect. */
  rulingSince: number
  /** A configuration requested by the host, to be introduced by the next decree. Null if there is no such request. */
  requested: Config | null
  /**
   * If no single node has all the slots that this leader is missing, it syncs from every node that promised. This list
   * holds the nodes still to be asked. Null if that has not been necessary.
   */
  union: NodeId[] | null
  /** The latest slot chosen in this ballot; 0 if there is none. */
  chosen: number
  inFlight: InFlight | null

  // Heartbeat rounds and follower tracking.
  round: number
  /** The value of `chosen` at the start of recent rounds. */
  readonly roundChosen: Map<number, number>
  /** Ticks at which recent slots were proposed. */
  readonly flights: Map<number, number>
  confirmed: number
  /** Whether a new round must start as soon as the current one has ended. */
  wantsRound: boolean
  readonly followers: Map<NodeId, Follower>
  handoff: Handoff | null
}

export interface Handoff {
  readonly to: NodeId
  /** Tick at which the successor was notified; 0 if that has not happened yet. */
  sentAt: number
  /** How long the successor may take to become the leader, in ticks. After that, this node abandons the handoff. */
  readonly patienceTicks: number
}

export interface Follower {
  heardAt: number
  /** Tick at which contact resumed after a suspected failure; -Infinity if that has not happened in this ballot. */
  returnedAt: number
  /** The highest heartbeat round that the member has answered. */
  round: number
  /** The slot up to which the member has durably merged everything, or -1 if it has not reported in this ballot yet. */
  complete: number
  /** The member's lag at last contact, in slots. */
  lag: number
  /** Latency of the member's latest vote, in ticks; Infinity if a handoff to the member has failed since. */
  voteTicks: number
  /** Tick at which `voteTicks` was set. */
  timedAt: number
  /** The latest range of consecutive slots that the member has voted for. */
  votedFrom: number
  votedTo: number
  /**
   * The member's configuration version as reported in this ballot. 0 if it has not reported yet or runs old software.
   */
  configVersion: number
  /**
   * The earliest tick at which an idle leader may resend a decree that the member requested. Until then, the previous
   * copy may still be in transit.
   */
  resendAt: number
}

export interface InFlight {
  readonly slot: number
  readonly origin: Ballot
  readonly decree: Decree
  readonly votesToAll: boolean
  readonly votes: Set<NodeId>
  readonly since: number
  resendAt: number
  resendTicks: number
}

/** The state of a sync in progress, in which this node catches up from the node `source`. */
export interface Sync {
  /** Identifies the latest sync request. Responses to earlier requests are ignored. */
  readonly nonce: number
  readonly source: NodeId
  /**
   * Whether the sync also requests rows from slots above the source's `complete` mark. Finishing such a sync does not
   * advance this node's marks.
   */
  readonly everything: boolean
  /** Whether a whole snapshot is requested, because another node may have dropped tombstones that this node needs. */
  readonly whole: boolean
  /** The request covers rows written after this slot. It is 0 for a whole snapshot. */
  readonly after: number
  /** The request covers rows after this cursor. */
  readonly cursor: string
  /** Tick of the latest response. */
  progressAt: number
}

export function createState(id: NodeId, restored: DurableState, options: CoreOptions, seed: number): State {
  const recent = new Map(restored.recent.map(({ slot, decree }) => [slot, decree]))
  const state: State = {
    id,
    config: restored.config,
    promised: restored.promised,
    accepted: restored.accepted,
    marks: restored.marks,
    syncMark: restored.sync,
    votesHeard: null,
    recent,
    recentBytes: restored.recent.reduce((sum, { decree }) => sum + decree.body.length, 0),
    durableComplete: restored.marks.complete,
    token: 0,
    durableToken: 0,
    waiting: [],
    tick: 0,
    random: seed >>> 0,
    nonce: 0,
    counter: Math.max(restored.promised.counter, restored.accepted?.ballot.counter ?? 0),
    role: 'follower',
    leader: null,
    leaderHeardAt: Number.NEGATIVE_INFINITY,
    knownChosen: restored.marks.applied,
    settledVersion: Math.max(1, ...restored.recent.map(({ decree }) => decree.header.config.version)),
    electionAt: 0,
    skipPreVote: false,
    failedElections: 0,
    deferUntil: 0,
    collectable: restored.marks.floor,
    collectMax: Number.POSITIVE_INFINITY,
    collectors: new Set(),
    absentSince: new Map(),
    floorMet: restored.sync?.floor ?? 0,
    phase: { type: 'follower' },
    sync: null,
    behindSince: 0,
    lacksDecreeSince: 0,
  }
  state.electionAt = draw(state, options.suspectTicksMin, options.suspectTicksMax)
  // Start from a random nonce, so that a late response to a request from before a restart cannot match a new request.
  state.nonce = draw(state, 0, 2 ** 31 - 1) * 2 ** 20
  return state
}

/** Returns a pseudorandom integer between `low` and `high` inclusive, using the mulberry32 generator. */
export function draw(state: State, low: number, high: number): number {
  state.random = (state.random + 0x6d2b79f5) >>> 0
  let mixed = state.random
  mixed = Math.imul(mixed ^ (mixed >>> 15), mixed | 1)
  mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61)
  const fraction = ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32
  return low + Math.floor(fraction * (high - low + 1))
}
