import type { Role } from './effects.ts'
import type { Message } from './messages.ts'
import type { CoreOptions } from './options.ts'
import type { Accepted, Ballot, Config, Decree, DurableState, Marks, NodeId, SyncMark } from './types.ts'

/** The complete state of a core. It is plain data, so that tests can copy it. */
export interface State {
  readonly id: NodeId

  // The durable state, including writes that have been issued and are not durable yet:
  /** The latest configuration that is known to be chosen. */
  config: Config
  promised: Ballot
  accepted: Accepted | null
  marks: Marks
  syncMark: SyncMark | null

  /**
   * The members known to have voted for the accepted decree in its ballot. A node counts them only while it does not
   * lead; null if votes go to the leader alone.
   */
  votesHeard: Set<NodeId> | null

  /** Recent decrees that are known to be chosen, by slot. */
  recent: Map<number, Decree>
  recentBytes: number

  /** The durable part of `marks.complete`. Only this value is reported to other nodes. */
  durableComplete: number
  /** The latest write token issued, and the latest write token known to be durable. */
  token: number
  durableToken: number
  /** Messages to send when the writes of a token are durable, in order. */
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
  /** The next candidacy needs no pre-vote, because it repeats one that did not succeed. */
  skipPreVote: boolean
  /**
   * Number of ballots that this node has opened since it last learned of a ballot in which a slot was chosen. See
   * `patience`.
   */
  failedElections: number
  /** Until this tick, this node refuses pre-votes from candidates with worse credentials. 0 until the first refusal. */
  deferUntil: number

  /**
   * All members have durably merged every slot up to this one; members that have been away for too long do not count. A
   * node that is only slightly behind needs no tombstones up to this slot. Never decreases while this node runs.
   */
  collectable: number
  /** While this node is the leader, tombstones of slots above this one are retained for clients. */
  collectMax: number
  /** Members whose software is known to support floors. */
  collectors: Set<NodeId>
  /** Members found to be absent while this node was the leader, with the tick at which each absence began. */
  absentSince: Map<NodeId, number>
  /** The highest floor reported by any source of a sync. */
  floorMet: number

  phase: Phase
  sync: Sync | null
  /** Tick since which this node has been behind; 0 if it is not. */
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
   * Until the leader is established, the tick of its latest progress. Afterwards, the tick at which it was established
   * or a handoff last failed.
   */
  since: number
  stage: 'completing' | 'reproposing' | 'established'
  /** The configuration in effect for the slot in flight, or for the next slot. */
  ruling: Config
  /** The latest round at the time `ruling` took effect. */
  rulingSince: number
  /** The configuration that the host has asked the next decree to introduce; null if there is none. */
  requested: Config | null
  /**
   * If no single node has all the slots that this leader is missing, it syncs from every node that promised. This list
   * holds the nodes still to be asked. Null if that has not been necessary.
   */
  union: NodeId[] | null
  /** The latest slot chosen in this ballot; 0 if there is none. */
  chosen: number
  inFlight: InFlight | null

  // Rounds of heartbeats, and what is known of the followers.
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
  /** Maximum time for the successor to take over, ticks. After that, this node continues to lead. */
  readonly patienceTicks: number
}

export interface Follower {
  heardAt: number
  /** Tick at which contact resumed after a suspected failure; -Infinity if that has not happened in this ballot. */
  returnedAt: number
  /** The highest heartbeat round that the member has answered. */
  round: number
  /** The member's durable `complete` mark as reported in this ballot, or -1 before its first report. */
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
  /** In an idle cluster, a decree that the member requested is not resent before this tick, as it may be in transit. */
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

/** The state of a node that catches up from one source. */
export interface Sync {
  /** Number of the latest request. Responses to earlier ones are ignored. */
  readonly nonce: number
  readonly source: NodeId
  /** Whether rows beyond the source's `complete` are requested as well. The end of such a sync changes no marks. */
  readonly everything: boolean
  /** Whether a whole snapshot is requested, because another node may have dropped tombstones that this node needs. */
  readonly whole: boolean
  /** The request covers rows of slots above this one; 0 for a whole snapshot. */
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
  // A random start, so that late responses to requests from before a restart do not match new ones.
  state.nonce = draw(state, 0, 2 ** 31 - 1) * 2 ** 20
  return state
}

/** Draws an integer from `low` to `high`, both included (mulberry32). */
export function draw(state: State, low: number, high: number): number {
  state.random = (state.random + 0x6d2b79f5) >>> 0
  let mixed = state.random
  mixed = Math.imul(mixed ^ (mixed >>> 15), mixed | 1)
  mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61)
  const fraction = ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32
  return low + Math.floor(fraction * (high - low + 1))
}
