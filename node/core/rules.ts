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
  rejectsAccept(promised: Ballot, accepted: Accepted | null, ballot: Ballot, slot: number): boolean
  /**
   * Whether this node has merged `slot` (rule A3). Checking `slot <= marks.applied` is not enough, because slots can be
   * merged out of order.
   */
  isMerged(marks: Marks, slot: number): boolean
  /**
   * Whether `accepted` is known to be the chosen decree (rules A3, A4 and F), given that the slot was decided in ballot
   * `chosenIn` or earlier. From `chosenIn` onwards, every ballot proposes the chosen decree, but earlier ballots may
   * have proposed a different decree.
   */
  isChosenOne(accepted: Accepted, chosenIn: Ballot): boolean
  /** Whether a vote counts for this node's accepted decree. Both the ballot and the slot must match (rule D). */
  isVoteFor(accepted: Accepted, ballot: Ballot, slot: number): boolean
  /**
   * Whether a node may accept a decree for slot N without having the changes of slot N - 1. Always false in production,
   * because rule A3 requires the node to reply `missing` instead.
   */
  mayAcceptWithoutPrevious(): boolean
  /**
   * Whether a node may update its stored state when it replies `missing` to a proposal. Rule A3 forbids such updates,
   * so this is always false in production.
   */
  writesBeforeMissing(): boolean
  /**
   * Whether an acceptor must refuse a `prepare` message (rule B). It refuses if `ballot` is below the promised ballot,
   * or if the two are equal and the sender does not own the ballot.
   */
  rejectsPrepare(promised: Ballot, ballot: Ballot, isOwner: boolean): boolean
  /**
   * Returns the slot up to which this node has merged every decree. Under rule C, a new leader must merge all earlier
   * slots before it executes programs.
   */
  completeThrough(marks: Marks): number
  /**
   * Returns the slot up to which this node may drop tombstones. `collectable` is the limit set by the leader. We also
   * stop before the first unmerged slot, because its decree could arrive late and resurrect a deleted key.
   */
  floorOf(marks: Marks, collectable: number): number
  /**
   * Whether a node is too far behind to sync incrementally. It needs all changes since slot `after`, including
   * deletions, but the source may have dropped its tombstones up to slot `floor`.
   */
  isBelowFloor(after: number, floor: number): boolean
  /**
   * Whether a node can finish syncing from a full snapshot of slot `upTo`.
   *
   * Keys can be deleted during the copy, and the node relies on tombstones to learn about those deletions later. But
   * its peers may have dropped tombstones up to slot `floor`. If `floor` is past `upTo`, the node could miss a deletion
   * and must start over.
   */
  mayEnd(upTo: number, floor: number): boolean
  /**
   * Whether a set of nodes forms a majority of `config`. `has` tests whether a node is in the set. Non-members do not
   * count. See rules C and D in docs/internals/protocol.md.
   */
  isQuorum(config: Config, has: (id: NodeId) => boolean): boolean
  /**
   * Whether a node has durably merged every decree up to `slot - 2`. Before the membership can change in `slot`, a
   * majority of the new configuration must pass this check. Otherwise, a series of membership changes could leave a
   * majority of the nodes without an old decree.
   */
  hasEnough(complete: number, slot: number): boolean
  /** Whether one decree may both add and remove a member. Always false: replacing a member takes two decrees. */
  replacesAtOnce(): boolean
  /**
   * Whether a removed member may shut down. The member may still be needed to elect a leader until a decree has been
   * chosen under the new configuration.
   */
  mayDismiss(config: Config, settledVersion: number): boolean
}

export const RULES: Rules = {
  rejectsAccept: (promised, accepted, ballot, slot) =>
    compareBallots(ballot, promised) < 0 || (accepted !== null && accepted.slot > slot),
  isMerged: covers,
  isChosenOne: (accepted, chosenIn) => compareBallots(accepted.ballot, chosenIn) >= 0,
  isVoteFor: (accepted, ballot, slot) => accepted.slot === slot && compareBallots(accepted.ballot, ballot) === 0,
  mayAcceptWithoutPrevious: () => false,
  writesBeforeMissing: () => false,
  rejectsPrepare: (promised, ballot, isOwner) => {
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
