import { covers } from './marks.ts'
import { type Accepted, type Ballot, type Config, compareBallots, type Marks, majority, type NodeId } from './types.ts'

/**
 * The predicates on which the protocol's safety depends. They are injected into the core, so that a test can substitute
 * a broken predicate and check that the resulting failure is detected. Production code always uses `RULES`.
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
   * Given that the slot was decided in ballot `chosenIn`, whether `accepted` must be the chosen decree (rules A3, A4
   * and F). From that ballot on, every proposal for the slot carries the chosen decree. An earlier ballot may have
   * proposed a different one.
   */
  isChosenOne(accepted: Accepted, chosenIn: Ballot): boolean
  /** Whether a vote counts for this node's accepted decree. Both the ballot and the slot must match (rule D). */
  isVoteFor(accepted: Accepted, ballot: Ballot, slot: number): boolean
  /**
   * Whether a node may accept a decree for slot N without having the changes of slot N - 1. Rule A3 forbids this: the
   * node must reply `missing`. True only in tests that break the rule.
   */
  mayAcceptWithoutPrevious(): boolean
  /**
   * Whether a node stores the proposed decree before it replies with a `missing` message. Rule A3 forbids any write in
   * that case. Returns true only in tests that deliberately break the rule.
   */
  writesBeforeMissing(): boolean
  /**
   * Whether an acceptor must refuse a `prepare` message (rule B). The ballot must be higher than the promised one,
   * unless the owner of the promised ballot is repeating its request.
   */
  refusesPrepare(promised: Ballot, ballot: Ballot, isOwner: boolean): boolean
  /**
   * Returns the slot up to which this node has merged all slots, with no gaps. Under rule C, a leader may execute
   * programs only once it has merged every slot that precedes its first proposal.
   */
  completeThrough(marks: Marks): number
  /**
   * Returns the slot up to which this node may drop tombstones. All members have merged every slot up to `collectable`,
   * but the result is also limited by this node's own progress.
   */
  floorOf(marks: Marks, collectable: number): number
  /**
   * Whether an incremental sync could miss deletions. `after` is the slot up to which the receiver has merged all
   * slots. `floor` is the slot up to which the source may have dropped tombstones.
   */
  isBelowFloor(after: number, floor: number): boolean
  /**
   * Whether a sync may end after receiving a full snapshot of the slots up to `upTo`. The senders may have dropped
   * tombstones up to slot `floor`. If that is beyond `upTo`, deletions may be missing and the sync must start over.
   */
  mayEnd(upTo: number, floor: number): boolean
  /**
   * Whether a set of nodes forms a majority of `config` (rules C and D). `has` tests whether a node is in the set.
   * Non-members do not count.
   */
  isQuorum(config: Config, has: (id: NodeId) => boolean): boolean
  /**
   * Whether a node is ready for a membership change in `slot`: it must have durably merged every slot up to `slot - 2`.
   * A majority of the new configuration must be ready.
   */
  hasEnough(complete: number, slot: number): boolean
  /** Whether one decree may both add and remove a member. Always false: replacing a member takes two decrees. */
  replacesAtOnce(): boolean
  /**
   * Whether a removed member may shut down. It must stay until the new configuration has chosen a slot, because an
   * election before then may need its promise.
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
