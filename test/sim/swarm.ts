import type { ExecutorOptions } from '../../node/exec/index.ts'
import { HEAD_BYTES } from '../../node/store/wal/frame.ts'
import type { WatchOptions } from '../../node/watch/index.ts'
import type { Random } from '../support/random.ts'
import { expiryBacklogWorkload, expiryFloodWorkload } from '../workload/expiry-backlog.ts'
import type { Workload } from '../workload/index.ts'
import { membersWorkload } from '../workload/members.ts'
import { CHUNKS_LOST } from './catching-up.ts'
import type { SimClientOptions } from './client.ts'
import { DELETED_ON_FULL_DISK, FILE_DAMAGED, STATE_LOSS_FAULTS } from './damage-faults.ts'
import { FAULTS, type Fault, LEADER_CRASH_DURING_CATCH_UP } from './faults.ts'
import { COPY_DISTURBED, SLOW_COPY_CANCELLED, SOURCE_DAMAGED } from './file-copy.ts'
import type { MachineOptions } from './machine.ts'
import { LOST_ON_JOINING } from './member-faults.ts'
import type { NetworkBehavior } from './network.ts'
import {
  HANDOFF_TO_RESTARTED,
  LAGGING_MEMBER_ELECTED,
  MINORITY_ABSENT,
  NEEDED_AFTER_ABSENCE,
  REMOVED_WHILE_ABSENT,
} from './rare-faults.ts'
import { ELECTED_BELOW_FLOOR, RECENT_SLOTS_MAX, SOURCES_FAIL, slowLeaderDisk, WATCH_AT_FLOOR } from './staged-faults.ts'
import { LONG_TICKS, type TruthBounds } from './truth.ts'
import type { WatcherOptions } from './watcher.ts'

/** The settings for one simulation run, derived from its seed. Each run enables a random subset of the fault types. */
export interface Swarm {
  readonly stormMs: number
  readonly network: NetworkBehavior
  /** The number of one-way links that have a much higher loss rate than the rest of the network. */
  readonly lossyPaths: number
  readonly clients: number
  /** Creates the run's only workload. By default, a run has a random selection of workloads. */
  readonly workload?: () => Workload
  /** The fraction of calls that are extra reads, on top of the reads that the workloads generate. */
  readonly readShare: number
  readonly clientOptions: SimClientOptions
  /** Clients that watch for changes. */
  readonly watchers: readonly WatcherOptions[]
  /** Whether any node keeps a history of past values. */
  readonly hasHistory: boolean
  readonly faults: readonly { readonly fault: Fault; readonly everyMs: number }[]
  /**
   * Whether the faults include adding and removing members. If true, the run also tests removing the leader of an idle
   * cluster.
   */
  readonly changesMembers: boolean
  /** Whether a minority stays down after fault injection ends, until the majority has finished all pending work. */
  readonly leavesMinorityDown: boolean
  readonly machine: (random: Random) => MachineOptions
  /** Options that are the same for all machines. */
  readonly bounds: TruthBounds
  readonly commitMs: number
}

/** Of the runs without a targeted scenario, the fraction in which disks are damaged. */
const DAMAGE_SHARE = 0.35

const RARE_CHECKPOINTS = { checkpointBytes: 10_000_000, checkpointRows: 100_000, checkpointRecords: 2_000 }
const FREQUENT_CHECKPOINTS = { checkpointRecords: 10, sliceRows: 200, sliceBytes: 100_000 }

/** Some runs limit their batches to `tinyBatchBytes`. */
export function drawSwarm(random: Random, size: number, tinyBatchBytes: number): Swarm {
  const swarm = drawAny(random, tinyBatchBytes)
  const drawn = random.stream('undisturbed').fraction()
  if (drawn < 0.04) return withReturningMember(swarm)
  if (drawn < 0.08) return withNewWatchers(swarm)
  if (drawn >= 0.97) return withLaggingWatchers(swarm)
  if (drawn < 0.11) return withNewMembers(swarm, LOST_ON_JOINING)
  if (drawn < 0.13) return withStaleLeaders(swarm)
  if (drawn < 0.14) return withNewMembers({ ...swarm, leavesMinorityDown: false }, NEEDED_AFTER_ABSENCE)
  if (drawn < 0.15) return withNewMembers(swarm, REMOVED_WHILE_ABSENT)
  if (drawn < 0.16) return withAbsentMinority(swarm)
  if (drawn < 0.17) return withEarlyLeaders(swarm)
  if (drawn < 0.18) return withLaggingLeader(swarm)
  if (drawn < 0.21) return withStagedFault(swarm, ELECTED_BELOW_FLOOR, { absentTicks: 5 })
  if (drawn < 0.24) return withStagedFault(swarm, WATCH_AT_FLOOR)
  if (drawn < 0.27) return withDamagedFiles(swarm)
  if (drawn < 0.3 && size === 5) return withFailingSources(swarm)
  if (drawn >= 0.53 && drawn < 0.54) return withExpiryFlood(swarm, random.stream('expiry backlog'))
  if (drawn >= 0.54 && drawn < 0.57) return withExpiryBacklog(swarm, random.stream('expiry backlog'))
  const damage = random.stream('damage')
  if (drawn >= 0.49 && drawn < 0.52) return withDisturbedCopies(swarm, damage)
  if (drawn >= 0.85 && drawn < 0.88) return withSlowCopies(swarm)
  if (!damage.chance(DAMAGE_SHARE)) return random.stream('chunks').chance(0.06) ? withLostChunks(swarm) : swarm
  return withDamage(swarm, damage)
}

/**
 * A scenario in which keys expire faster than the leader deletes them. Expiry is never paused, so the bound on how long
 * an expired key is visible must hold under every fault.
 */
function withExpiryBacklog(swarm: Swarm, random: Random): Swarm {
  const limits = { renewalMs: 0, expiredMax: 1, batchBytesMax: random.pick([20_000, 3.75 * 1024 * 1024]) }
  const base = random.chance(0.5) ? swarm : withoutFaults(swarm)
  return {
    ...base,
    stormMs: Math.max(base.stormMs, 6_000),
    clients: 2,
    clientOptions: { ...base.clientOptions, thinkMs: 100 },
    readShare: 0,
    workload: expiryBacklogWorkload,
    hasHistory: true,
    bounds: { ...swarm.bounds, ...limits },
    machine: (drawn) => {
      const { executor, ...options } = swarm.machine(drawn)
      return { ...options, executor: { ...executor, ...limits } }
    },
  }
}

/** A scenario in which clients keep writing more expiring keys than the leader can delete, so it must slow them down. */
function withExpiryFlood(swarm: Swarm, random: Random): Swarm {
  const slow = withExpiryBacklog(withoutFaults(swarm), random)
  return {
    ...slow,
    workload: expiryFloodWorkload,
    bounds: { ...slow.bounds, backlogGrowthMax: 100 },
    // A new leader knows of no debt, so frequent handoffs would let the backlog grow.
    machine: (drawn) => {
      const { core, ...options } = slow.machine(drawn)
      return { ...options, core: { ...core, rotateTicks: 0 } }
    },
  }
}

/** Reads may fill a whole turn, even while clients are writing. */
export function withUnlimitedReadStreaks(swarm: Swarm): Swarm {
  return {
    ...swarm,
    machine: (drawn) => {
      const { executor, ...options } = swarm.machine(drawn)
      return { ...options, executor: { ...executor, readStreakMsMax: Number.POSITIVE_INFINITY } }
    },
  }
}

/** Sets how long a busy leader may postpone its handoff. */
export function withPostponing(swarm: Swarm, extensionsMax: number): Swarm {
  return {
    ...swarm,
    machine: (drawn) => {
      const { core, ...options } = swarm.machine(drawn)
      return { ...options, core: { ...core, extensionsMax } }
    },
  }
}

/** New nodes copy a data file in many parts. In half of these runs, the offered files are damaged too. */
function withDisturbedCopies(swarm: Swarm, random: Random): Swarm {
  const copying = withNewMembers(swarm, COPY_DISTURBED)
  const mayBeDamaged = random.chance(0.5)
  return {
    ...copying,
    network: random.chance(0.5) ? swarm.network : copying.network,
    faults: [...copying.faults, ...(mayBeDamaged ? [{ fault: SOURCE_DAMAGED, everyMs: 200 }] : [])],
    machine: (drawn) => {
      const { store, ...options } = swarm.machine(drawn)
      const checkpointRecords = Math.min(store.checkpointRecords, 100)
      return {
        ...options,
        isSorted: mayBeDamaged,
        chunkBytes: 150,
        store: { ...store, checkpointRecords, offeredBytesMin: 0 },
      }
    },
  }
}

/** A scenario in which the only member sends its data file over a slow link. */
function withSlowCopies(swarm: Swarm): Swarm {
  return {
    ...withNewMembers(swarm, SLOW_COPY_CANCELLED),
    stormMs: 12_000,
    clients: 2,
    commitMs: 1,
    leavesMinorityDown: false,
    machine: (drawn) => {
      const { store, ...options } = swarm.machine(drawn)
      return { ...options, chunkBytes: 150, store: { ...store, offeredBytesMin: 0 } }
    },
  }
}

/** A scenario in which members repeatedly need snapshots of many chunks. */
function withLostChunks(swarm: Swarm): Swarm {
  return {
    ...withoutFaults(swarm),
    faults: [{ fault: CHUNKS_LOST, everyMs: 300 }],
    machine: (random) => {
      const { core, ...options } = swarm.machine(random)
      // In a third of the runs, the chunks are larger than their receiver will merge at once.
      const sizes = options.chunkBytes === 2_000 ? { chunkBytes: 400, replacedBytes: 10_000 } : { chunkBytes: 60 }
      return { ...options, ...sizes, core: { ...core, recentSlotsMax: 2, syncBytesMax: 2_000 } }
    },
  }
}

/** A scenario with a stable leader and frequent deletions, in which nodes soon forget decrees and tombstones. */
function withStagedFault(swarm: Swarm, fault: Fault, { absentTicks = LONG_TICKS } = {}): Swarm {
  return {
    ...withoutFaults(swarm),
    stormMs: 3_000,
    clients: 2,
    workload: membersWorkload,
    // A history would slow down the floor.
    hasHistory: false,
    commitMs: 1,
    leavesMinorityDown: false,
    faults: [{ fault, everyMs: 100 }],
    bounds: { ...swarm.bounds, absentTicks },
    machine: (drawn) => {
      const { core, store, watches, ...options } = swarm.machine(drawn)
      return {
        ...options,
        historyShare: 0,
        parseMs: 1,
        core: { ...core, absentTicks, rotateTicks: 0, recentSlotsMax: RECENT_SLOTS_MAX },
        retention: { keptTicks: 0 },
        // A tombstone that a checkpoint writes can outlast the floor.
        store: { ...store, ...RARE_CHECKPOINTS },
        watches: { ...watches, keyBytesMax: 1_000, quietTicksMax: 5 },
      }
    },
  }
}

/** A scenario in which a whole snapshot has many chunks, and changes its source several times. */
function withFailingSources(swarm: Swarm): Swarm {
  const staged = withStagedFault(swarm, SOURCES_FAIL, { absentTicks: 5 })
  const timing = { heartbeatTicks: 3, suspectTicksMin: 15, suspectTicksMax: 30 }
  return {
    ...staged,
    stormMs: 9_000,
    // The workload's scans grow with the number of calls.
    clientOptions: { ...staged.clientOptions, thinkMs: 200 },
    machine: (drawn) => {
      const { core, ...options } = staged.machine(drawn)
      return { ...options, chunkBytes: 200, core: { ...core, ...timing } }
    },
  }
}

/** A scenario in which the leader's disk becomes slow, and the timeouts are too long to replace that leader. */
export function withSlowLeaderDisk(swarm: Swarm, rotates: boolean): Swarm {
  const timing = { heartbeatTicks: 5, suspectTicksMin: 100, suspectTicksMax: 200, resendTicks: 20 }
  return {
    ...withoutFaults(swarm),
    stormMs: 20_000,
    // Under more load, the slow member would lag, and rotation would skip it for that reason.
    clients: 2,
    workload: membersWorkload,
    clientOptions: { ...swarm.clientOptions, thinkMs: 1_000, patienceMs: 1_000, lanes: 1 },
    commitMs: 1,
    faults: [{ fault: slowLeaderDisk(rotates), everyMs: 500 }],
    machine: (drawn) => {
      const { core, store, ...options } = swarm.machine(drawn)
      return {
        ...options,
        core: { ...core, ...timing, rotateTicks: rotates ? 60 : 0, extensionsMax: 0 },
        store: { ...store, ...RARE_CHECKPOINTS, segmentBytes: 1_000_000, firstSegmentBytes: 1_000_000 },
      }
    },
  }
}

/** A scenario in which a member wins an election while it needs a snapshot. */
function withLaggingLeader(swarm: Swarm): Swarm {
  return {
    ...withoutFaults(swarm),
    commitMs: 1,
    faults: [{ fault: LAGGING_MEMBER_ELECTED, everyMs: 20_000 }],
    machine: (drawn) => {
      const { core, ...options } = swarm.machine(drawn)
      return { ...options, core: { ...core, recentSlotsMax: 16 } }
    },
  }
}

/** A scenario in which clients read much from damaged files, and the background check is slow to find the damage. */
function withDamagedFiles(swarm: Swarm): Swarm {
  return {
    ...withoutFaults(swarm),
    stormMs: 3_000,
    clients: 2,
    readShare: 0.7,
    commitMs: 1,
    faults: [{ fault: FILE_DAMAGED, everyMs: 300 }],
    machine: (drawn) => {
      const { store, ...options } = swarm.machine(drawn)
      const uncached = { ...store, ...FREQUENT_CHECKPOINTS, rowCacheBytes: 0 }
      return { ...options, isSorted: true, hasSmallCache: true, parseMs: 1, comparisonTicks: 100, store: uncached }
    },
  }
}

/** Adds disk damage to the other faults. */
function withDamage(swarm: Swarm, random: Random): Swarm {
  const mayBeDamaged = random.chance(0.4)
  return {
    ...swarm,
    faults: [
      ...swarm.faults,
      ...(mayBeDamaged ? [{ fault: FILE_DAMAGED, everyMs: 2_000 }] : []),
      ...[...STATE_LOSS_FAULTS, DELETED_ON_FULL_DISK]
        .filter(() => random.chance(0.25))
        .map((fault) => ({ fault, everyMs: 4_000 })),
    ],
    machine: (drawn) => {
      const { store, ...options } = swarm.machine(drawn)
      // Only checkpoints write files that can be damaged.
      const checkpointRecords = Math.min(store.checkpointRecords, 100)
      return { ...options, isSorted: mayBeDamaged, hasSmallCache: mayBeDamaged, store: { ...store, checkpointRecords } }
    },
  }
}

/**
 * Returns settings for a busy cluster without faults. Targeted scenarios build on these settings, because random faults
 * would usually disrupt the sequence of events that a scenario needs.
 */
function withoutFaults(swarm: Swarm): Swarm {
  return {
    ...swarm,
    stormMs: 6_000,
    network: { loss: 0, duplication: 0, delayMs: 1, tail: 0, tailMs: 0 },
    lossyPaths: 0,
    clients: 5,
    readShare: 0,
    clientOptions: { ...swarm.clientOptions, thinkMs: 5, patienceMs: 80, wanders: 0.4 },
    watchers: [],
    faults: [],
    changesMembers: false,
  }
}

/**
 * A scenario in which keys are deleted while a member is down. The member then restarts, becomes the leader, and must
 * catch up from peers that have already dropped the tombstones.
 */
function withReturningMember(swarm: Swarm): Swarm {
  // Shorten tombstone retention, so that the tombstones are gone by the time the absent member restarts.
  const absentTicks = 5
  return {
    ...withoutFaults(swarm),
    faults: [{ fault: LEADER_CRASH_DURING_CATCH_UP, everyMs: 2_500 }],
    bounds: { ...swarm.bounds, absentTicks },
    machine: (drawn) => {
      const options = swarm.machine(drawn)
      return { ...options, core: { ...options.core, absentTicks }, retention: { keptTicks: 0 } }
    },
  }
}

/**
 * A scenario in which several members return from a long absence and catch up from each other's snapshots.
 *
 * We want those snapshots to include session tombstones, so we make sessions expire quickly. We also make checkpoints
 * rare, because they can drop tombstones.
 */
function withAbsentMinority(swarm: Swarm): Swarm {
  const returns = withReturningMember(swarm)
  const sessionIdleMs = 1_500
  return {
    ...returns,
    clientOptions: { ...swarm.clientOptions, thinkMs: 200 },
    faults: [{ fault: MINORITY_ABSENT, everyMs: 1_000 }],
    bounds: { ...returns.bounds, sessionIdleMs },
    machine: (drawn) => {
      const { core, executor, store, ...options } = returns.machine(drawn)
      return {
        ...options,
        core: { ...core, rotateTicks: 0, recentSlotsMax: 2 },
        executor: { ...executor, sessionIdleMs },
        store: { ...store, ...RARE_CHECKPOINTS },
      }
    },
  }
}

/** A scenario in which one member is down while all the other members are replaced. */
function withNewMembers(swarm: Swarm, fault: Fault): Swarm {
  const faults = [{ fault, everyMs: 500 }]
  return { ...withoutFaults(swarm), stormMs: 10_000, clientOptions: { ...swarm.clientOptions, thinkMs: 200 }, faults }
}

/**
 * A scenario in which a node becomes the leader right after a restart, often before its first tick and before it has
 * seen many requests.
 */
function withEarlyLeaders(swarm: Swarm): Swarm {
  const faults = [{ fault: HANDOFF_TO_RESTARTED, everyMs: 300 }]
  return { ...withoutFaults(swarm), clientOptions: { ...swarm.clientOptions, thinkMs: 200 }, faults, commitMs: 0.2 }
}

/**
 * A scenario in which reads reach a leader that does not know it has been deposed.
 *
 * A leader with a slow disk may take a shortcut: it answers reads without waiting for its pending proposal. We use slow
 * disks to check that this shortcut never returns stale data.
 */
function withStaleLeaders(swarm: Swarm): Swarm {
  const faults = FAULTS.filter(({ name }) => name === 'leader hears late' || name === 'disk taken over')
  return {
    ...withoutFaults(swarm),
    readShare: 0.8,
    clientOptions: { ...swarm.clientOptions, thinkMs: 20, patienceMs: 80, wanders: 0.5 },
    faults: faults.map((fault) => ({ fault, everyMs: 1_500 })),
    commitMs: 4,
    machine: (drawn) => ({ ...swarm.machine(drawn), isForwarding: true }),
  }
}

/** A scenario in which new watches receive the existing entries in small chunks while more decrees are being chosen. */
function withNewWatchers(swarm: Swarm): Swarm {
  const watcher = { prefix: '', patienceMs: 3_000, readMs: 20, leaves: 0.02, awayMs: 500, forgets: 1 }
  const watches = { nearSlots: 64, responseBytes: 50, unreadBytesMax: 1 }
  return {
    ...withoutFaults(swarm),
    watchers: [watcher, watcher, watcher],
    machine: (drawn) => {
      const options = swarm.machine(drawn)
      return { ...options, watches: { ...options.watches, ...watches } }
    },
  }
}

/**
 * A scenario in which watchers cannot keep up with the writes. Nodes then coalesce the changes of many transactions
 * into one batch, which several watches share.
 */
function withLaggingWatchers(swarm: Swarm): Swarm {
  const watcher = { prefix: '', patienceMs: 3_000, readMs: 60, leaves: 0, awayMs: 0, forgets: 0 }
  const watches = { lagTicks: 5, lagRevisions: 2, keyBytesMax: 2 ** 23, unreadBytesMax: 1 }
  return {
    ...withoutFaults(swarm),
    watchers: [watcher, watcher, watcher, watcher],
    machine: (drawn) => {
      const options = swarm.machine(drawn)
      return { ...options, watches: { ...options.watches, ...watches } }
    },
  }
}

function drawAny(random: Random, tinyBatchBytes: number): Swarm {
  const drifts = random.chance(0.4)
  const rotateTicks = random.pick([0, 20, 60, 300])
  const recentSlotsMax = random.pick([2, 8, 64, 256])
  const syncBytesMax = random.pick([200, 4 * 1024 * 1024])
  const hasOutage = random.stream('outage').chance(0.2)
  const sessionIdleMs = random.pick([3_600_000, 3_600_000, 1_500])
  const batchBytesMax = random.pick([3.75 * 1024 * 1024, tinyBatchBytes])
  const workStepMs = random.pick([0, random.stream('steps').pick([5, 5, 25])])
  const turnMs = workStepMs === 0 ? 0 : random.stream('turns').pick([0, 0, 0.5])
  const bounds = {
    sessionIdleMs,
    batchBytesMax,
    batchRowsMax: random.stream('rows').pick([10_000, 10_000, 10_000, 4]),
    readsMax: random.pick([10_000, 3]),
    queueMax: random.pick([10_000, 10]),
    dropsMax: random.pick([100, 1]),
    ...drawOverload(random.stream('overload')),
    ...drawExpiry(random.stream('expiry'), hasOutage),
  }
  const parseMs = random.pick([1, 20, 200, 1_500])
  const comparisonTicks = random.stream('comparison').pick([5, 20, 100])
  const parserDies = random.pick([0, 0, 0.2])
  const isForwarding = random.stream('forwarding').chance(0.3)
  const isResting = random.stream('put off').chance(0.3)
  const chunkBytes = random.pick([150, 2_000, 512 * 1024])
  const store = drawStore(random)
  const watches = drawWatches(random.stream('watches'))
  const retention = {
    keptTicks: random.stream('retention').pick([360_000, 100, 5, 0]),
    tombstonesMax: random.stream('tombstones').pick([500_000, 10]),
  }
  const histories = random.stream('history')
  const historyShare = histories.pick([0, 0, 1, 1, 0.7])
  const history = { ticksMax: histories.pick([30_000, 100]), bytesMax: histories.pick([2 ** 26, 2 ** 26, 5_000]) }
  const farAhead = random.chance(0.1)
  // Some runs try to provoke stale reads. Clients read often, from random nodes and with short timeouts, so they are
  // likely to reach a leader that does not know it has been deposed.
  const isStale = random.chance(0.15)
  // Some runs limit each session to two unacknowledged results, so that sessions fill up. We skip this when testing for
  // stale reads, because those runs need to make many calls.
  const sessionResultsMax = isStale ? 8_192 : random.stream('sessions').pick([8_192, 8_192, 2])
  const executor = { ...bounds, sessionResultsMax }
  const absence = random.stream('absence')
  const absentTicks = absence.pick([LONG_TICKS, LONG_TICKS, 30, 5])
  const changesMembers = random.stream('members').chance(0.25)
  const faultOverrides = new Map([
    ['clock far ahead', farAhead],
    ['member joins', changesMembers],
    ['member leaves', changesMembers],
    ['member replaced', changesMembers],
    ['leader hears late', isStale],
    ['long absence', absence.chance(0.3)],
    ['outage', hasOutage],
    ['disk taken over', random.stream('taken').chance(0.1)],
    ['files deleted', random.stream('deleted').chance(0.1)],
    // Never select this fault at random, because it has its own scenario (`withReturningMember`).
    [LEADER_CRASH_DURING_CATCH_UP.name, false],
  ])
  // Some runs force constant leader changes. Their failure detection timeouts are so short that one slow message or
  // disk write can trigger an election.
  const hasFastTimeouts = random.chance(0.45)
  const timing = hasFastTimeouts ? { heartbeatTicks: 1, suspectTicksMin: 3, suspectTicksMax: 6, resendTicks: 4 } : {}
  const faults = FAULTS.filter(
    ({ name }) =>
      faultOverrides.get(name) ?? random.chance(name === 'disk wiped' ? 0.08 : hasFastTimeouts ? 0.1 : 0.18),
  )
    // Do not combine clock faults with membership changes. The simulator checks decree timestamps against the members'
    // clocks, but does not track the clocks of members that join later.
    .filter(({ name }) => !changesMembers || !name.startsWith('clock'))
    .map((fault) => ({ fault, everyMs: random.between(200, 800) * 10 ** random.fraction() }))
  return {
    stormMs: (hasOutage ? 6_000 : 0) + (hasFastTimeouts ? random.between(5_000, 14_000) : random.between(2_000, 8_000)),
    network: hasFastTimeouts && random.chance(0.7) ? drawChurn(random) : drawNetwork(random),
    lossyPaths: random.pick([0, 0, 1, 3]),
    clients: 2 + random.below(4),
    readShare: isStale ? 0.9 : random.pick([0, 0, 0, 0.9]),
    clientOptions: {
      thinkMs: isStale ? 5 : random.pick([5, 50, 200]),
      patienceMs: isStale ? 1_500 : random.pick([80, 300, 1_000]),
      wanders: isStale ? 0.5 : random.pick([0, 0.1, 0.4]),
      twice: random.pick([0, 0.05, 0.4]),
      givesUp: random.pick([0, 0.05, 0.4]),
      asksOutcome: random.pick([0, 0.5]),
      // Disable single-request sessions if a clock may be far ahead. Such a clock makes these sessions expire early. A
      // retry would then execute the request twice, which is expected behaviour rather than a bug.
      oneShot: farAhead ? 0 : random.pick([0, 0, 0.3]),
      lanes: 1 + random.below(3),
    },
    watchers: drawWatchers(random.stream('watchers')),
    hasHistory: historyShare > 0,
    faults,
    changesMembers,
    leavesMinorityDown: random.chance(0.5),
    bounds: { ...executor, absentTicks },
    machine: (drawn) => ({
      core: { ...timing, rotateTicks, recentSlotsMax, syncBytesMax, absentTicks },
      executor,
      watches,
      retention,
      history,
      historyShare,
      store,
      chunkBytes,
      parseMs,
      parserDies,
      workStepMs,
      turnMs,
      comparisonTicks,
      isForwarding,
      isResting,
      clockRate: drifts ? drawn.between(0.8, 1.25) : 1,
    }),
    commitMs: random.pick([0.2, 1, 4]),
  }
}

function drawExpiry(
  random: Random,
  hasOutage: boolean,
): Pick<ExecutorOptions, 'renewalMs' | 'expiredMax' | 'ownedMax' | 'programOwnedMax'> {
  const renewalMs = random.pick([100, 1_000, 5_000])
  const ownedMax = random.stream('owned').pick([4_000, 1])
  return {
    renewalMs: hasOutage ? 5_000 : renewalMs,
    expiredMax: random.pick([1_000, 1]),
    ownedMax,
    programOwnedMax: ownedMax,
  }
}

/** Picks random limits on queued requests. The low values let just a few callers overload a node. */
function drawOverload(random: Random): Partial<ExecutorOptions> {
  return {
    waitMsMax: random.pick([1_000, 1_000, 20]),
    queueBytesMax: random.pick([64 * 1024 * 1024, 64 * 1024 * 1024, 2_000]),
    metadataBytesMax: random.pick([8 * 1024 * 1024, 8 * 1024 * 1024, 1]),
    responsesBytesMax: random.pick([16 * 1024 * 1024, 16 * 1024 * 1024, 300]),
  }
}

/** Picks random watch limits. The low values make a watch fall behind after just a few changes. */
function drawWatches(random: Random): Partial<WatchOptions> {
  const isEarly = random.stream('early').chance(0.3)
  return {
    valueBytesMax: random.pick([16 * 1024 * 1024, 3_000, 300]),
    nearSlots: random.pick([64, 3]),
    keyBytesMax: Math.min(random.pick([2 ** 23, 12_000, 2_000]), random.pick([2 ** 23, 11_000])),
    quietTicksMax: random.pick([isEarly ? Number.POSITIVE_INFINITY : 6_000, 50]),
    rowsAtOnce: random.pick([1_000, 5, 1]),
    responseBytes: random.pick([128 * 1024, 200, 50]),
    unreadBytesMax: random.pick([1024 * 1024, 400, 1]),
    keptBytesMax: random.stream('kept').pick([64 * 1024 * 1024, 64 * 1024 * 1024, 1_000]),
    lagTicks: random.stream('lag').pick([50, 5]),
    lagRevisions: random.stream('lag revisions').pick([1_000, 2]),
    mergedBytesMax: random.stream('merged').pick([64 * 1024 * 1024, 64 * 1024 * 1024, 2_000]),
  }
}

function drawWatchers(random: Random): readonly WatcherOptions[] {
  return Array.from({ length: random.pick([0, 1, 3]) }, () => ({
    prefix: random.pick(['', '', 'm', 'mixed', 'team', 'c']),
    patienceMs: random.pick([1_000, 3_000]),
    readMs: random.pick([0, 20, 500, 500]),
    leaves: random.pick([0, 0.02, 0.2]),
    awayMs: random.pick([10, 500, 3_000]),
    forgets: random.pick([0, 0.5]),
  }))
}

/**
 * Picks random store settings. Some runs checkpoint every few records, and others never do. A log segment may hold
 * anything from a single record to the entire log.
 */
function drawStore(random: Random): MachineOptions['store'] {
  const checkpointBytes = random.pick([400, 4_000, 40_000, 10_000_000])
  const segmentBytes = HEAD_BYTES + Math.min(40_000, checkpointBytes) * random.pick([0.3, 1, 4])
  return {
    checkpointBytes,
    checkpointRows: random.pick([3, 30, 100_000]),
    checkpointRecords: random.stream('records').pick([5, 100, 2_000]),
    sliceRows: random.pick([1, 3, 200]),
    sliceBytes: random.pick([100, 100_000]),
    slicesMax: random.pick([1, 16]),
    changedKeysBytes: random.stream('changed keys').pick([2 ** 26, 400, 80]),
    rowCacheBytes: random.stream('row cache').pick([0, 1_000, 2 ** 16]),
    offeredBytesMin: random.stream('data file').pick([0, 0, Number.POSITIVE_INFINITY]),
    segmentBytes,
    firstSegmentBytes: random.pick([segmentBytes, HEAD_BYTES + 300]),
  }
}

function drawNetwork(random: Random): NetworkBehavior {
  return {
    loss: random.pick([0, 0, 0.01, 0.05, 0.15]),
    duplication: random.pick([0, 0.02, 0.2]),
    delayMs: random.pick([0.2, 1, 4, 15]),
    tail: random.pick([0, 0.01, 0.1]),
    tailMs: random.pick([50, 500, 5_000]),
  }
}

/** Picks network settings under which many messages are lost, or delayed by about the duration of an election. */
function drawChurn(random: Random): NetworkBehavior {
  return {
    loss: random.pick([0.05, 0.15, 0.25]),
    duplication: random.pick([0.02, 0.2]),
    delayMs: random.pick([2, 6]),
    tail: random.pick([0.1, 0.3]),
    tailMs: random.pick([60, 200]),
  }
}
