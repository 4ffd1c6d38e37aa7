// Faults that reproduce the conditions of past bugs (see regressions.ts). Random faults reach those conditions only
// once in thousands of runs, so each of these faults gets dedicated runs.
import { ELECTIONS_BEFORE_BACKOFF } from '../../node/core/roles.ts'
import { LAG_SLOTS_MAX } from '../../node/core/rotation.ts'
import { Failure } from './failure.ts'
import type { Fault } from './faults.ts'
import { type Machine, SERVE_MS } from './machine.ts'
import { isMember, leaderOf } from './member-faults.ts'
import type { World } from './world.ts'

/** How often to repeat a membership request. The request can be lost if the leader changes. */
const RETRY_INTERVAL_MS = 250
/**
 * How long members stay down: long enough for the cluster to delete an idle session and then drop the session's
 * tombstone.
 */
const ABSENCE_MS = 3_000
/** How long a lagging member may remain the elected leader without serving requests. */
const STALL_MS_MAX = 1_500

/** Elects a member that needs a snapshot, while snapshots are very slow. Another member must take over. */
export const LAGGING_MEMBER_ELECTED: Fault = {
  name: 'lagging member elected',
  strike: (world, random) => {
    const { machines, truth } = world
    if (leaderOf(world) === undefined || !world.isSetUp || !truth.isFormedEverywhere) return false
    const lagging = random.pick(machines.filter(({ leads }) => !leads))
    const slots = truth.slots
    const isReplaced = (): boolean => !isCompleting(lagging) && leaderOf(world) !== undefined
    let mustHandOff = true
    const check = (): void => {
      if (world.isStorm && mustHandOff && !isReplaced())
        throw new Failure('liveness', `${lagging.name} blocks the cluster`)
      for (const machine of machines) machine.serveMs = SERVE_MS
    }
    const elect = (): void => {
      if (!world.isStorm || lagging.engine?.core == null) return
      // After several failed ballots, which this fault can cause, a leader deliberately keeps catching up.
      mustHandOff = lagging.engine.core.state.failedElections <= ELECTIONS_BEFORE_BACKOFF
      if (isCompleting(lagging)) return pollUntil(world, isReplaced, check, STALL_MS_MAX)
      skipPreVote(lagging)
      world.schedule.after(1, elect)
    }
    const bringBack = (): void => {
      if (world.isStorm) for (const machine of machines) machine.serveMs = 2 * STALL_MS_MAX
      restart(lagging)
      pollUntil(world, () => lagging.engine?.core != null, elect)
    }
    keepDown(lagging)
    pollUntil(world, () => truth.slots > slots + 3 * LAG_SLOTS_MAX, bringBack)
    return true
  },
}

/**
 * Restarts a member and immediately makes it the leader, often before its first tick. A past bug made such a leader
 * propose a decree without a timestamp.
 */
export const HANDOFF_TO_RESTARTED: Fault = {
  name: 'handoff to a restarted member',
  strike: (world, random) => {
    const leader = leaderOf(world)
    if (leader === undefined) return false
    const successor = random.pick(world.machines.filter((machine) => machine !== leader))
    successor.crash('kill')
    successor.start()
    const hasStarted = () => successor.engine !== null
    world.schedule.pollUntil(hasStarted, 100, () => leader.handOffTo(successor))
    return true
  },
}

/**
 * Makes two stale members try to catch up from each other.
 *
 * Suppose that the members are A to E in id order, and A is the leader. We keep B and C down until the cluster has
 * deleted rows and dropped the tombstones. A stale node tries its peers in id order, starting after the leader. So B
 * will ask C, and C will ask B.
 *
 * In some runs, B and C restart together. In other runs, C stays down until B has caught up from a full snapshot.
 */
export const MINORITY_ABSENT: Fault = {
  name: 'long absence of a minority',
  strike: (world, random) => {
    const { machines, schedule, truth } = world
    if (!world.isSetUp || leaderOf(world) === undefined || !machines.every(({ mayStart }) => mayStart)) return false
    const ring = machines.toSorted((a, b) => (String(a.identity) < String(b.identity) ? -1 : 1))
    const leader = ring.findIndex(({ leads }) => leads)
    const absent = [...ring, ...ring].slice(leader + 1, leader + 1 + Math.floor(ring.length / 2))
    const [first] = absent
    if (first === undefined) return false
    for (const machine of absent) {
      // Stop gracefully to flush the node's rows to disk. We want the node to delete on-disk rows when it catches up,
      // because those deletions create tombstones.
      machine.stop(100)
      machine.mayStart = false
    }
    schedule.after(ABSENCE_MS, () => {
      const { slots } = truth
      restart(first)
      const hasCaughtUp = () => (first.engine?.core?.state.durableComplete ?? 0) >= slots
      schedule.pollUntil(hasCaughtUp, random.stream('return').pick([0, ABSENCE_MS]), () => absent.forEach(restart))
    })
    return true
  },
}

/**
 * Removes a member while it is down. The removed node restarts only after all of its former peers have been replaced.
 */
export const REMOVED_WHILE_ABSENT = afterOthersAreReplaced('removed while all others are replaced', (world, absent) =>
  remove(world, absent, () => restart(absent)),
)

/**
 * Replaces all of a member's peers while it is down. Then stops half of the new members, including the leader, and
 * restarts the old member. The old member must now form a majority with nodes that it has never heard of.
 */
export const NEEDED_AFTER_ABSENCE = afterOthersAreReplaced('needed after all others are replaced', (world, absent) => {
  const running = world.machines.filter((machine) => machine !== absent && isMember(world, machine))
  const lost = running.sort((a, b) => Number(b.leads) - Number(a.leads)).slice(0, running.length / 2)
  for (const machine of lost) keepDown(machine)
  restart(absent)
  const knowsMembers = () => (absent.engine?.core?.state.config.version ?? 0) >= (world.truth.config?.version ?? 0)
  world.schedule.pollUntil(knowsMembers, Number.POSITIVE_INFINITY, () => lost.forEach(restart))
})

/**
 * Creates a fault that keeps one follower down and replaces all other members with nodes at new addresses. The fault
 * then calls `finish`, which must restart the follower. The fault is injected at most once per run.
 */
function afterOthersAreReplaced(name: string, finish: (world: World, absent: Machine) => void): Fault {
  return {
    name,
    strike: (world) => {
      const { machines, addresses, truth } = world
      const absent = machines.find(({ leads }) => !leads)
      if (leaderOf(world) === undefined || absent === undefined || machines.length > addresses.length) return false
      const others = machines.filter((machine) => machine !== absent)
      const replaceNext = (): void => {
        if (!world.isStorm) return restart(absent)
        const old = others.shift()
        if (old === undefined) return finish(world, absent)
        const added = world.addMachine()
        added.start()
        // Wait for the removed node to exit, or it could send the new configuration to the absent member.
        const settle = () => pollUntil(world, () => truth.areMembersSettled && old.engine?.core == null, replaceNext)
        const removeOld = () => remove(world, old, settle)
        pollUntil(world, () => isMember(world, added), removeOld)
      }
      keepDown(absent)
      replaceNext()
      return true
    },
  }
}

/**
 * Keeps asking the leader to remove the member. Calls `then` once the member has been removed or fault injection has
 * ended.
 */
function remove(world: World, machine: Machine, then: () => void): void {
  const isRemoved = () => !isMember(world, machine)
  if (!world.isStorm || isRemoved()) return then()
  leaderOf(world)?.engine?.changeMembers({ type: 'remove', address: machine.address })
  pollUntil(world, isRemoved, () => remove(world, machine, then), RETRY_INTERVAL_MS)
}

/** Calls `then` as soon as the condition holds, fault injection ends, or `msMax` has passed. */
function pollUntil(world: World, condition: () => boolean, then: () => void, msMax = Number.POSITIVE_INFINITY): void {
  world.schedule.pollUntil(() => !world.isStorm || condition(), msMax, then)
}

/** Whether the node has been elected, and is fetching the slots that it lacks. */
export function isCompleting({ engine }: Machine): boolean {
  const phase = engine?.core?.state.phase
  return phase?.type === 'leading' && phase.stage === 'completing'
}

/** Makes a follower start an election as if it had won a pre-vote. */
export function skipPreVote({ engine }: Machine): void {
  const state = engine?.core?.state
  if (state?.phase.type === 'follower') Object.assign(state, { skipPreVote: true, electionAt: 0 })
}

export function keepDown(machine: Machine): void {
  machine.crash()
  machine.mayStart = false
}

export function restart(machine: Machine): void {
  machine.mayStart = true
  machine.start()
}
