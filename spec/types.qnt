// -*- mode: Bluespec; -*-
// The data types of the protocol. They correspond to node/core/types.ts and node/core/messages.ts.
module types {
  type NodeId = int
  // The position of a decree, starting at 1. Zero means no slot.
  type Slot = int
  // The value that is chosen for a slot, modeled as a unique number.
  type Decree = int

  // Each decree writes or deletes one key, as determined by its number: decree 1 writes key 1, decree 2 deletes key 1,
  // decree 3 writes key 2, decree 4 deletes key 2, decree 5 writes key 1 again, and so on.
  type Key = int
  pure val KEYS = 2
  pure def keyOf(decree: Decree): Key = (decree - 1) / 2 % KEYS + 1
  pure def deletes(decree: Decree): bool = decree % 2 == 0

  // A ballot consists of a counter and the node that opened it, and is ordered by counter first. It is encoded as one
  // number, so that `<` compares ballots: ballot 23 has counter 2 and node 3. Node ids range from 1 to 9.
  type Ballot = int
  pure val NO_BALLOT: Ballot = 0
  pure def ballotOf(counter: int, node: NodeId): Ballot = counter * 10 + node
  pure def counterOf(ballot: Ballot): int = ballot / 10

  // The latest decree that an acceptor accepted; it remembers no older one.
  // `origin` is the ballot in which the decree was first proposed for this slot.
  type Accepted = { ballot: Ballot, slot: Slot, origin: Ballot, decree: Decree }
  pure val NOTHING: Accepted = { ballot: NO_BALLOT, slot: 0, origin: NO_BALLOT, decree: 0 }

  // A configuration: the members that count towards a majority, starting with slot `since`.
  type Config = { since: Slot, members: Set[NodeId] }

  // The membership data in a decree: the configurations of its own slot and of the next slot. The two differ if the
  // decree changes the membership.
  type Header = { config: Config, next: Config }

  // The effect of a decree on the store. Merging patches is a set union, so it is commutative and idempotent.
  type Patch = { slot: Slot, decree: Decree }

  // The three marks that record which slots a node has merged: every slot up to `complete`, and every slot in the
  // gapless run between `from` and `applied`. `applied` is the highest merged slot.
  type Marks = { complete: Slot, from: Slot, applied: Slot }

  // A snapshot transfer in progress. There is one chunk per key, and the chunks may come from different sources.
  type Sync = {
    // In a whole snapshot, an absent row has been deleted. In an ordinary snapshot, an absent row is unchanged.
    isWhole: bool,
    // The last key that has been received.
    through: Key,
    // The lowest `complete` and the highest `floor` among the received chunks.
    upTo: Slot,
    floor: Slot,
    // The patches whose effects the received chunks contain.
    merged: Set[Patch],
  }
  pure val NO_SYNC: Sync = { isWhole: false, through: 0, upTo: 0, floor: 0, merged: Set() }
  pure val WHOLE_SYNC: Sync = { ...NO_SYNC, isWhole: true }

  // The durable state of a node, which survives a crash.
  type Node = {
    promised: Ballot,
    accepted: Accepted,
    // All patches ever merged. Only the invariants need this set; a real node does not keep it.
    merged: Set[Patch],
    marks: Marks,
    // The contents of the store: the newest merged patch for each key. A row that records a delete is a tombstone.
    rows: Set[Patch],
    // Tombstones of slots up to this one may have been dropped.
    floor: Slot,
    sync: Sync,
  }
  pure val BLANK: Node = {
    promised: NO_BALLOT,
    accepted: NOTHING,
    merged: Set(),
    marks: { complete: 0, from: 1, applied: 0 },
    rows: Set(),
    floor: 0,
    sync: NO_SYNC,
  }

  // A node's state as a proposer, which is lost in a crash.
  type Phase =
    | Follower
    // The node has promised its own ballot and is collecting promises from the other nodes.
    | Preparing(Ballot)
    // The node has a majority, and is fetching the patches below the slot that it must re-propose.
    | Completing(Candidacy)
    // The node re-proposes the last accepted slot, and then proposes new slots one at a time.
    | Leading(Leadership)

  type Candidacy = {
    ballot: Ballot,
    // The majority whose promises won the ballot.
    promisers: Set[NodeId],
    // The promisers' accepted decree that must be re-proposed, or NOTHING if they had accepted none.
    last: Accepted,
    // The nodes that have reported their merged patches since they promised.
    heard: Set[NodeId],
  }

  type Leadership = {
    ballot: Ballot,
    // The slot that had to be re-proposed, or 0 if there was none.
    first: Slot,
    // The slot that was proposed last, and whether it is known to be chosen in this ballot.
    slot: Slot,
    isChosen: bool,
    // The decree proposed for `slot`, or 0 if there is none yet.
    decree: Decree,
  }

  // Messages have no recipient field, because the recipient either follows from the ballot or does not matter.
  type Promise = { from: NodeId, ballot: Ballot, accepted: Accepted }
  type Vote = { from: NodeId, ballot: Ballot, slot: Slot }
  type Missing = { from: NodeId, ballot: Ballot, slot: Slot }
  type Notice = { ballot: Ballot, slot: Slot }
  // A snapshot of all rows of a node. `promised` is the node's promise at that time, and `merged` contains the patches
  // that produced the rows.
  type Report = {
    from: NodeId,
    promised: Ballot,
    merged: Set[Patch],
    rows: Set[Patch],
    complete: Slot,
    floor: Slot,
  }

  // All messages ever sent, in one set per message type. A node may receive any message from a set at any time,
  // repeatedly, or never. This models reordering, duplication, delay and loss.
  type Network = {
    prepares: Set[Ballot],
    promises: Set[Promise],
    // An `accept` message has exactly the fields that an acceptor stores.
    accepts: Set[Accepted],
    votes: Set[Vote],
    missing: Set[Missing],
    chosen: Set[Patch],
    notices: Set[Notice],
    reports: Set[Report],
  }
  pure val SILENCE: Network = {
    prepares: Set(),
    promises: Set(),
    accepts: Set(),
    votes: Set(),
    missing: Set(),
    chosen: Set(),
    notices: Set(),
    reports: Set(),
  }

  // Describes what happened in a step. Start with these events when you read a counterexample.
  type Event =
    | Start
    | Prepare({ node: NodeId, ballot: Ballot })
    | MakePromise({ node: NodeId, ballot: Ballot })
    | Win({ node: NodeId, ballot: Ballot, promisers: Set[NodeId], last: Accepted })
    | TellMerged({ node: NodeId, complete: Slot, floor: Slot })
    | MergeReport({ node: NodeId, from: NodeId })
    | TakePiece({ node: NodeId, from: NodeId, sync: Sync })
    | Collect({ node: NodeId, floor: Slot })
    | Propose({ node: NodeId, ballot: Ballot, slot: Slot, decree: Decree })
    | ChangeMembers({ node: NodeId, ballot: Ballot, slot: Slot, decree: Decree, members: Set[NodeId] })
    | Accept({ node: NodeId, ballot: Ballot, slot: Slot, decree: Decree })
    | AnswerMissing({ node: NodeId, ballot: Ballot, slot: Slot })
    | SendMissing({ node: NodeId, slot: Slot })
    | MergeChosen({ node: NodeId, slot: Slot, decree: Decree })
    | CountVotes({ node: NodeId, ballot: Ballot, slot: Slot })
    | HearNotice({ node: NodeId, ballot: Ballot, slot: Slot })
    | HearVotes({ node: NodeId, ballot: Ballot, slot: Slot })
    | Crash({ node: NodeId })
    | CutOff(Set[NodeId])

  // Situations that must occur in at least some traces for the simulation to be meaningful.
  type Witness =
    | ProposedAgain
    | ChosenProposedAgain
    | OwnMergedByA3
    | OwnMergedByA4
    | MissingAnswered
    | MergedByNotice
    | MergedByVotes
    | Overtaken
    | Completed
    | CompletedByUnion
    | CaughtUp
    | TombstoneCollected
    | WholeTaken
    | DeletedDropped
    | CompletedByWhole
    | ChangeProposedAgain
    | WonByNewMembers

  // Global history that exists only in the model, and not on any real node.
  type History = {
    // The decrees that a majority accepted in a single ballot, each with the first ballot in which that happened.
    chosen: Set[{ slot: Slot, decree: Decree, ballot: Ballot }],
    // The headers of all decrees proposed so far, indexed by decree number. Index 0 holds the initial members. A node
    // only looks up decrees that it has received.
    decrees: List[Header],
    witnessed: Set[Witness],
  }
}
