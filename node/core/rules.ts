import { covers } from './marks.ts'
import { type Accepted, type Ballot, type Config, compareBallots, type Marks, majority, type NodeId } from './types.ts'

/**
 * The predicates on which the protocol's safety depends. The core receives them as a value, so that tests can break one
 * at a time and check that the failure is detected. A node always uses `RULES`.
 */
export interface Rules {
  /**
   * Whether an acceptor must refuse an `accept` message (rule A1). It refuses if `ballot` is below the promised ballot,
   * or if `slot` is below the last accepted slot.
   */
  refusesAccept(promised: Ballot, accepted: Accepted | null, ballot: Ballot, slot: number): boolean
  /**
   * Whether this node has merged `slot` (rule A3). Checking `slot <= marks.applied` is not enough, because slots can be
   * merged out of order.
   */
  isMerged(marks: Marks, slot: number): boolean
  /**
   * Whether the `accepted` decree is certain to be the one chosen for its slot (rules A3, A4 and F). The caller must
   * know that some decree was chosen for that slot in ballot `chosenIn`.
   */
  isChosenOne(accepted: Accepted, chosenIn: Ballot): boolean
  /** Whether a vote counts for this node's accepted decree. Both the ballot and the slot must match (rule D). */
  isVoteFor(accepted: Accepted, ballot: Ballot, slot: number): boolean
  /**
   * Lets tests break rule A3 by returning true. Under that rule, a node must not accept a decree if it lacks the
   * previous slot's patch. The node must reply with a `missing` message instead.
   */
  mayAcceptWithoutPrevious(): boolean
  /**
   * Lets tests break rule A3 by returning true. Under that rule, a node that replies with a `missing` message must not
   * write anything, not even the proposed decree.
   */
  writesBeforeMissing(): boolean
  /**
   * Whether an acceptor must refuse a `prepare` message (rule B). It refuses any ballot below the promised ballot. Only
   * the ballot's owner may request the same promise again.
   */
  refusesPrepare(promised: Ballot, ballot: Ballot, isOwner: boolean): boolean
  /**
   * Returns the slot up to which everything is merged. Under rule C, a leader may execute programs only once it has
   * merged every slot that precedes its first proposal.
   */
  completeThrough(marks: Marks): number
  /**
   * Returns the slot up to which this node may drop tombstones, given that all members have merged every slot up to
   * `collectable`.
   */
  floorOf(marks: Marks, collectable: number): number
  /**
   * Whether an incremental sync could miss deletions. The receiver has merged all slots up to `after`, and the source
   * may have dropped tombstones up to slot `floor`.
   */
  isBelowFloor(after: number, floor: number): boolean
  /**
   * Whether a node that has received a full snapshot may finish its sync. The snapshot covers all slots up to `upTo`.
   * The peers that sent it may have dropped tombstones up to slot `floor`. If `floor` is above `upTo`, the node could
   * have missed deletions and must start over.
   */
  mayEnd(upTo: number, floor: number): boolean
  /**
   * Whether a set of nodes forms a majority of `config` (rules C and D). `has` tests whether a node is in the set.
   * Non-members do not count.
   */
  isQuorum(config: Config, has: (id: NodeId) => boolean): boolean
  /**
   * Whether a node is sufficiently caught up for a membership change in `slot`. The node has durably merged all slots
   * up to `complete`. A majority of the new configuration must pass this check.
   */
  hasEnough(complete: number, slot: number): boolean
  /** Whether one decree may both add and remove a member. Always false: replacing a member takes two decrees. */
  replacesAtOnce(): boolean
  /**
   * Whether a removed member may shut down. An election may still need that member's promise until a slot has been
   * chosen under the new configuration.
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
