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
   * The members that are known to have voted for `accepted`, all in the same ballot. A follower counts these votes so
   * that it can learn that the decree is chosen without waiting for the leader. Null if votes go only to the leader.
   */
  votesHeard: Set<NodeId> | null

  /** Recent decrees that are known to be chosen, by slot. */
  recent: Map<number, Decree>
  recentBytes: number

  /** The latest value of `marks.complete` that has reached the disk. Only this value is reported to other nodes. */
  durableComplete: number
  /** The sequence number of the latest write batch. Batches up to `durableToken` are known to be durable. */
  token: number
  durableToken: number
  /** A queue of outgoing messages that are held back until the writes they depend on are durable. */
  waiting: HeldMessages[]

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
  /**
   * The latest configuration version under which a decree is known to have been chosen. A removed member must keep
   * running until `settledVersion` reaches `config.version`, because an election may still need that member's promise.
   */
  settledVersion: number
  /** Tick at which a follower becomes a candidate. */
  electionAt: number
  /** Whether the next election skips the pre-vote. Set when this node retries after a failed ballot. */
  skipPreVote: boolean
  /**
   * The number of elections that this node has started since it last saw a working leader. A higher count lengthens the
   * timeouts (see `backoffFactor` in roles.ts).
   */
  failedElections: number
  /**
   * If this node would make a better leader than a candidate, it rejects the candidate's pre-vote, but only until this
   * tick. The deadline prevents this node from blocking elections forever. The value is 0 if no deadline is set.
   */
  deferUntil: number
  /** Whether this node is compiling stored programs. This affects only planned handoffs. */
  isPreparing: boolean
  /** The members whose disks are too slow to lead well. This affects only planned handoffs. */
  avoided: readonly NodeId[]

  /**
   * Tombstones up to this slot may be dropped, because every member has written those deletions to disk. Members that
   * have been absent for a long time are not counted. The value never decreases while the node runs.
   */
  collectable: number
  /** The leader must keep the tombstones of all slots above this one, because watches may still need them. */
  collectMax: number
  /** The tick at which each absent member went silent. This node records absences only while it is the leader. */
  absentSince: Map<NodeId, number>
  /**
   * The highest slot for which a peer has reported dropping tombstones. Until this node catches up to that slot, it
   * must sync from a full snapshot, because an incremental sync could miss deletions.
   */
  highestPeerFloor: number

  phase: Phase
  sync: Sync | null
  /** The tick at which this node fell behind, or 0 if it is caught up. */
  behindSince: number
  /**
   * The tick at which this node began waiting for the latest decree, or 0 if it is not waiting. Watches and the history
   * need that decree, but a snapshot does not include it.
   */
  lacksDecreeSince: number
}

/** Messages that wait until the writes up to `token` are durable. */
export interface HeldMessages {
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
  /**
   * The tick from which the election timeout is measured. It is reset when our own promise becomes durable, because
   * only then can we ask other nodes for their promises.
   */
  since: number
  readonly promises: Map<NodeId, ReceivedPromise>
}

export interface ReceivedPromise {
  readonly accepted: Accepted | null
  readonly complete: number
}

/** The state of a node that has won a ballot. */
export interface Leading {
  readonly type: 'leading'
  readonly ballot: Ballot
  readonly promises: ReadonlyMap<NodeId, ReceivedPromise>
  /**
   * The latest accepted decree found during the election, or null if there was none. The decree may already be chosen,
   * so the new leader must propose it again.
   */
  readonly reproposed: Accepted | null
  /**
   * The tick at which the leader's timer was last reset. The timer serves two purposes:
   * - While the leader is catching up, the timer detects stalls.
   * - Once the leader is established, the timer triggers leader rotation.
   */
  since: number
  /** The time spent on requests since rotation was last due. */
  busyMs: number
  /** How often the term has been extended because the leader was busy. */
  extensions: number
  stage: 'completing' | 'reproposing' | 'established'
  /** The configuration whose members vote on the slot in flight, or on the next slot if the leader is idle. */
  ruling: Config
  /**
   * The heartbeat round during which the current configuration (`ruling`) took effect. When the leader considers
   * another membership change, it counts a member as alive only if that member has answered a later round.
   */
  rulingSince: number
  /** A requested configuration change that the next decree should include, or null if there is none. */
  requested: Config | null
  /**
   * The voters that a new leader still has to sync from. This list is used only when no single voter has all the
   * missing slots, and is null otherwise.
   */
  union: NodeId[] | null
  /** The latest slot chosen in this ballot; 0 if there is none. */
  chosen: number
  inFlight: InFlight | null

  // Heartbeat rounds and follower tracking.
  round: number
  /**
   * Maps each recent heartbeat round to the value of `chosen` when that round began. Used to compute a follower's lag
   * from its heartbeat response.
   */
  readonly roundChosen: Map<number, number>
  /** Maps each recent slot to the tick at which it was proposed. */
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
  /**
   * The tick at which the member last came back after a long silence (initially -Infinity). The leader avoids handing
   * off to a member that has only just returned.
   */
  returnedAt: number
  /** The highest heartbeat round that the member has answered. */
  round: number
  /** The member has durably merged all slots up to this one. The value is -1 until the member reports its progress. */
  complete: number
  /** The member's lag at last contact, in slots. */
  lag: number
  /** Whether the member reported unrepaired damage in its latest heartbeat response, which only 0.9.0 does. */
  isDamaged?: boolean
  /** Whether the member was compiling stored programs at that time. */
  isPreparing?: boolean
  /**
   * The latency of the member's latest vote, in ticks. The leader avoids handing off to slow members. After a failed
   * handoff, we set this to Infinity so that the member counts as slow.
   */
  voteTicks: number
  /** Tick at which `voteTicks` was set. */
  timedAt: number
  /**
   * The latest run of consecutive slots that the member has voted for. A vote for slot n proves that the member has
   * merged slot n - 1, so we can follow its progress between heartbeats.
   */
  votedFrom: number
  votedTo: number
  /** The configuration version that the member reported in this ballot, or 0 if it has not reported yet. */
  configVersion: number
  /**
   * The earliest tick at which an idle leader will send this member the latest decree again. A large decree takes a
   * while to arrive, and the member may repeat its request in the meantime.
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
   * Whether the sync should include decrees that the peer applied out of order. A new leader sets this flag when it
   * must sync from several peers in turn to catch up. The leader does not mark the fetched slots as merged until all of
   * those syncs have finished.
   */
  readonly everything: boolean
  /**
   * Whether to fetch all rows instead of just the changes. Once a peer has dropped tombstones that this node needs,
   * only a full copy reveals which keys were deleted.
   */
  readonly whole: boolean
  /** The sync fetches rows written after this slot. The value is 0 for a full snapshot. */
  readonly after: number
  /** The cursor at which the next chunk must start. */
  readonly cursor: string
  /** The latest request is sent only once the write with this token is durable. 0 unless it requests a series. */
  readonly token: number
  /** The size of the chunks that have answered the latest request, and the tick at which the first one arrived. */
  readonly received?: { readonly bytes: number; readonly since: number }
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
    isPreparing: false,
    avoided: [],
    collectable: restored.marks.floor,
    collectMax: Number.POSITIVE_INFINITY,
    absentSince: new Map(),
    highestPeerFloor: restored.sync?.floor ?? 0,
    phase: { type: 'follower' },
    sync: null,
    behindSince: 0,
    lacksDecreeSince: 0,
  }
  state.electionAt = randomInt(state, options.suspectTicksMin, options.suspectTicksMax)
  // Start from a random nonce. Otherwise, after a restart, a late response to an old request could match a new request.
  state.nonce = randomInt(state, 0, 2 ** 31 - 1) * 2 ** 20
  return state
}

/** Returns a pseudorandom integer between `low` and `high` inclusive, using the mulberry32 generator. */
export function randomInt(state: State, low: number, high: number): number {
  state.random = (state.random + 0x6d2b79f5) >>> 0
  let mixed = state.random
  mixed = Math.imul(mixed ^ (mixed >>> 15), mixed | 1)
  mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61)
  const fraction = ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32
  return low + Math.floor(fraction * (high - low + 1))
}
