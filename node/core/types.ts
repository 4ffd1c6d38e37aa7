/** The data types of the consensus protocol. They are all plain data that can be copied, compared and printed. */

/**
 * A node id consists of 63 random bits. It is written as 16 lower-case hexadecimal digits, so string order matches
 * numeric order.
 */
export type NodeId = string

/** A Paxos ballot number. Ballots are ordered by counter, then by the proposer's node id (see `compareBallots`). */
export interface Ballot {
  /** A positive safe integer, except in `NO_BALLOT`, where it is 0. */
  readonly counter: number
  readonly node: NodeId
}

export const NO_BALLOT: Ballot = { counter: 0, node: '' }

/**
 * A follower's promised ballot, sent along with a forwarded request.
 *
 * Before serving a read, the leader must confirm its leadership with a majority. If `promised` is no higher than the
 * leader's ballot, the follower counts towards that majority. This can save a heartbeat round.
 */
export interface Backing {
  readonly node: NodeId
  readonly promised: Ballot
}

/** Negative if `a` is below `b`, zero if they are equal, positive if `a` is above `b`. */
export function compareBallots(a: Ballot, b: Ballot): number {
  if (a.counter !== b.counter) return a.counter - b.counter
  return a.node < b.node ? -1 : a.node > b.node ? 1 : 0
}

export interface Member {
  readonly id: NodeId
  /** `host:port` */
  readonly address: string
}

/** The voting members. Every decree contains the configuration that is valid for its slot. */
export interface Config {
  /** Hexadecimal SHA-256 of the initial members. It identifies the cluster permanently. */
  readonly cluster: string
  /** 1 for the initial configuration; each change adds 1. */
  readonly version: number
  /** Sorted by id. */
  readonly members: readonly Member[]
  /** The membership change in progress. Absent if there is none. */
  readonly change?: MemberChange
  /** The most recently removed members, newest first. Absent if there are none. */
  readonly removed?: readonly Removal[]
}

/** A membership change. Replacing a member takes two decrees: one for the addition and one for the removal. */
export interface MemberChange {
  /**
   * The new member. It is a learner until the addition takes effect. A learner receives the same messages as a member,
   * but its votes and promises do not count.
   */
  readonly add: Member | null
  readonly remove: NodeId | null
  /** When the change was requested, in ms since 1970. */
  readonly timeMs: number
}

export interface Removal extends Member {
  /** When the removal was requested, in ms since 1970. */
  readonly timeMs: number
}

export function isMemberOf({ members }: Config, id: NodeId): boolean {
  return members.some((member) => member.id === id)
}

/** All nodes that must receive decrees: the members, plus the node that is joining, if there is one. */
export function membersAndLearner({ members, change }: Config): readonly Member[] {
  return change === undefined || change.add === null ? members : [...members, change.add]
}

export function majority(config: Config): number {
  return Math.floor(config.members.length / 2) + 1
}

export interface DecreeHeader {
  /** The configuration in effect for the decree's slot. */
  readonly config: Config
  /** The configuration that takes effect in the next slot. Absent if the configuration does not change. */
  readonly next?: Config
  /** Unused and always 0. See the heartbeat message's `collectable` field instead. */
  readonly collectable: number
  /** Number of transactions in the body. */
  readonly count: number
}

/** The value that consensus chooses for one slot. The core reads only the `header`. */
export interface Decree {
  readonly header: DecreeHeader
  readonly body: Uint8Array
}

/** The latest decree that an acceptor has accepted. Acceptors do not keep track of earlier acceptances. */
export interface Accepted {
  readonly ballot: Ballot
  readonly slot: number
  /**
   * The ballot in which this decree was first proposed; never above `ballot`.
   *
   * A leader proposes a decree only after the previous slot is chosen, so `slot - 1` was chosen in ballot `origin` or
   * earlier. Paxos guarantees that later ballots keep that choice. Therefore, any decree accepted for `slot - 1` in
   * ballot `origin` or later is the chosen decree. Acceptors and new leaders both rely on this invariant.
   */
  readonly origin: Ballot
  readonly decree: Decree
}

/**
 * Watermarks that record which chosen slots a node has merged into its store. Slots can be merged out of order. For
 * example, a node that has merged slots 1 to 4 and 7 to 9 has `complete` 4, `from` 7 and `applied` 9.
 */
export interface Marks {
  /** All slots up to this one are merged. The value starts at 0 and never decreases. */
  readonly complete: number
  /** The first slot of the latest contiguous range of merged slots. The range ends at `applied`. */
  readonly from: number
  /** The highest merged slot; at least `complete`. */
  readonly applied: number
  /** This node may have dropped tombstones that were written in this slot or earlier. */
  readonly floor: number
}

/** The marks of a node that has merged nothing. `from` is greater than `applied` to represent an empty range. */
export const NO_MARKS: Marks = { complete: 0, from: 1, applied: 0, floor: 0 }

/**
 * The progress of a snapshot sync, stored durably. It lets a node resume the sync after restarting or after switching
 * to another source.
 */
export interface SyncMark {
  /** Cursor of the last row received. */
  readonly cursor: string
  /** All rows received so far are up to date as of this slot or a later one. */
  readonly upTo: number
  /**
   * The nodes that sent the chunks may have dropped tombstones up to this slot. If `floor` exceeds `upTo` at the end of
   * the sync, we may have copied a key and missed its later deletion. The sync must then start over.
   */
  readonly floor: number
}

/** A decree that is known to be chosen. */
export interface ChosenDecree {
  readonly slot: number
  readonly decree: Decree
}

/** The persistent state that a node recovers from its store after a crash. */
export interface DurableState {
  readonly config: Config
  readonly promised: Ballot
  readonly accepted: Accepted | null
  readonly marks: Marks
  readonly sync: SyncMark | null
  /** The recent chosen decrees that the store still holds, by ascending slot. There may be gaps. */
  readonly recent: readonly ChosenDecree[]
}
