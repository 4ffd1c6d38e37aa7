// -*- mode: Bluespec; -*-
// The interactions between nodes: rules A to D and F of the protocol. See docs/internals/protocol.md for the rationale.
//
// In each step, one node receives messages, writes durably, and sends messages. Writing and sending are a single step,
// because a crash between the two is equivalent to a message that is never delivered.
module lpaxos {
  import types.* from "./types"
  import rules.* from "./rules"
  import snapshots.* from "./snapshots"

  const NODES: Set[NodeId]
  // The initial members. The other nodes are learners, which may join later.
  const MEMBERS: Set[NodeId]
  // The highest slot and the highest ballot counter that the search explores.
  const SLOT_MAX: int
  const COUNTER_MAX: int
  const RULES: Rules

  // The durable state of each node, which survives a crash.
  var nodes: NodeId -> Node
  // The volatile state of each node, which is lost in a crash.
  var phases: NodeId -> Phase
  var network: Network
  var history: History
  var did: Event
  // The nodes that are currently unreachable. Only the random walk (walk.qnt) uses this set; the rules do not.
  var away: Set[NodeId]

  pure def isMajority(config: Config, voters: Set[NodeId]): bool = isMajorityOf(RULES, config, voters)

  def headerOf(decree: Decree): Header = history.decrees[decree]
  // Every configuration that has taken effect so far.
  def configs: Set[Config] = history.chosen.map(it => headerOf(it.decree).next).union(Set(headerOf(0).next))
  pure def latestOf(some: Set[Config]): Config =
    some.fold({ since: 0, members: Set() }, (last, it) => if (it.since > last.since) it else last)

  action init = all {
    nodes' = NODES.mapBy(_ => BLANK),
    phases' = NODES.mapBy(_ => Follower),
    network' = SILENCE,
    history' = {
      chosen: Set(),
      decrees: [{ config: { since: 1, members: MEMBERS }, next: { since: 1, members: MEMBERS } }],
      witnessed: Set(),
    },
    did' = Start,
    away' = Set(),
  }

  // Performs a step of one node, given the complete state after the step.
  action become(id: NodeId, node: Node, phase: Phase, sent: Network, known: History, event: Event): bool = all {
    nodes' = nodes.set(id, node),
    phases' = phases.set(id, phase),
    network' = sent,
    history' = known,
    did' = event,
    away' = away,
  }

  // Shorthands for the common steps that only change the durable state, or only send messages.
  action store(id: NodeId, node: Node, known: History, event: Event): bool =
    become(id, node, phases.get(id), network, known, event)
  action send(id: NodeId, sent: Network, event: Event): bool =
    become(id, nodes.get(id), phases.get(id), sent, history, event)

  pure def having(known: History, witness: Witness, isSo: bool): History =
    if (isSo) { ...known, witnessed: known.witnessed.union(Set(witness)) } else known

  // The following accessors return a node's phase data as a singleton set. If the node is in a different phase, they
  // return the empty set, which disables the calling action.
  def preparing(id: NodeId): Set[Ballot] = match phases.get(id) {
    | Preparing(ballot) => Set(ballot)
    | _ => Set()
  }
  def completing(id: NodeId): Set[Candidacy] = match phases.get(id) {
    | Completing(candidacy) => Set(candidacy)
    | _ => Set()
  }
  def leading(id: NodeId): Set[Leadership] = match phases.get(id) {
    | Leading(leadership) => Set(leadership)
    | _ => Set()
  }

  // ---- Rule B: promises

  // A node opens a ballot higher than any it has promised. Its own promise is durable before it sends the request.
  action prepare(id: NodeId): bool = {
    val node = nodes.get(id)
    val ballot = ballotOf(counterOf(node.promised) + 1, id)
    all {
      counterOf(ballot) <= COUNTER_MAX,
      become(
        id,
        if (RULES.ownPromiseIsDurable) { ...node, promised: ballot } else node,
        Preparing(ballot),
        {
          ...network,
          prepares: network.prepares.union(Set(ballot)),
          promises: network.promises.union(Set({ from: id, ballot: ballot, accepted: node.accepted })),
        },
        history,
        Prepare({ node: id, ballot: ballot }),
      ),
    }
  }

  // `asked` contains the messages that may be delivered: all sent messages, or a subset in the walk and in scenarios.
  // The same applies to `messages` in `accept` and to `reports` in `catchUp`.
  action makePromise(id: NodeId, asked: Set[Ballot]): bool = {
    val node = nodes.get(id)
    nondet ballot = asked.filter(it => it > node.promised).oneOf()
    become(
      id,
      { ...node, promised: ballot },
      afterHearing(phases.get(id), ballot),
      { ...network, promises: network.promises.union(Set({ from: id, ballot: ballot, accepted: node.accepted })) },
      history,
      MakePromise({ node: id, ballot: ballot }),
    )
  }

  // ---- Rule C: leading

  // A candidate wins its ballot with promises from a majority, including its own. The majority is counted in the latest
  // configuration that any promiser knows. A promiser knows at least the configuration of its last accepted decree. It
  // may know any later configuration, because nodes also learn of membership changes in other ways.
  action win(id: NodeId): bool = {
    nondet ballot = preparing(id).oneOf()
    val rulers = configs
    nondet quorum = network.promises.filter(promise => promise.ballot == ballot).powerset().filter(some => {
      val voters = some.map(promise => promise.from)
      val known = latestOf(some.map(promise => headerOf(promise.accepted.decree).config))
      voters.contains(id) and rulers.exists(it => it.since >= known.since and isMajority(it, voters))
    }).oneOf()
    val last = newest(quorum)
    // A decree for the slot before `last` is the chosen one if it was accepted in a ballot >= `last.origin`.
    val node = quorum
      .map(promise => promise.accepted)
      .filter(own => own.slot > 0 and own.slot == last.slot - 1
        and isChosenOne(RULES.originIsChecked, own, last.origin))
      .fold(nodes.get(id), (before, own) => merge(RULES, before, patchOf(own)))
    val overtakes = NODES.exists(other => leading(other).exists(its => and {
      its.ballot < ballot,
      not(its.isChosen),
      votersFor(network.votes, its.ballot, its.slot) != Set(),
    }))
    val voters = quorum.map(promise => promise.from)
    goOn(
      id,
      node,
      { ballot: ballot, promisers: voters, last: last, heard: Set(id) },
      having(having(history, Overtaken, overtakes), WonByNewMembers, not(isMajority(headerOf(0).next, voters))),
      Win({ node: id, ballot: ballot, promisers: voters, last: last }),
    )
  }

  // If the candidate has merged every slot below the one that it must re-propose, it sends that proposal. Otherwise it
  // continues to catch up.
  action goOn(id: NodeId, node: Node, candidacy: Candidacy, known: History, event: Event): bool = {
    val ballot = candidacy.ballot
    val last = candidacy.last
    val isReady = completeThrough(RULES, node.marks) >= last.slot - 1 or not(RULES.leaderCompletesItself)
    if (not(isReady)) become(id, node, Completing(candidacy), network, known, event)
    else if (last == NOTHING)
      become(id, node, Leading({ ballot: ballot, first: 0, slot: 0, isChosen: true, decree: 0 }), network, known, event)
    else {
      // The re-proposed decree keeps its origin, and the slot keeps its configuration. The broken variant proposes a
      // new decree instead.
      val header = headerOf(last.decree)
      val proposal = if (RULES.acceptedIsProposedAgain) { ...last, ballot: ballot }
        else { ballot: ballot, slot: last.slot, origin: ballot, decree: known.decrees.length() }
      val wasChosen = known.chosen.exists(it => it.slot == last.slot)
      become(
        id,
        node,
        Leading({ ballot: ballot, first: last.slot, slot: last.slot, isChosen: false, decree: proposal.decree }),
        { ...network, accepts: network.accepts.union(Set(proposal)) },
        {
          ...[
            (ProposedAgain, true),
            (ChosenProposedAgain, wasChosen),
            (ChangeProposedAgain, header.next != header.config),
          ].foldl(known, (before, it) => having(before, it._1, it._2)),
          decrees: if (RULES.acceptedIsProposedAgain) known.decrees
            else known.decrees.append({ config: header.config, next: header.config }),
        },
        event,
      )
    }
  }

  // A node reports what it has merged, either to a candidate that is catching up or to any lagging node. The read may
  // have started at the time of an earlier report. In that case `complete` dates from that time, but the floor must be
  // current.
  action tellMerged(id: NodeId): bool = {
    val node = nodes.get(id)
    val now = reportOf(id, node)
    nondet begun = network.reports.filter(it => it.from == id).union(Set(now)).oneOf()
    val report = { ...now, complete: begun.complete, floor: if (RULES.floorIsReadLast) now.floor else begun.floor }
    val isAsked = NODES.exists(other => or {
      nodes.get(other).marks.complete < report.complete,
      completing(other).exists(its => its.promisers.exclude(its.heard).contains(id) and its.ballot <= node.promised),
    })
    all {
      isAsked,
      not(network.reports.contains(report)),
      send(
        id,
        { ...network, reports: network.reports.union(Set(report)) },
        TellMerged({ node: id, complete: report.complete, floor: report.floor }),
      ),
    }
  }

  // A candidate only uses reports that a promiser sent after its promise. An earlier report may lack patches on which
  // the decrees in the promises depend.
  action catchUpBeforeLeading(id: NodeId): bool = {
    nondet candidacy = completing(id).oneOf()
    nondet report = network.reports.filter(it => and {
      candidacy.promisers.exclude(candidacy.heard).contains(it.from),
      it.promised >= candidacy.ballot,
      hasTombstonesFor(it, nodes.get(id)) or not(RULES.unionChecksFloors),
    }).oneOf()
    val heard = candidacy.heard.union(Set(report.from))
    val merged = mergeReport(nodes.get(id), report)
    // Every slot below the re-proposed slot is merged on some promiser, so the union of their reports is complete.
    val isWhole = candidacy.promisers.subseteq(heard)
    val below = candidacy.last.slot - 1
    val node = if (isWhole) { ...merged, marks: withComplete(merged.marks, below) } else merged
    val isByUnion = isWhole and merged.marks.complete < below
    goOn(
      id,
      node,
      { ...candidacy, heard: heard },
      having(having(history, Completed, true), CompletedByUnion, isByUnion),
      MergeReport({ node: id, from: report.from }),
    )
  }

  // A lagging node fetches a snapshot, one key at a time. A candidate that is below a promiser's floor can only catch
  // up this way.
  action catchUp(id: NodeId, reports: Set[Report]): bool = {
    val node = nodes.get(id)
    nondet report = reports.filter(it => it.complete > node.marks.complete).oneOf()
    val after = takePiece(RULES, node, report)
    val isWhole = node.sync.isWhole and after.sync == NO_SYNC
    val held = after.rows.map(row => keyOf(row.decree))
    val known = [
      (CaughtUp, after.marks.complete > node.marks.complete),
      (WholeTaken, isWhole),
      (DeletedDropped, node.rows.exists(row => not(held.contains(keyOf(row.decree))))),
      (CompletedByWhole, isWhole and completing(id) != Set()),
    ].foldl(history, (before, it) => having(before, it._1, it._2))
    val event = TakePiece({ node: id, from: report.from, sync: after.sync })
    match phases.get(id) {
      | Completing(candidacy) => goOn(id, after, candidacy, known, event)
      | _ => store(id, after, known, event)
    }
  }

  action dropTombstones(id: NodeId): bool = {
    val node = nodes.get(id)
    val after = collect(RULES, node)
    val known = having(history, TombstoneCollected, after.rows != node.rows)
    all {
      after != node,
      store(id, after, known, Collect({ node: id, floor: after.floor })),
    }
  }

  // Proposes a decree for the next slot, once the previous slot is chosen in this ballot.
  action propose(id: NodeId): bool = {
    nondet own = mayPropose(id).oneOf()
    val ruling = headerOf(own.decree).next
    val decree = history.decrees.length()
    proposeNext(id, own, ruling, Propose({ node: id, ballot: own.ballot, slot: own.slot + 1, decree: decree }))
  }

  def mayPropose(id: NodeId): Set[Leadership] =
    leading(id).filter(leadership => leadership.isChosen and leadership.slot < SLOT_MAX)

  action proposeNext(id: NodeId, own: Leadership, config: Config, event: Event): bool = {
    val slot = own.slot + 1
    val decree = history.decrees.length()
    become(
      id,
      nodes.get(id),
      Leading({ ...own, slot: slot, isChosen: false, decree: decree }),
      {
        ...network,
        accepts: network.accepts.union(Set({ ballot: own.ballot, slot: slot, origin: own.ballot, decree: decree })),
      },
      { ...history, decrees: history.decrees.append({ config: headerOf(own.decree).next, next: config }) },
      event,
    )
  }

  // ---- Members

  // Proposes a decree that changes the membership, starting at the following slot. No promises from the new members are
  // needed, because old and new majorities overlap. `wanted` contains the member sets to choose from.
  action changeMembers(id: NodeId, wanted: Set[Set[NodeId]]): bool = {
    nondet own = mayPropose(id).oneOf()
    val slot = own.slot + 1
    val ruling = headerOf(own.decree).next
    nondet members = wanted.filter(some => and {
      some != Set(),
      isOneStep(ruling.members, some),
      isCompleteFor(some, slot) or not(RULES.newMajorityIsComplete),
    }).oneOf()
    val decree = history.decrees.length()
    proposeNext(
      id,
      own,
      { since: slot + 1, members: members },
      ChangeMembers({ node: id, ballot: own.ballot, slot: slot, decree: decree, members: members }),
    )
  }

  // Whether exactly one member joins or leaves. The broken variant replaces a member in a single step.
  pure def isOneStep(before: Set[NodeId], after: Set[NodeId]): bool = {
    val changed = before.exclude(after).size() + after.exclude(before).size()
    if (RULES.oneMemberChanges) changed == 1 else changed == 2
  }

  // Whether a majority of `members` has merged enough to allow a membership change in `slot`. Without this check,
  // consecutive changes could produce a majority that lacks an old slot. The previous slot is exempt, because every
  // node that accepts the change has merged it.
  def isCompleteFor(members: Set[NodeId], slot: Slot): bool =
    members.filter(id => nodes.get(id).marks.complete >= slot - 2).size() * 2 > members.size()

  // ---- Rule A: accepting

  action accept(id: NodeId, messages: Set[Accepted]): bool = {
    val node = nodes.get(id)
    // A node need not respond twice, because a sent message stays in the network forever.
    nondet message = messages.filter(it => and {
      not(network.votes.contains({ from: id, ballot: it.ballot, slot: it.slot })),
      judge(RULES, node, it).answer != Refused,
    }).oneOf()
    val ballot = message.ballot
    val slot = message.slot
    val verdict = judge(RULES, node, message)
    val lack = { from: id, ballot: ballot, slot: slot - 1 }
    val votes = network.votes.union(Set({ from: id, ballot: ballot, slot: slot }))
    val wasAnswered = network.missing.contains(lack) and network.chosen.exists(patch => patch.slot == lack.slot)
    val mergedOwn = verdict.mergedOwn
    if (verdict.answer == LacksPrevious) all {
      not(network.missing.contains(lack)),
      become(
        id,
        verdict.node,
        afterHearing(phases.get(id), ballot),
        { ...network, missing: network.missing.union(Set(lack)) },
        history,
        AnswerMissing({ node: id, ballot: ballot, slot: slot }),
      ),
    }
    else become(
      id,
      verdict.node,
      afterHearing(phases.get(id), ballot),
      { ...network, votes: votes },
      {
        ...[
          (OwnMergedByA3, mergedOwn > 0 and mergedOwn == slot - 1),
          (OwnMergedByA4, mergedOwn > 0 and mergedOwn < slot - 1),
          (MissingAnswered, wasAnswered),
        ].foldl(history, (known, it) => having(known, it._1, it._2)),
        chosen: chosenAfter(votes, message),
      },
      Accept({ node: id, ballot: ballot, slot: slot, decree: message.decree }),
    )
  }

  // The leader sends a patch that an acceptor is missing. The original `accept` is still in the network.
  action sendMissing(id: NodeId): bool = {
    nondet own = leading(id).oneOf()
    nondet patch = nodes.get(id).merged.filter(it => and {
      it.slot == own.slot - 1,
      network.missing.exists(lack => lack.ballot == own.ballot and lack.slot == it.slot),
      not(network.chosen.contains(it)),
    }).oneOf()
    send(id, { ...network, chosen: network.chosen.union(Set(patch)) }, SendMissing({ node: id, slot: patch.slot }))
  }

  action mergeChosen(id: NodeId): bool = {
    val node = nodes.get(id)
    nondet patch = network.chosen.filter(it => not(isMerged(RULES, node.marks, it.slot))).oneOf()
    store(id, merge(RULES, node, patch), history, MergeChosen({ node: id, slot: patch.slot, decree: patch.decree }))
  }

  // ---- Rules D and F: chosen

  def votersFor(votes: Set[Vote], ballot: Ballot, slot: Slot): Set[NodeId] =
    votes.filter(vote => vote.ballot == ballot and vote.slot == slot).map(vote => vote.from)

  // A decree is chosen as soon as the deciding vote is cast, even before any node knows the outcome.
  def chosenAfter(votes: Set[Vote], accepted: Accepted): Set[{ slot: Slot, decree: Decree, ballot: Ballot }] =
    if (not(isMajority(headerOf(accepted.decree).config, votersFor(votes, accepted.ballot, accepted.slot)))
      or history.chosen.exists(it => it.slot == accepted.slot and it.decree == accepted.decree)) history.chosen
    else history.chosen.union(Set({ slot: accepted.slot, decree: accepted.decree, ballot: accepted.ballot }))

  // The leader learns that its slot is chosen, and sends a notice.
  action countVotes(id: NodeId): bool = {
    nondet own = leading(id).filter(leadership => and {
      not(leadership.isChosen),
      isMajority(headerOf(leadership.decree).config, votersFor(network.votes, leadership.ballot, leadership.slot)),
    }).oneOf()
    become(
      id,
      nodes.get(id),
      Leading({ ...own, isChosen: true }),
      { ...network, notices: network.notices.union(Set({ ballot: own.ballot, slot: own.slot })) },
      history,
      CountVotes({ node: id, ballot: own.ballot, slot: own.slot }),
    )
  }

  // Votes may be broadcast. A node that receives a majority of votes for its accepted decree need not wait for the
  // leader's notice.
  action hearVotes(id: NodeId): bool = {
    val node = nodes.get(id)
    val own = node.accepted
    all {
      own != NOTHING,
      not(isMerged(RULES, node.marks, own.slot)),
      isMajority(
        headerOf(own.decree).config,
        network.votes.filter(vote => isVoteFor(RULES, own, vote)).map(vote => vote.from),
      ),
      store(
        id,
        merge(RULES, node, patchOf(own)),
        having(history, MergedByVotes, true),
        HearVotes({ node: id, ballot: own.ballot, slot: own.slot }),
      ),
    }
  }

  action hearNotice(id: NodeId): bool = {
    val node = nodes.get(id)
    nondet notice = network.notices.filter(it =>
      isConfirmedBy(RULES, node, it) and not(isMerged(RULES, node.marks, it.slot))).oneOf()
    store(
      id,
      merge(RULES, node, patchOf(node.accepted)),
      having(history, MergedByNotice, true),
      HearNotice({ node: id, ballot: notice.ballot, slot: notice.slot }),
    )
  }

  // ---- Faults

  // A proposer loses its volatile state. Followers have no volatile state in this model.
  action crash(id: NodeId): bool = all {
    phases.get(id) != Follower,
    become(id, nodes.get(id), Follower, network, history, Crash({ node: id })),
  }

  // Makes some nodes unreachable, while a majority of the members stays reachable. The network can already lose any
  // message, but random loss would rarely hit one node often enough to make it miss entire slots.
  action cutOff: bool = {
    val ruling = latestOf(configs)
    nondet some = NODES.powerset().filter(ids => isMajority(ruling, NODES.exclude(ids)) and ids != away).oneOf()
    all {
      away' = some,
      did' = CutOff(some),
      nodes' = nodes,
      phases' = phases,
      network' = network,
      history' = history,
    }
  }
}
