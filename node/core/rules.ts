import { covers } from './marks.ts'
import { type Accepted, type Ballot, type Config, compareBallots, type Marks, majority, type NodeId } from './types.ts'

/**
 * The predicates on which the protocol's safety depends. The core receives them as a value, so that tests can break one
 * at a time and check that the failure is detected. A node always uses `RULES`.
 */
export interface Rules {
  /** A1: an acceptor refuses a ballot below its promise, and a slot below the one that it has accepted. */
  refusesAccept(promised: Ballot, accepted: Accepted | null, ballot: Ballot, slot: number): boolean
  /**
   * A3: whether this node has merged the patch of `slot`. `applied` alone does not prove this, because slots can be
   * merged out of order.
   */
  isMerged(marks: Marks, slot: number): boolean
  /**
   * A3, A4, F: whether the node's own accepted decree is the chosen one, if its slot is known to be chosen in
   * `chosenIn`.
   */
  isChosenOne(accepted: Accepted, chosenIn: Ballot): boolean
  /** D: a vote counts for only one ballot and slot, which must match this node's accepted decree. */
  isVoteFor(accepted: Accepted, ballot: Ballot, slot: number): boolean
  /**
   * A3: always false. An acceptor that lacks the previous slot's patch responds with `missing` instead of accepting.
   */
  mayAcceptWithoutPrevious(): boolean
  /** A3: always false. An acceptor that responds with `missing` writes nothing. */
  writesBeforeMissing(): boolean
  /** B: promises never decrease. Only the owner of a ballot may request the same promise again. */
  refusesPrepare(promised: Ballot, ballot: Ballot, isOwner: boolean): boolean
  /**
   * C: returns the slot up to which everything is merged. A leader may execute programs only after merging all slots
   * before the first slot that it proposes.
   */
  completeThrough(marks: Marks): number
  /** The slot up to which this node may drop tombstones, if all members are complete up to `collectable`. */
  floorOf(marks: Marks, collectable: number): number
  /** Whether rows from a source with this floor may lack tombstones that a node complete up to `after` needs. */
  isBelowFloor(after: number, floor: number): boolean
  /**
   * Whether a whole snapshot is sufficient, given that it is valid for slot `upTo` and its sources have floors up to
   * `floor`.
   */
  mayEnd(upTo: number, floor: number): boolean
  /** C, D: whether the nodes for which `has` is true form a majority of `config`. Non-members do not count. */
  isQuorum(config: Config, has: (id: NodeId) => boolean): boolean
  /**
   * Membership: whether a node that is durably complete up to `complete` is sufficiently caught up for a change
   * proposed in `slot`. This must hold for a majority of the new members.
   */
  hasEnough(complete: number, slot: number): boolean
  /** Membership: always false. Replacing a member takes two decrees. */
  replacesAtOnce(): boolean
  /**
   * Membership: whether a removed member may leave. Until a slot is chosen under the configuration without it, its
   * promise may still be needed.
   */
  mayDismiss(config: Config, settledVersion: number): boolean
}

export const RULES: Rules = {
  refusesAccept: (promised, accepted, ballot, slot) =>
    compareBallots(ballot, promised) < 0 || (accepted !== null && accepted.slot > slot),
  isMerged: covers,
  isChosenOne: (accepted, chosenIn) => compareBallots(accepted.ballot, chosenIn) >= 0,
  isVoteFor: (accepted, ballot, slot) => accepted.slot === slot && compareBallots(accepted.ballot, ballot) === 0,
  mayAcceptWithoutPrevious: () => false,
  writesBeforeMissing: () => false,
  refusesPrepare: (promised, ballot, isOwner) => {
    const order = compareBallots(ballot, promised)
    return order < 0 || (order === 0 && !isOwner)
  },
  completeThrough: (marks) => marks.complete,
  floorOf: (marks, collectable) => Math.max(marks.floor, Math.min(marks.complete, collectable)),
  isBelowFloor: (after, floor) => after < floor,
  mayEnd: (upTo, floor) => upTo >= floor,
  isQuorum: (config, has) => {
    let count = 0
    for (const { id } of config.members) if (has(id)) count += 1
    return count >= majority(config)
  },
  hasEnough: (complete, slot) => complete >= slot - 2,
  replacesAtOnce: () => false,
  mayDismiss: (config, settledVersion) => settledVersion >= config.version,
}
