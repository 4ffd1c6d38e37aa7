/** The data types of consensus. All of them are plain data that can be copied, compared and printed. */

/** 63 random bits as 16 lower-case hexadecimal digits, so that text order equals number order. */
export type NodeId = string

/** Ordered by counter, then by the id of the proposing node. See `compareBallots`. */
export interface Ballot {
  /** A safe integer starting at 1. Only `NO_BALLOT` has counter 0. */
  readonly counter: number
  readonly node: NodeId
}

export const NO_BALLOT: Ballot = { counter: 0, node: '' }

/**
 * The ballot that a node had promised when it forwarded a client's request. If it is not above the leader's ballot, it
 * confirms the leadership for this request, just like a heartbeat response.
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
  /** The change of members in progress. Absent if there is none. */
  readonly change?: MemberChange
  /** The members removed last, newest first. Absent if there are none. */
  readonly removed?: readonly Removal[]
}

/** A change of members. A replacement adds one member and removes another one, in two decrees. */
export interface MemberChange {
  /**
   * The new member. Until it is added, it is a learner: it receives everything, but its votes and promises do not
   * count.
   */
  readonly add: Member | null
  readonly remove: NodeId | null
  /** When the change was requested, ms since 1970. */
  readonly timeMs: number
}

export interface Removal extends Member {
  /** When the removal was requested, ms since 1970. */
  readonly timeMs: number
}

export function isMemberOf({ members }: Config, id: NodeId): boolean {
  return members.some((member) => member.id === id)
}

/** All nodes that must receive decrees: the members, and a joining node that is still a learner. */
export function audienceOf({ members, change }: Config): readonly Member[] {
  return change === undefined || change.add === null ? members : [...members, change.add]
}

export function majority(config: Config): number {
  return Math.floor(config.members.length / 2) + 1
}

export interface DecreeHeader {
  /** The configuration in effect for the decree's slot. */
  readonly config: Config
  /** The configuration from the next slot on. Absent if it stays the same. */
  readonly next?: Config
  /** Always 0. The actual value is sent in heartbeats. */
  readonly collectable: number
  /** Number of transactions in the body. */
  readonly count: number
}

/** The value that consensus chooses for one slot. The core reads only the `header`. */
export interface Decree {
  readonly header: DecreeHeader
  readonly body: Uint8Array
}

/** The latest decree that an acceptor has accepted. It remembers no earlier one. */
export interface Accepted {
  readonly ballot: Ballot
  readonly slot: number
  /** The ballot in which this decree was first proposed for this slot. Never above `ballot`. */
  readonly origin: Ballot
  readonly decree: Decree
}

/** Which of the chosen slots a node has merged. */
export interface Marks {
  /** The patches of all slots up to this one are merged. Never decreases; 0 if there is none. */
  readonly complete: number
  /** The first slot of the latest contiguous range of merged slots. The range ends at `applied`. */
  readonly from: number
  /** The highest merged slot; at least `complete`. */
  readonly applied: number
  /** The highest slot whose tombstones this node may have dropped. */
  readonly floor: number
}

/** The marks of a node that has merged nothing. The range from slot 1 to slot 0 is empty. */
export const NO_MARKS: Marks = { complete: 0, from: 1, applied: 0, floor: 0 }

/** Progress of a snapshot sync. It is durable, so that the sync can continue after a restart or from another source. */
export interface SyncMark {
  /** Cursor of the last row received. */
  readonly cursor: string
  /** The lowest `upTo` of any chunk so far. At the end of the sync, this node is complete up to this slot. */
  readonly upTo: number
  /** The highest floor of any source so far. The sync may not end if `upTo` is below it. */
  readonly floor: number
}

/** A decree that is known to be chosen. */
export interface ChosenDecree {
  readonly slot: number
  readonly decree: Decree
}

/** The state that a node restores after a crash, as its durable writes left it. */
export interface DurableState {
  readonly config: Config
  readonly promised: Ballot
  readonly accepted: Accepted | null
  readonly marks: Marks
  readonly sync: SyncMark | null
  /** The recent chosen decrees that the store still holds, by ascending slot. There may be gaps. */
  readonly recent: readonly ChosenDecree[]
}
