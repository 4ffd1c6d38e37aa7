import { covers } from './marks.ts'
import { type Accepted, type Ballot, type Config, compareBallots, type Marks, majority, type NodeId } from './types.ts'

/**
 * The predicates on which the protocol's safety depends. The core receives them as a value, so that tests can break one
 * at a time and check that the failure is detected. A node always uses `RULES`.
 */
export interface Rules {
  /**
   * Rule A1: an acceptor refuses an `accept` whose ballot is below its promised ballot, or whose slot is below its last
   * accepted slot.
   */
  refusesAccept(promised: Ballot, accepted: Accepted | null, ballot: Ballot, slot: number): boolean
  /**
   * Rule A3: whether this node has merged `slot`. Comparing with `marks.applied` is not enough, because slots can be
   * merged out of order.
   */
  isMerged(marks: Marks, slot: number): boolean
  /**
   * Rules A3, A4 and F: given that some decree was chosen for `accepted.slot` in ballot `chosenIn`, returns whether it
   * must be the decree that this node accepted.
   */
  isChosenOne(accepted: Accepted, chosenIn: Ballot): boolean
  /** Rule D: a vote counts only if both its ballot and its slot match this node's accepted decree. */
  isVoteFor(accepted: Accepted, ballot: Ballot, slot: number): boolean
  /**
   * Rule A3: always false. An acceptor that lacks the previous slot's patch responds with `missing` instead of
   * accepting.
   */
  mayAcceptWithoutPrevious(): boolean
  /** Rule A3: always false. An acceptor that responds with `missing` writes nothing. */
  writesBeforeMissing(): boolean
  /** Rule B: the promised ballot never decreases. Only the owner of a ballot may request the same promise again. */
  refusesPrepare(promised: Ballot, ballot: Ballot, isOwner: boolean): boolean
  /**
   * Rule C: returns the slot up to which everything is merged. A leader may execute programs only after merging all
   * slots before the first slot that it proposes.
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
   * Whether a whole snapshot sync may finish. The snapshot covers all slots up to `upTo`, and its sources may have
   * dropped tombstones up to slot `floor`. If `floor` is higher, some deletions could be missing.
   */
  mayEnd(upTo: number, floor: number): boolean
  /** Rules C and D: whether the nodes for which `has` is true form a majority of `config`. Non-members do not count. */
  isQuorum(config: Config, has: (id: NodeId) => boolean): boolean
  /**
   * Whether a node that has durably merged all slots up to `complete` is sufficiently caught up for a membership change
   * proposed in `slot`. This must hold for a majority of the new configuration.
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
