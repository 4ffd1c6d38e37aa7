// -*- mode: Bluespec; -*-
// The local logic of a node: rules A (accept) and B (promise), marks and merging. Nothing here depends on time or on
// other nodes. The implementation is in node/core/rules.ts, acceptor.ts, marks.ts and merging.ts.
module rules {
  import types.* from "./types"

  // One flag for each requirement on which safety depends. All flags are true in the real protocol. broken.qnt disables
  // one at a time, to show that the invariants catch the violation.
  type Rules = {
    // A1: an acceptor rejects a slot below the last slot that it accepted.
    slotIsChecked: bool,
    // A3: an acceptor only accepts a decree if it has the previous slot's patch.
    previousIsDemanded: bool,
    // A3: an acceptor that lacks the previous slot's patch writes nothing.
    missingWritesNothing: bool,
    // A3, A4: a node treats its accepted decree as chosen only if it was accepted in a ballot >= the proposal's origin.
    originIsChecked: bool,
    // F: a notice confirms a node's accepted decree only if it was accepted in a ballot >= the notice's ballot.
    noticeBallotIsChecked: bool,
    // D: an acceptor only counts votes from the ballot in which it accepted its own decree.
    voteBallotIsChecked: bool,
    // A3, C: slots below `applied` count as merged only if they are in the gapless run (see `Marks`).
    runIsGapless: bool,
    // B: a candidate makes its own promise durable before it sends `prepare`, so that no ballot is used twice.
    ownPromiseIsDurable: bool,
    // C: the leader re-proposes the highest-ballot decree of the highest slot that any promiser has accepted.
    acceptedIsProposedAgain: bool,
    // C: a leader starts only after it has merged every slot below its first slot.
    leaderCompletesItself: bool,
    // The next group of rules concerns deletes. A node only drops tombstones from slots up to its `complete` mark.
    onlyCompleteIsCollected: bool,
    // An ordinary snapshot is not used if its source may have dropped tombstones that the receiver needs.
    floorIsChecked: bool,
    // The source of a snapshot reads its floor after it has read the rows.
    floorIsReadLast: bool,
    // The receiver of a whole snapshot drops live rows that are absent from the snapshot.
    absentIsDropped: bool,
    // The receiver of a whole snapshot keeps its tombstones until the snapshot has finished.
    tombstonesStay: bool,
    // A whole snapshot restarts if the node separately merges a patch whose row an earlier chunk may have deleted.
    latePatchIsNoticed: bool,
    // A whole snapshot does not finish at a slot below the floor of any of its chunks.
    endIsAboveFloor: bool,
    // C: a leader that catches up from all promisers checks their floors.
    unionChecksFloors: bool,
    // The remaining rules concern membership. Each change adds or removes a single member.
    oneMemberChanges: bool,
    // A change in slot n waits until a majority of the new members has merged every slot up to n - 2.
    newMajorityIsComplete: bool,
    // Votes and promises count only if they come from members.
    onlyMembersCount: bool,
  }

  pure val ALL_RULES: Rules = {
    slotIsChecked: true,
    previousIsDemanded: true,
    missingWritesNothing: true,
    originIsChecked: true,
    noticeBallotIsChecked: true,
    voteBallotIsChecked: true,
    runIsGapless: true,
    ownPromiseIsDurable: true,
    acceptedIsProposedAgain: true,
    leaderCompletesItself: true,
    onlyCompleteIsCollected: true,
    floorIsChecked: true,
    floorIsReadLast: true,
    absentIsDropped: true,
    tombstonesStay: true,
    latePatchIsNoticed: true,
    endIsAboveFloor: true,
    unionChecksFloors: true,
    oneMemberChanges: true,
    newMajorityIsComplete: true,
    onlyMembersCount: true,
  }

  // Rules C and D: whether `voters` contains a majority of the members.
  pure def isMajorityOf(rules: Rules, config: Config, voters: Set[NodeId]): bool = {
    val counted = if (rules.onlyMembersCount) voters.intersect(config.members) else voters
    counted.size() * 2 > config.members.size()
  }

  pure def greater(a: int, b: int): int = if (a > b) a else b

  // Whether the marks prove that the patch of `slot` is merged.
  pure def covers(marks: Marks, slot: Slot): bool =
    slot <= marks.complete or (marks.from <= slot and slot <= marks.applied)

  // Returns the marks once every slot up to `complete` is known to be merged. If the gapless run adjoins that range,
  // `complete` advances to the end of the run.
  pure def withComplete(marks: Marks, complete: Slot): Marks = {
    val joined = if (marks.from <= complete + 1) greater(complete, marks.applied) else complete
    val applied = greater(marks.applied, joined)
    if (complete <= marks.complete) marks
    else { complete: joined, applied: applied, from: if (applied == joined) joined + 1 else marks.from }
  }

  // Returns the marks after the patch of `slot` has been merged. The gapless run grows at either end, or a new run
  // starts above it. The marks cannot record merged slots between `complete` and the run, so those slots will be merged
  // again.
  pure def withMerged(marks: Marks, slot: Slot): Marks =
    if (covers(marks, slot)) marks
    else if (slot == marks.complete + 1) withComplete(marks, slot)
    else if (slot == marks.applied + 1) { ...marks, applied: slot }
    else if (slot > marks.applied) { ...marks, from: slot, applied: slot }
    else if (slot == marks.from - 1) { ...marks, from: slot }
    else marks

  pure def isMerged(rules: Rules, marks: Marks, slot: Slot): bool =
    if (rules.runIsGapless) covers(marks, slot) else slot <= marks.applied

  // The slot up to which a node may assume that it has merged everything.
  pure def completeThrough(rules: Rules, marks: Marks): Slot =
    if (rules.runIsGapless) marks.complete else marks.applied

  // Merges the patch of a chosen decree, unless it is already merged.
  pure def merge(rules: Rules, node: Node, patch: Patch): Node =
    if (isMerged(rules, node.marks, patch.slot)) node
    else {
      ...node,
      merged: node.merged.union(Set(patch)),
      marks: withMerged(node.marks, patch.slot),
      rows: newestOfKeys(node.rows.union(Set(patch))),
      sync: if (rules.latePatchIsNoticed and patch.slot <= node.sync.floor) WHOLE_SYNC else node.sync,
    }

  // The combined effect of the patches, which is the newest patch for each key.
  pure def newestOfKeys(patches: Set[Patch]): Set[Patch] = patches.filter(it =>
    not(patches.exists(other => keyOf(other.decree) == keyOf(it.decree) and other.slot > it.slot)))

  // A node abandons its ballot when it sees a higher one.
  pure def afterHearing(phase: Phase, ballot: Ballot): Phase =
    match phase {
      | Follower => Follower
      | Preparing(own) => if (own < ballot) Follower else phase
      | Completing(own) => if (own.ballot < ballot) Follower else phase
      | Leading(own) => if (own.ballot < ballot) Follower else phase
    }

  pure def patchOf(accepted: Accepted): Patch = { slot: accepted.slot, decree: accepted.decree }

  // Given that a slot was chosen in ballot `chosenIn`, returns whether the node's accepted decree for that slot is the
  // chosen one. This holds if it was accepted in that ballot or later, because all such proposals carry the chosen
  // decree.
  pure def isChosenOne(isChecked: bool, accepted: Accepted, chosenIn: Ballot): bool =
    not(isChecked) or accepted.ballot >= chosenIn

  type Answer =
    // A1: the node rejects the proposal and writes nothing.
    | Refused
    // A3: the node lacks the previous slot's patch.
    | LacksPrevious
    // A2: the node stores the merges, the promise and the decree in one durable write, and then sends its vote. A
    // duplicate message gets the same response, without a write.
    | Accepts

  // `node` is the resulting durable state. `mergedOwn` is the slot of the node's previously accepted decree if that
  // decree was merged, and 0 otherwise.
  type Verdict = { answer: Answer, node: Node, mergedOwn: Slot }

  // Rule A. The acceptor decides based on the state that it had before the message arrived.
  pure def judge(rules: Rules, node: Node, accept: Accepted): Verdict = {
    val own = node.accepted
    // A3 and A4: the message implies that the previous slot was chosen in a ballot <= the message's origin.
    val ownIsChosen = own != NOTHING and own.slot < accept.slot
      and isChosenOne(rules.originIsChecked, own, accept.origin)
    val holdsPrevious = accept.slot == 1 or isMerged(rules, node.marks, accept.slot - 1)
      or (ownIsChosen and own.slot == accept.slot - 1)
    val merged = if (ownIsChosen) merge(rules, node, patchOf(own)) else node
    val written = { ...merged, promised: accept.ballot, accepted: accept }
    val isRefused = accept.ballot < node.promised or (rules.slotIsChecked and accept.slot < own.slot)
    val isRepetition = accept.ballot == own.ballot and accept.slot == own.slot
    if (isRefused) { answer: Refused, node: node, mergedOwn: 0 }
    else if (isRepetition) { answer: Accepts, node: node, mergedOwn: 0 }
    else if (not(holdsPrevious) and rules.previousIsDemanded)
      { answer: LacksPrevious, node: if (rules.missingWritesNothing) node else written, mergedOwn: 0 }
    else { answer: Accepts, node: written, mergedOwn: if (merged == node) 0 else own.slot }
  }

  // Rule F: whether a notice proves that the node's accepted decree is chosen.
  pure def isConfirmedBy(rules: Rules, node: Node, notice: Notice): bool =
    node.accepted.slot == notice.slot and isChosenOne(rules.noticeBallotIsChecked, node.accepted, notice.ballot)

  // Rule D: whether a vote counts towards the node's accepted decree.
  pure def isVoteFor(rules: Rules, own: Accepted, vote: Vote): bool =
    vote.slot == own.slot and (not(rules.voteBallotIsChecked) or vote.ballot == own.ballot)

  // Returns the highest-ballot decree of the highest slot. No other decree can have been chosen for that slot.
  pure def newest(promises: Set[Promise]): Accepted =
    promises.fold(NOTHING, (best, promise) => {
      val accepted = promise.accepted
      if (accepted.slot > best.slot or (accepted.slot == best.slot and accepted.ballot > best.ballot)) accepted
      else best
    })
}
