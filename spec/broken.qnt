// -*- mode: Bluespec; -*-
// Clusters that each break one rule. The invariants must catch all of them, which shows that the invariants are strong
// enough to detect a faulty protocol.

// Rule A1 omits the slot check. A late `accept` makes a node forget its decree for the next slot, which may be chosen.
module withoutSlotCheck {
  import rules.* from "./rules"
  import bounds.* from "./cluster"
  import walk(
    NODES = Set(1, 2, 3),
    MEMBERS = Set(1, 2, 3),
    SLOT_MAX = SLOTS,
    COUNTER_MAX = COUNTERS,
    DAWDLE_EVERY = DAWDLING,
    COLLECTS_SOON = false,
    RULES = { ...ALL_RULES, slotIsChecked: false }
  ).* from "./walk"
}

// Rule A3 is skipped. A node accepts a slot without the previous slot's patch, so that patch can be lost entirely.
module withoutPrevious {
  import rules.* from "./rules"
  import bounds.* from "./cluster"
  import walk(
    NODES = Set(1, 2, 3),
    MEMBERS = Set(1, 2, 3),
    SLOT_MAX = SLOTS,
    COUNTER_MAX = COUNTERS,
    DAWDLE_EVERY = DAWDLING,
    COLLECTS_SOON = false,
    RULES = { ...ALL_RULES, previousIsDemanded: false }
  ).* from "./walk"
}

// Rule A3 writes before it responds with `missing`. When the message is resent, it looks as if it was already accepted.
module writesBeforeMissing {
  import rules.* from "./rules"
  import bounds.* from "./cluster"
  import walk(
    NODES = Set(1, 2, 3),
    MEMBERS = Set(1, 2, 3),
    SLOT_MAX = SLOTS,
    COUNTER_MAX = COUNTERS,
    DAWDLE_EVERY = DAWDLING,
    COLLECTS_SOON = false,
    RULES = { ...ALL_RULES, missingWritesNothing: false }
  ).* from "./walk"
}

// Rules A3 and A4 omit the ballot check. A node merges the decree it accepted, although a different decree was chosen.
module withoutOriginCheck {
  import rules.* from "./rules"
  import bounds.* from "./cluster"
  import walk(
    NODES = Set(1, 2, 3),
    MEMBERS = Set(1, 2, 3),
    SLOT_MAX = SLOTS,
    COUNTER_MAX = COUNTERS,
    DAWDLE_EVERY = DAWDLING,
    COLLECTS_SOON = false,
    RULES = { ...ALL_RULES, originIsChecked: false }
  ).* from "./walk"
}

// Rule F omits the ballot check. The notice for one decree makes a node merge a different decree from an older ballot.
module withoutNoticeCheck {
  import rules.* from "./rules"
  import bounds.* from "./cluster"
  import walk(
    NODES = Set(1, 2, 3),
    MEMBERS = Set(1, 2, 3),
    SLOT_MAX = SLOTS,
    COUNTER_MAX = COUNTERS,
    DAWDLE_EVERY = DAWDLING,
    COLLECTS_SOON = false,
    RULES = { ...ALL_RULES, noticeBallotIsChecked: false }
  ).* from "./walk"
}

// Rule D omits the ballot check. A node merges the decree it accepted after counting votes for a different decree in a
// different ballot.
module countsAnyBallot {
  import rules.* from "./rules"
  import bounds.* from "./cluster"
  import walk(
    NODES = Set(1, 2, 3),
    MEMBERS = Set(1, 2, 3),
    SLOT_MAX = SLOTS,
    COUNTER_MAX = COUNTERS,
    DAWDLE_EVERY = DAWDLING,
    COLLECTS_SOON = false,
    RULES = { ...ALL_RULES, voteBallotIsChecked: false }
  ).* from "./walk"
}

// Nodes use `applied` in place of `complete`, so a node that has skipped a slot considers itself complete.
module trustsApplied {
  import rules.* from "./rules"
  import bounds.* from "./cluster"
  import walk(
    NODES = Set(1, 2, 3),
    MEMBERS = Set(1, 2, 3),
    SLOT_MAX = SLOTS,
    COUNTER_MAX = COUNTERS,
    DAWDLE_EVERY = DAWDLING,
    COLLECTS_SOON = false,
    RULES = { ...ALL_RULES, runIsGapless: false }
  ).* from "./walk"
}

// A candidate requests promises before its own promise is durable, and reuses the same ballot after a crash.
module usesBallotTwice {
  import rules.* from "./rules"
  import bounds.* from "./cluster"
  import walk(
    NODES = Set(1, 2, 3),
    MEMBERS = Set(1, 2, 3),
    SLOT_MAX = SLOTS,
    COUNTER_MAX = COUNTERS,
    DAWDLE_EVERY = DAWDLING,
    COLLECTS_SOON = false,
    RULES = { ...ALL_RULES, ownPromiseIsDurable: false }
  ).* from "./walk"
}

// The leader fills a slot with a new decree instead of re-proposing the decree that was already accepted there.
module forgetsAccepted {
  import rules.* from "./rules"
  import bounds.* from "./cluster"
  import walk(
    NODES = Set(1, 2, 3),
    MEMBERS = Set(1, 2, 3),
    SLOT_MAX = SLOTS,
    COUNTER_MAX = COUNTERS,
    DAWDLE_EVERY = DAWDLING,
    COLLECTS_SOON = false,
    RULES = { ...ALL_RULES, acceptedIsProposedAgain: false }
  ).* from "./walk"
}

// The leader starts proposing without fetching the patches that it missed.
module leadsIncomplete {
  import rules.* from "./rules"
  import bounds.* from "./cluster"
  import walk(
    NODES = Set(1, 2, 3),
    MEMBERS = Set(1, 2, 3),
    SLOT_MAX = SLOTS,
    COUNTER_MAX = COUNTERS,
    DAWDLE_EVERY = DAWDLING,
    COLLECTS_SOON = false,
    RULES = { ...ALL_RULES, leaderCompletesItself: false }
  ).* from "./walk"
}

// A node drops a tombstone from a slot above its `complete` mark, and then merges an earlier patch that arrives late.
module collectsBeyondComplete {
  import rules.* from "./rules"
  import bounds.* from "./cluster"
  import walk(
    NODES = Set(1, 2, 3),
    MEMBERS = Set(1, 2, 3),
    SLOT_MAX = SLOTS,
    COUNTER_MAX = COUNTERS,
    DAWDLE_EVERY = DAWDLING,
    COLLECTS_SOON = true,
    RULES = { ...ALL_RULES, onlyCompleteIsCollected: false }
  ).* from "./walk"
}

// A node accepts an ordinary snapshot although the source has dropped tombstones that the node needs.
module withoutFloorCheck {
  import rules.* from "./rules"
  import bounds.* from "./cluster"
  import walk(
    NODES = Set(1, 2, 3),
    MEMBERS = Set(1, 2, 3),
    SLOT_MAX = SLOTS,
    COUNTER_MAX = COUNTERS,
    DAWDLE_EVERY = DAWDLING,
    COLLECTS_SOON = true,
    RULES = { ...ALL_RULES, floorIsChecked: false }
  ).* from "./walk"
}

// The source of a snapshot reads its floor before its rows, and drops tombstones between the two reads.
module tellsEarlierFloor {
  import rules.* from "./rules"
  import bounds.* from "./cluster"
  import walk(
    NODES = Set(1, 2, 3),
    MEMBERS = Set(1, 2, 3),
    SLOT_MAX = SLOTS,
    COUNTER_MAX = COUNTERS,
    DAWDLE_EVERY = DAWDLING,
    COLLECTS_SOON = true,
    RULES = { ...ALL_RULES, floorIsReadLast: false }
  ).* from "./walk"
}

// The receiver of a whole snapshot keeps a live row that is absent from the snapshot.
module keepsAbsentRows {
  import rules.* from "./rules"
  import bounds.* from "./cluster"
  import walk(
    NODES = Set(1, 2, 3),
    MEMBERS = Set(1, 2, 3),
    SLOT_MAX = SLOTS,
    COUNTER_MAX = COUNTERS,
    DAWDLE_EVERY = DAWDLING,
    COLLECTS_SOON = true,
    RULES = { ...ALL_RULES, absentIsDropped: false }
  ).* from "./walk"
}

// The receiver of a whole snapshot drops a tombstone that is absent from the snapshot before adopting the source's
// floor.
module dropsTombstones {
  import rules.* from "./rules"
  import bounds.* from "./cluster"
  import walk(
    NODES = Set(1, 2, 3),
    MEMBERS = Set(1, 2, 3),
    SLOT_MAX = SLOTS,
    COUNTER_MAX = COUNTERS,
    DAWDLE_EVERY = DAWDLING,
    COLLECTS_SOON = true,
    RULES = { ...ALL_RULES, tombstonesStay: false }
  ).* from "./walk"
}

// Between two chunks of a whole snapshot, a late patch restores a row that the first chunk showed to be deleted.
module ignoresLatePatch {
  import rules.* from "./rules"
  import bounds.* from "./cluster"
  import walk(
    NODES = Set(1, 2, 3),
    MEMBERS = Set(1, 2, 3),
    SLOT_MAX = SLOTS,
    COUNTER_MAX = COUNTERS,
    DAWDLE_EVERY = DAWDLING,
    COLLECTS_SOON = true,
    RULES = { ...ALL_RULES, latePatchIsNoticed: false }
  ).* from "./walk"
}

// A whole snapshot finishes below the floor of a source, so the receiver may drop tombstones above its `complete` mark.
module endsBelowFloor {
  import rules.* from "./rules"
  import bounds.* from "./cluster"
  import walk(
    NODES = Set(1, 2, 3),
    MEMBERS = Set(1, 2, 3),
    SLOT_MAX = SLOTS,
    COUNTER_MAX = COUNTERS,
    DAWDLE_EVERY = DAWDLING,
    COLLECTS_SOON = true,
    RULES = { ...ALL_RULES, endIsAboveFloor: false }
  ).* from "./walk"
}

// The leader catches up from promisers that have dropped tombstones it needs.
module completesWithoutFloors {
  import rules.* from "./rules"
  import bounds.* from "./cluster"
  import walk(
    NODES = Set(1, 2, 3),
    MEMBERS = Set(1, 2, 3),
    SLOT_MAX = SLOTS,
    COUNTER_MAX = COUNTERS,
    DAWDLE_EVERY = DAWDLING,
    COLLECTS_SOON = true,
    RULES = { ...ALL_RULES, unionChecksFloors: false }
  ).* from "./walk"
}

// A single decree replaces one member with another, so an old majority and a new majority need not overlap.
module changesTwoAtOnce {
  import rules.* from "./rules"
  import bounds.* from "./cluster"
  import walk(
    NODES = Set(1, 2, 3, 4),
    MEMBERS = Set(1, 2, 3),
    SLOT_MAX = SLOTS + 1,
    COUNTER_MAX = COUNTERS,
    DAWDLE_EVERY = DAWDLING,
    COLLECTS_SOON = false,
    RULES = { ...ALL_RULES, oneMemberChanges: false }
  ).* from "./walk"
}

// Membership changes do not wait until a majority of the new members has caught up. After two changes, a majority may
// lack the patch of a slot.
module changesTooSoon {
  import rules.* from "./rules"
  import bounds.* from "./cluster"
  import walk(
    NODES = Set(1, 2, 3, 4),
    MEMBERS = Set(1, 2, 3),
    SLOT_MAX = SLOTS + 1,
    COUNTER_MAX = COUNTERS,
    DAWDLE_EVERY = DAWDLING,
    COLLECTS_SOON = false,
    RULES = { ...ALL_RULES, newMajorityIsComplete: false }
  ).* from "./walk"
}

// Votes and promises are counted even if they come from nodes that are not members yet.
module countsLearners {
  import rules.* from "./rules"
  import bounds.* from "./cluster"
  import walk(
    NODES = Set(1, 2, 3, 4),
    MEMBERS = Set(1, 2, 3),
    SLOT_MAX = SLOTS + 1,
    COUNTER_MAX = COUNTERS,
    DAWDLE_EVERY = DAWDLING,
    COLLECTS_SOON = false,
    RULES = { ...ALL_RULES, onlyMembersCount: false }
  ).* from "./walk"
}
