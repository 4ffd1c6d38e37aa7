// -*- mode: Bluespec; -*-
// The random walk through lpaxos.qnt. It defines how actions are scheduled, the invariants that must hold after each
// step, and the witnesses that must occur in some traces.
module walk {
  import types.* from "./types"
  import rules.* from "./rules"

  // See lpaxos.qnt.
  const NODES: Set[NodeId]
  const MEMBERS: Set[NodeId]
  const SLOT_MAX: int
  const COUNTER_MAX: int
  const RULES: Rules
  // On average, one in this many steps may run `dawdle` instead of making progress (see `step`).
  const DAWDLE_EVERY: int
  // Whether nodes drop tombstones eagerly. If so, many snapshots must be whole snapshots, and few leaders can catch up
  // by merging the reports of all promisers.
  const COLLECTS_SOON: bool

  import lpaxos(
    NODES = NODES,
    MEMBERS = MEMBERS,
    SLOT_MAX = SLOT_MAX,
    COUNTER_MAX = COUNTER_MAX,
    RULES = RULES
  ) as protocol from "./lpaxos"

  action init: bool = protocol::init

  // ---- Scheduling

  // A step tries the branches of `any` in random order until one is enabled, so listing a branch three times triples
  // its weight. Without weights, most traces would get stuck in competing ballots. The weights do not exclude any
  // behavior that the protocol allows.

  val isIdle: bool = NODES.forall(id => protocol::phases.get(id) == Follower)

  // Disrupts progress by crashing a proposer, or by opening a ballot while another ballot may be in progress.
  action spoil: bool = {
    nondet id = NODES.oneOf()
    any {
      protocol::prepare(id),
      protocol::crash(id),
    }
  }

  // The last `accept` sent in the highest ballot. Delivering only this message models the loss of all earlier ones.
  val latest: Set[Accepted] = Set(protocol::network.accepts.fold(NOTHING, (last, it) =>
    if (it.ballot > last.ballot or (it.ballot == last.ballot and it.slot > last.slot)) it else last))
      .exclude(Set(NOTHING))

  val preparing: Set[NodeId] = NODES.filter(id => protocol::preparing(id) != Set())
  val completing: Set[NodeId] = NODES.filter(id => protocol::completing(id) != Set())
  val leading: Set[NodeId] = NODES.filter(id => protocol::leading(id) != Set())
  // The nodes with a snapshot in progress, which they continue to fetch. Messages that they receive in the meantime
  // must not restore a deleted key.
  val syncing: Set[NodeId] = NODES.filter(id => protocol::nodes.get(id).sync != NO_SYNC)
  val present: Set[NodeId] = NODES.exclude(protocol::away)

  // Actions that make progress: reachable nodes respond to the latest `accept`, and the leader counts votes and
  // proposes.
  action press: bool = any {
    { nondet id = NODES.oneOf() all { isIdle, protocol::prepare(id) } },
    protocol::cutOff,
    { nondet id = present.oneOf() protocol::makePromise(id, protocol::network.prepares) },
    { nondet id = present.oneOf() protocol::makePromise(id, protocol::network.prepares) },
    { nondet id = preparing.oneOf() protocol::win(id) },
    { nondet id = preparing.oneOf() protocol::win(id) },
    { nondet id = NODES.oneOf() protocol::tellMerged(id) },
    { nondet id = completing.oneOf() protocol::catchUpBeforeLeading(id) },
    { nondet id = completing.oneOf() protocol::catchUpBeforeLeading(id) },
    { nondet id = syncing.oneOf() protocol::catchUp(id, protocol::network.reports) },
    { nondet id = syncing.oneOf() protocol::hearVotes(id) },
    { nondet id = leading.oneOf() protocol::propose(id) },
    { nondet id = leading.oneOf() protocol::propose(id) },
    { nondet id = leading.oneOf() protocol::countVotes(id) },
    { nondet id = leading.oneOf() protocol::countVotes(id) },
    { nondet id = leading.oneOf() protocol::sendMissing(id) },
    { nondet id = present.oneOf() all { COLLECTS_SOON, protocol::dropTombstones(id) } },
    { nondet id = present.oneOf() protocol::mergeChosen(id) },
    { nondet id = present.oneOf() protocol::accept(id, latest) },
    { nondet id = present.oneOf() protocol::accept(id, latest) },
    { nondet id = present.oneOf() protocol::accept(id, latest) },
    { nondet id = present.oneOf() protocol::accept(id, latest) },
  }

  // Actions that must be rare. If they ran at every opportunity, no node would ever lag, or no leader would last.
  action dawdle: bool = any {
    spoil,
    { nondet id = present.oneOf() protocol::tellMerged(id) },
    { nondet id = present.oneOf() protocol::catchUp(id, protocol::network.reports) },
    { nondet id = present.oneOf() protocol::catchUp(id, protocol::network.reports) },
    { nondet id = NODES.oneOf() protocol::dropTombstones(id) },
    { nondet id = present.oneOf() protocol::hearNotice(id) },
    { nondet id = present.oneOf() protocol::hearVotes(id) },
    { nondet id = present.oneOf() protocol::accept(id, protocol::network.accepts) },
    { nondet id = present.oneOf() protocol::accept(id, protocol::network.accepts) },
    press,
  }

  // The walk changes the membership only in clusters in which some nodes are not members initially.
  val mayChange: bool = MEMBERS != NODES and leading.exists(id => protocol::mayPropose(id) != Set())
  action change: bool = {
    nondet id = leading.oneOf()
    protocol::changeMembers(id, NODES.powerset())
  }

  action step = {
    nondet luck = 1.to(DAWDLE_EVERY).oneOf()
    if (luck == 1) dawdle
    else if (luck == 2 and mayChange) any { change, press }
    else press
  }

  // ---- Invariants

  val chosen: Set[{ slot: Slot, decree: Decree, ballot: Ballot }] = protocol::history.chosen

  // Agreement: at most one decree is chosen for each slot.
  val oneDecreePerSlot: bool =
    chosen.forall(a => chosen.forall(b => a.slot == b.slot implies a.decree == b.decree))

  // Each ballot belongs to one leader, which proposes at most one decree for each slot.
  val oneProposalPerBallotAndSlot: bool =
    protocol::network.accepts.map(it => (it.ballot, it.slot)).size() == protocol::network.accepts.size()

  // Durability: every majority of the members collectively holds every chosen patch. The members are those of the next
  // slot's configuration.
  val chosenIsHeld: bool = {
    val members = protocol::latestOf(protocol::configs).members
    chosen.forall(it => {
      val others = members.filter(id => {
        val node = protocol::nodes.get(id)
        not(node.merged.contains({ slot: it.slot, decree: it.decree })
          or (node.accepted.slot == it.slot and node.accepted.decree == it.decree))
      })
      others.size() * 2 <= members.size()
    })
  }

  val onlyChosenIsMerged: bool = {
    val patches = chosen.map(it => { slot: it.slot, decree: it.decree })
    NODES.forall(id => protocol::nodes.get(id).merged.subseteq(patches))
  }

  // Every slot that a node's marks cover has really been merged.
  val marksAreTrue: bool = NODES.forall(id => {
    val node = protocol::nodes.get(id)
    val slots = node.merged.map(patch => patch.slot)
    1.to(node.marks.applied).forall(slot => covers(node.marks, slot) implies slots.contains(slot))
  })

  // No tombstone above `complete` may be dropped, because an older write to its key could still arrive.
  val floorIsComplete: bool = NODES.map(id => protocol::nodes.get(id)).forall(it => it.floor <= it.marks.complete)

  // A node's rows, combined with the chosen patches above its `complete` mark, equal the result of all chosen patches.
  // No deleted key reappears, and no live key is missing or stale. A leader relies on this when it executes programs,
  // since it is complete below its first slot.
  val storesAddUp: bool = {
    val patches = chosen.map(it => { slot: it.slot, decree: it.decree })
    val wanted = living(patches)
    NODES.forall(id => {
      val node = protocol::nodes.get(id)
      living(node.rows.union(patches.filter(it => it.slot > node.marks.complete))) == wanted
    })
  }

  pure def living(patches: Set[Patch]): Set[Patch] = newestOfKeys(patches).filter(it => not(deletes(it.decree)))

  // For every delete that a node has merged above its floor, the node holds either the tombstone or a newer row. As an
  // exception, the newer row may already have been dropped if a later slot, which the node has yet to merge, deletes
  // the key again.
  val tombstonesAreHeld: bool = NODES.forall(id => {
    val node = protocol::nodes.get(id)
    node.merged.filter(it => deletes(it.decree) and it.slot > node.floor).forall(it => or {
      node.rows.exists(row => keyOf(row.decree) == keyOf(it.decree) and row.slot >= it.slot),
      chosen.exists(later => and {
        keyOf(later.decree) == keyOf(it.decree),
        deletes(later.decree),
        later.slot > greater(it.slot, node.marks.complete),
      }),
    })
  })

  // A leader has merged every chosen slot below its first slot, and no older ballot has chosen a slot above that slot.
  val leaderIsComplete: bool = NODES.forall(id => {
    val merged = protocol::nodes.get(id).merged
    protocol::leading(id).forall(own => chosen.forall(it => and {
      it.slot < own.first implies merged.contains({ slot: it.slot, decree: it.decree }),
      it.ballot < own.ballot implies it.slot <= own.first,
    }))
  })

  // A node that has promised or voted in a ballot remembers it, and never accepts a proposal from a lower ballot.
  val promisesNeverFall: bool = and {
    protocol::network.promises.forall(it => it.ballot <= protocol::nodes.get(it.from).promised),
    protocol::network.votes.forall(it => it.ballot <= protocol::nodes.get(it.from).promised),
    NODES.forall(id => protocol::nodes.get(id).accepted.ballot <= protocol::nodes.get(id).promised),
  }

  val safe: bool = and {
    oneDecreePerSlot,
    oneProposalPerBallotAndSlot,
    chosenIsHeld,
    onlyChosenIsMerged,
    marksAreTrue,
    leaderIsComplete,
    promisesNeverFall,
    floorIsComplete,
    storesAddUp,
    tombstonesAreHeld,
  }

  // ---- Witnesses

  def happened(witness: Witness): bool = protocol::history.witnessed.contains(witness)

  val slotThreeIsChosen: bool = chosen.exists(it => it.slot == 3)
  val twoLead: bool = leading.size() > 1
  val decreeIsProposedAgain: bool = happened(ProposedAgain)
  val chosenIsProposedAgain: bool = happened(ChosenProposedAgain)
  val ownIsMergedByA3: bool = happened(OwnMergedByA3)
  val ownIsMergedByA4: bool = happened(OwnMergedByA4)
  val missingIsAnswered: bool = happened(MissingAnswered)
  val noticeIsHeard: bool = happened(MergedByNotice)
  val votesAreHeard: bool = happened(MergedByVotes)
  val leaderIsOvertaken: bool = happened(Overtaken)
  val leaderIsCompleted: bool = happened(Completed)
  val nodeCatchesUp: bool = happened(CaughtUp)
  val tombstoneIsCollected: bool = happened(TombstoneCollected)
  val wholeSnapshotIsTaken: bool = happened(WholeTaken)
  val deletedKeyIsDropped: bool = happened(DeletedDropped)
  val leaderBelowFloorIsCompleted: bool = happened(CompletedByWhole)
  val changeIsProposedAgain: bool = happened(ChangeProposedAgain)
  val newMembersElect: bool = happened(WonByNewMembers)
  val memberIsAdded: bool = chosen.exists(it => {
    val header = protocol::headerOf(it.decree)
    header.next.members.size() > header.config.members.size()
  })
  val memberIsRemoved: bool = chosen.exists(it => {
    val header = protocol::headerOf(it.decree)
    header.next.members.size() < header.config.members.size()
  })
}
