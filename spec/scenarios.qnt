// -*- mode: Bluespec; -*-
// Scripted scenarios with a few nodes. They cover states that random traces rarely or never reach, and they illustrate
// the protocol step by step.
module scenarios {
  import types.* from "./types"
  import rules.* from "./rules"
  import snapshots.* from "./snapshots"
  import lpaxos(
    NODES = Set(1, 2, 3, 4, 5),
    MEMBERS = Set(1, 2, 3),
    SLOT_MAX = 6,
    COUNTER_MAX = 9,
    RULES = ALL_RULES
  ).* from "./lpaxos"

  // `leader` wins a ballot with only its own promise and that of `other`.
  action winWith(leader: NodeId, other: NodeId): bool =
    prepare(leader)
      .then(makePromise(other, network.prepares.filter(it => it == nodes.get(leader).promised)))
      .then(win(leader))

  // Both nodes accept the leader's proposal for `slot`, and the leader counts the votes.
  action decide(leader: NodeId, other: NodeId, slot: Slot): bool =
    acceptSlot(leader, slot).then(acceptSlot(other, slot)).then(countVotes(leader))

  // Accepts the proposal with the highest ballot for `slot`. These scenarios never need a lower ballot.
  action acceptSlot(id: NodeId, slot: Slot): bool =
    accept(id, network.accepts.filter(it => it.slot == slot
      and network.accepts.forall(other => other.slot == slot implies other.ballot <= it.ballot)))

  action holds(what: bool): bool = all {
    what,
    nodes' = nodes,
    phases' = phases,
    network' = network,
    history' = history,
    did' = did,
    away' = away,
  }

  // Fetches the next key of a snapshot from `source`.
  action takeFrom(id: NodeId, source: NodeId): bool = catchUp(id, network.reports.filter(it => it.from == source))

  def mergedAt(id: NodeId): Set[Slot] = nodes.get(id).merged.map(patch => patch.slot)

  // The leader crashes before any node learns that its decree is chosen. The next leader re-proposes the decree.
  run chosenDecreeOutlivesItsLeaderTest =
    init
      .then(winWith(1, 2)).then(propose(1)).then(acceptSlot(1, 1)).then(acceptSlot(2, 1)).then(crash(1))
      .then(winWith(3, 2))
      .then(holds(network.accepts.contains({ ballot: 13, slot: 1, origin: 11, decree: 1 })))
      .then(decide(3, 2, 1)).then(propose(3)).then(decide(3, 2, 2))
      .then(holds(history.chosen.map(it => (it.slot, it.decree)) == Set((1, 1), (2, 2))))

  // Node 3 missed slot 1, so it writes nothing until it has received that slot's patch.
  run nodeThatMissedASlotAsksForItTest =
    init
      .then(winWith(1, 2)).then(propose(1)).then(decide(1, 2, 1))
      .then(propose(1)).then(acceptSlot(1, 2)).then(acceptSlot(3, 2))
      .then(holds(nodes.get(3) == BLANK and network.missing == Set({ from: 3, ballot: 11, slot: 1 })))
      .then(sendMissing(1)).then(mergeChosen(3)).then(acceptSlot(3, 2))
      .then(holds(mergedAt(3) == Set(1) and nodes.get(3).accepted.slot == 2))

  // Only node 1 accepted its decree, and a different decree was chosen. Rule A3 must not merge the losing decree.
  run loserIsNotMergedTest =
    init
      .then(winWith(1, 2)).then(propose(1)).then(acceptSlot(1, 1)).then(crash(1))
      .then(winWith(2, 3)).then(propose(2)).then(decide(2, 3, 1)).then(propose(2)).then(acceptSlot(1, 2))
      .then(holds(did == AnswerMissing({ node: 1, ballot: 22, slot: 2 }) and mergedAt(1) == Set()))

  // Nodes 1 and 2 have accepted slot 1. Node 2 receives both votes, and merges the slot before the leader learns that
  // it is chosen.
  run followerCountsVotesTest =
    init
      .then(winWith(1, 2)).then(propose(1)).then(acceptSlot(1, 1)).then(acceptSlot(2, 1)).then(hearVotes(2))
      .then(holds(mergedAt(2) == Set(1) and leading(1).forall(own => not(own.isChosen))))

  // A late message for an earlier slot of the same ballot is rejected. Otherwise the node would forget slot 2.
  run olderSlotIsRefusedTest =
    init
      .then(winWith(1, 2)).then(propose(1)).then(decide(1, 2, 1)).then(propose(1))
      .then(acceptSlot(1, 2)).then(acceptSlot(2, 2))
      .then(holds(judge(ALL_RULES, nodes.get(2), { ballot: 11, slot: 1, origin: 11, decree: 1 }).answer == Refused))

  // Node 3 decides slots 1 and 2 with node 2, and slots 3 and 4 with node 1, which never sees slot 1. After node 3
  // crashes, neither remaining node has all patches, but together they do.
  run leaderCompletesItselfFromPromisersTest =
    init
      .then(winWith(3, 1))
      .then(propose(3)).then(decide(3, 2, 1))
      .then(propose(3)).then(decide(3, 2, 2))
      .then(propose(3)).then(acceptSlot(3, 3)).then(acceptSlot(1, 3))
      .then(sendMissing(3)).then(mergeChosen(1)).then(acceptSlot(1, 3)).then(countVotes(3))
      .then(propose(3)).then(decide(3, 1, 4)).then(crash(3))
      .then(holds(mergedAt(1) == Set(2, 3) and mergedAt(2) == Set(1)))
      .then(winWith(2, 1))
      .then(holds(leading(2) == Set()))
      .then(tellMerged(1)).then(catchUpBeforeLeading(2))
      .then(holds(leading(2) != Set() and nodes.get(2).marks.complete == 3 and mergedAt(2) == Set(1, 2, 3)))
      .then(holds(history.witnessed.contains(CompletedByUnion)))
      .then(decide(2, 1, 4))

  // Decree 1 writes key 1, decree 2 deletes it, and decree 3 writes key 2. Node 1 is the leader. It gets these decrees
  // chosen with the votes of node 2, and drops the tombstone. Node 3 has accepted only slot 1.
  val written = { slot: 1, decree: 1 }
  val deleted = { slot: 2, decree: 2 }
  val other = { slot: 3, decree: 3 }
  action deleteWithoutNode3: bool =
    init
      .then(winWith(1, 2)).then(propose(1)).then(acceptSlot(3, 1)).then(decide(1, 2, 1))
      .then(propose(1)).then(decide(1, 2, 2)).then(propose(1)).then(decide(1, 2, 3))
      .then(dropTombstones(1)).then(tellMerged(1))
      .then(holds(nodes.get(1).rows == Set() and nodes.get(1).floor == 2))

  // Node 3 has merged slot 1. An ordinary snapshot would not show that the key has since been deleted.
  run deletedKeyIsAbsentFromWholeSnapshotTest =
    deleteWithoutNode3
      .then(hearVotes(3)).then(holds(nodes.get(3).rows == Set(written)))
      .then(takeFrom(3, 1)).then(holds(nodes.get(3).sync == WHOLE_SYNC))
      .then(takeFrom(3, 1)).then(takeFrom(3, 1))
      .then(holds(nodes.get(3).rows == Set() and nodes.get(3).marks.complete == 2 and nodes.get(3).floor == 2))

  // The snapshot has already shown that key 1 is absent. Then node 3 accepts slot 4, and rule A4 makes it merge slot 1,
  // which restores the key. The snapshot must therefore restart.
  run latePatchIsDroppedAgainTest =
    deleteWithoutNode3
      .then(takeFrom(3, 1)).then(takeFrom(3, 1)).then(holds(nodes.get(3).sync.through == 1))
      .then(propose(1)).then(acceptSlot(1, 4)).then(acceptSlot(3, 4))
      .then(sendMissing(1)).then(mergeChosen(3)).then(acceptSlot(3, 4))
      .then(holds(nodes.get(3).rows == Set(written, other) and nodes.get(3).sync == WHOLE_SYNC))
      .then(takeFrom(3, 1)).then(takeFrom(3, 1))
      .then(holds(nodes.get(3).rows == Set(other) and nodes.get(3).marks.complete == 3))

  // Node 3 has merged the delete. It receives the patch of slot 1 after the snapshot chunk for key 1. Its own tombstone
  // keeps the key deleted.
  run tombstoneOutlivesWholeSnapshotTest =
    init
      .then(winWith(1, 2)).then(propose(1)).then(acceptSlot(3, 1)).then(decide(1, 2, 1))
      .then(propose(1)).then(decide(1, 2, 2)).then(propose(1)).then(acceptSlot(1, 3)).then(acceptSlot(3, 3))
      .then(sendMissing(1)).then(mergeChosen(3)).then(holds(nodes.get(3).rows == Set(deleted)))
      .then(dropTombstones(1)).then(tellMerged(1)).then(takeFrom(3, 1)).then(takeFrom(3, 1))
      .then(hearVotes(3))
      .then(holds(nodes.get(3).rows == Set(deleted) and nodes.get(3).marks.complete == 2))

  // Node 2 sent a report when it had only merged slot 1. A node that fetches key 1 from that report and key 2 from node
  // 1 is only complete up to slot 1, which is below node 1's floor of 2.
  run wholeSnapshotBelowFloorBeginsAnewTest =
    init
      .then(winWith(1, 2)).then(propose(1)).then(decide(1, 2, 1)).then(propose(1)).then(decide(1, 2, 2))
      .then(tellMerged(2)).then(propose(1)).then(decide(1, 2, 3)).then(dropTombstones(1)).then(tellMerged(1))
      .then(takeFrom(3, 1)).then(takeFrom(3, 2)).then(holds(nodes.get(3).rows == Set(written)))
      .then(takeFrom(3, 1)).then(holds(nodes.get(3).sync == WHOLE_SYNC and nodes.get(3).marks.complete == 0))
      .then(takeFrom(3, 1)).then(takeFrom(3, 1))
      .then(holds(nodes.get(3).rows == Set() and nodes.get(3).marks.complete == 2))

  // Node 1 crashes, and node 3 is elected with the promise of node 2, which has also dropped the tombstone.
  run leaderBelowFloorTakesWholeSnapshotTest =
    deleteWithoutNode3
      .then(hearVotes(3)).then(dropTombstones(2)).then(crash(1)).then(winWith(3, 2)).then(tellMerged(2))
      .then(takeFrom(3, 2)).then(takeFrom(3, 2)).then(holds(leading(3) == Set()))
      .then(takeFrom(3, 2)).then(holds(leading(3) != Set() and nodes.get(3).rows == Set()))

  // The source still has the tombstone from slot 2. The key was later written in slot 5 and deleted in slot 6, but the
  // source skipped those slots by fetching a whole snapshot.
  run olderTombstoneIsNoReasonToKeepARowTest = {
    val source = { ...BLANK, rows: Set(deleted), floor: 6, marks: { complete: 6, from: 7, applied: 6 } }
    val asker = { ...BLANK, rows: Set({ slot: 5, decree: 5 }), sync: WHOLE_SYNC }
    assert(takePiece(ALL_RULES, asker, reportOf(1, source)).rows == Set(deleted))
  }

  // Node 4 starts as a learner, so its vote for slot 1 does not count. It is a member from slot 3, where a majority is
  // three of four nodes.
  run learnerJoinsTest =
    init
      .then(winWith(1, 2)).then(propose(1)).then(acceptSlot(1, 1)).then(acceptSlot(4, 1))
      .then(holds(history.chosen == Set()))
      .then(acceptSlot(2, 1)).then(countVotes(1))
      .then(changeMembers(1, Set(Set(1, 2, 3, 4)))).then(decide(1, 2, 2))
      .then(propose(1)).then(acceptSlot(1, 3)).then(acceptSlot(2, 3))
      .then(holds(history.chosen.map(it => it.slot) == Set(1, 2)))
      .then(acceptSlot(4, 3)).then(sendMissing(1)).then(mergeChosen(4)).then(acceptSlot(4, 3))
      .then(holds(history.chosen.map(it => it.slot) == Set(1, 2, 3)))

  // The leader crashes before any node learns that its membership change is chosen. The next leader re-proposes the
  // change, and the old members vote on it.
  run changeOutlivesItsLeaderTest =
    init
      .then(winWith(1, 2)).then(changeMembers(1, Set(Set(1, 2, 3, 4)))).then(acceptSlot(1, 1)).then(acceptSlot(2, 1))
      .then(crash(1)).then(winWith(3, 2)).then(decide(3, 2, 1)).then(propose(3))
      .then(holds(headerOf(2).config == { since: 2, members: Set(1, 2, 3, 4) }))

  // Node 3 only knows the three initial members. It gets a promise from node 2, which has accepted a slot whose
  // configuration has four members. Two promises are therefore not enough.
  action changeWithoutNode3: bool =
    init
      .then(winWith(1, 2)).then(changeMembers(1, Set(Set(1, 2, 3, 4)))).then(decide(1, 2, 1))
      .then(propose(1)).then(acceptSlot(1, 2)).then(acceptSlot(2, 2)).then(crash(1))
      .then(prepare(3)).then(makePromise(2, network.prepares.filter(it => it == 13)))
  run oldMajorityDoesNotElectTest = changeWithoutNode3.then(win(3).fail())
  run newMajorityElectsTest =
    changeWithoutNode3.then(makePromise(4, network.prepares.filter(it => it == 13))).then(win(3))
      .then(holds(leading(3) != Set() or completing(3) != Set()))

  // `from` and `applied` delimit the gapless run, and `complete` is the end of the fully merged prefix.
  run marksTest = all {
    assert(withMerged({ complete: 1, from: 2, applied: 1 }, 2) == { complete: 2, from: 3, applied: 2 }),
    assert(withMerged({ complete: 0, from: 1, applied: 0 }, 3) == { complete: 0, from: 3, applied: 3 }),
    assert(withMerged({ complete: 0, from: 3, applied: 3 }, 2) == { complete: 0, from: 2, applied: 3 }),
    assert(withMerged({ complete: 0, from: 2, applied: 3 }, 1) == { complete: 3, from: 4, applied: 3 }),
    assert(withMerged({ complete: 0, from: 2, applied: 2 }, 5) == { complete: 0, from: 5, applied: 5 }),
    assert(withMerged({ complete: 0, from: 5, applied: 5 }, 3) == { complete: 0, from: 5, applied: 5 }),
  }
}

// Shows why a membership change must wait until a majority of the new members has caught up. This cluster does not
// wait. It shrinks from five members to four and then three, and loses an acknowledged write.
module removals {
  import types.* from "./types"
  import rules.* from "./rules"
  import lpaxos(
    NODES = Set(1, 2, 3, 4, 5),
    MEMBERS = Set(1, 2, 3, 4, 5),
    SLOT_MAX = 6,
    COUNTER_MAX = 9,
    RULES = { ...ALL_RULES, newMajorityIsComplete: false }
  ).* from "./lpaxos"

  action acceptSlot(id: NodeId, slot: Slot): bool = accept(id, network.accepts.filter(it => it.slot == slot))
  action decide(slot: Slot): bool =
    acceptSlot(1, slot).then(acceptSlot(2, slot)).then(acceptSlot(3, slot)).then(countVotes(3))

  // Nodes 1, 2 and 3 decide slot 1, which contains the write, and slot 2, which removes node 1. Slot 3 removes node 2.
  // Nodes 4 and 5 accept slot 3 after merging only the patch of slot 2. Node 3 is now the only one of the three
  // remaining members that has the write, and it crashes.
  run writeIsLostTest =
    init
      .then(prepare(3)).then(makePromise(1, network.prepares)).then(makePromise(2, network.prepares)).then(win(3))
      .then(propose(3)).then(decide(1))
      .then(changeMembers(3, Set(Set(2, 3, 4, 5)))).then(decide(2))
      // The disabled rule would make the leader wait here.
      .expect(not(isCompleteFor(Set(3, 4, 5), 3)))
      .then(changeMembers(3, Set(Set(3, 4, 5))))
      .then(acceptSlot(3, 3)).then(acceptSlot(4, 3)).then(acceptSlot(5, 3)).then(sendMissing(3))
      .then(mergeChosen(4)).then(acceptSlot(4, 3)).then(mergeChosen(5)).then(acceptSlot(5, 3))
      .then(countVotes(3)).then(crash(3))
      .then(prepare(4)).then(makePromise(5, network.prepares.filter(it => it == 24))).then(win(4))
      .then(tellMerged(5)).then(catchUpBeforeLeading(4))
      .expect(leading(4) != Set() and nodes.get(4).merged.map(it => it.slot) == Set(2))
}
