// -*- mode: Bluespec; -*-
// Instances of lpaxos.qnt that follow all rules. An invariant violation in these clusters would be a bug in the
// protocol.
module bounds {
  // These bounds are high enough to reach every witness. Higher bounds make traces longer, and each trace less likely.
  pure val SLOTS = 4
  pure val COUNTERS = 6
  pure val DAWDLING = 6
}

module three {
  import rules.* from "./rules"
  import bounds.*
  import walk(
    NODES = Set(1, 2, 3),
    MEMBERS = Set(1, 2, 3),
    SLOT_MAX = SLOTS,
    COUNTER_MAX = COUNTERS,
    DAWDLE_EVERY = DAWDLING,
    COLLECTS_SOON = false,
    RULES = ALL_RULES
  ).* from "./walk"
}

// Three nodes that drop tombstones eagerly.
module collecting {
  import rules.* from "./rules"
  import bounds.*
  import walk(
    NODES = Set(1, 2, 3),
    MEMBERS = Set(1, 2, 3),
    SLOT_MAX = SLOTS,
    COUNTER_MAX = COUNTERS,
    DAWDLE_EVERY = DAWDLING,
    COLLECTS_SOON = true,
    RULES = ALL_RULES
  ).* from "./walk"
}

// Four nodes with changing membership. Two of them are members initially.
module changing {
  import rules.* from "./rules"
  import bounds.*
  import walk(
    NODES = Set(1, 2, 3, 4),
    MEMBERS = Set(1, 2),
    SLOT_MAX = SLOTS + 1,
    COUNTER_MAX = COUNTERS,
    DAWDLE_EVERY = DAWDLING,
    COLLECTS_SOON = false,
    RULES = ALL_RULES
  ).* from "./walk"
}

module five {
  import rules.* from "./rules"
  import bounds.*
  import walk(
    NODES = Set(1, 2, 3, 4, 5),
    MEMBERS = Set(1, 2, 3, 4, 5),
    SLOT_MAX = SLOTS,
    COUNTER_MAX = COUNTERS,
    DAWDLE_EVERY = DAWDLING,
    COLLECTS_SOON = true,
    RULES = ALL_RULES
  ).* from "./walk"
}
