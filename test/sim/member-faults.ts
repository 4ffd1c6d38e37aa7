import type { Random } from '../support/random.ts'
import type { Fault } from './faults.ts'
import type { Machine } from './machine.ts'
import type { World } from './world.ts'

const MEMBERS_MAX = 5
const MACHINES_MAX = 9

/** Returns the leader to send a membership change to, or undefined if there is none or the cluster is still forming. */
export function leaderOf({ machines, truth }: World): Machine | undefined {
  // Wait until every founding member knows that the cluster has formed. If we removed one earlier, the others could be
  // stuck waiting for it until an operator recreates the cluster.
  if (!truth.isFormedEverywhere) return undefined
  return machines.find(({ leads, isPaused }) => leads && !isPaused)
}

export function isMember({ truth }: World, { identity }: Machine): boolean {
  return truth.config?.members.some(({ id }) => id === identity) === true
}

/** Returns a machine that can become a member: either a new machine, or a removed one with its data wiped. */
function newcomer(world: World, random: Random): Machine | undefined {
  const removed = world.machines.filter(({ isRemoved }) => isRemoved)
  if (removed.length > 0 && random.chance(0.5)) {
    const machine = random.pick(removed)
    machine.wipe()
    return machine
  }
  return world.machines.length < MACHINES_MAX ? world.addMachine() : undefined
}

/** How long `removeLeader` drops handoff messages: long enough for the leader to try all the other members and fail. */
const HANDOFF_LOSS_MS = 1_000

/** The interval between attempts to remove a member. We retry because the request is lost if the leader changes. */
const RETRY_INTERVAL_MS = 1_000

/**
 * Removes the leader from the cluster, and makes its first attempts to hand off leadership fail. Returns the leader, or
 * null if it cannot be removed.
 */
export function removeLeader(world: World): Machine | null {
  const leader = leaderOf(world)
  if (leader?.engine == null || (world.truth.config?.members.length ?? 0) <= 2) return null
  if (leader.engine.changeMembers({ type: 'remove', address: leader.address }).type !== 'accepted') return null
  world.losesHandOvers = true
  world.schedule.after(HANDOFF_LOSS_MS, () => {
    world.losesHandOvers = false
  })
  const repeat = (): void => {
    if (leader.isRemoved) return
    leaderOf(world)?.engine?.changeMembers({ type: 'remove', address: leader.address })
    world.schedule.after(RETRY_INTERVAL_MS, repeat)
  }
  world.schedule.after(RETRY_INTERVAL_MS, repeat)
  return leader
}

/**
 * Restarts a node after all the members that it knew have been replaced. This fault is injected only once.
 *
 * 1. A new node joins, but crashes before it learns that it is a member.
 * 2. The cluster removes the crashed node.
 * 3. Each original member is wiped and rejoins under a new id.
 * 4. The crashed node restarts.
 */
export const LOST_ON_JOINING: Fault = {
  name: 'member lost on joining',
  strike: (world) => {
    const { schedule, machines, addresses } = world
    if (leaderOf(world) === undefined || machines.length > addresses.length) return false
    const olds = [...machines]
    const lost = world.addMachine()
    const comeBack = (): void => {
      lost.mayStart = true
      lost.start()
    }
    const once = (isSo: () => boolean, then: () => void, msMax = Number.POSITIVE_INFINITY): void => {
      const goOn = () => (world.isStorm ? then() : comeBack())
      schedule.pollUntil(() => !world.isStorm || isSo(), msMax, goOn)
    }
    const remove = (machine: Machine, isGone: () => boolean, then: () => void): void => {
      leaderOf(world)?.engine?.changeMembers({ type: 'remove', address: machine.address })
      once(isGone, () => (isGone() ? then() : remove(machine, isGone, then)), RETRY_INTERVAL_MS / 4)
    }
    const replaceNext = (): void => {
      const old = olds.pop()
      if (old === undefined) return comeBack()
      const rejoin = (): void => {
        old.wipe()
        old.start()
        once(() => isMember(world, old), replaceNext)
      }
      remove(old, () => old.isRemoved, rejoin)
    }
    const lose = (): void => {
      lost.crash('power')
      lost.mayStart = false
      remove(lost, () => !isMember(world, lost), replaceNext)
    }
    lost.start()
    once(() => isMember(world, lost), lose)
    return true
  },
}

/** Faults that change the membership. They are injected even while the cluster is degraded. */
export const MEMBER_FAULTS: readonly Fault[] = [
  {
    name: 'member joins',
    strike: (world, random) => {
      if (leaderOf(world) === undefined || (world.truth.config?.members.length ?? 0) >= MEMBERS_MAX) return false
      const machine = newcomer(world, random)
      machine?.start()
      return machine !== undefined
    },
  },
  {
    // This fault works in two steps. The first injection starts a new node with automatic joining disabled. A later
    // injection replaces a healthy member with that node.
    name: 'member replaced',
    strike: (world, random) => {
      const leader = leaderOf(world)
      const { config, lostMembers } = world.truth
      if (leader?.engine == null || config === null || lostMembers.length > 0) return false
      const waiting = world.machines.find(({ engine, joins }) => !joins && engine !== null && engine.core === null)
      if (waiting === undefined) {
        const machine = newcomer(world, random)
        if (machine === undefined) return false
        machine.joins = false
        machine.start()
        return true
      }
      const { identity, address } = waiting
      const replaces = random.pick(config.members).address
      if (identity === null || !world.isSoundWithout([world.machineAt(replaces)])) return false
      const response = leader.engine.changeMembers({ type: 'add', member: { id: identity, address }, replaces })
      return response.type === 'accepted'
    },
  },
  {
    name: 'member leaves',
    strike: (world, random) => {
      const leader = leaderOf(world)
      const { config, lostMembers } = world.truth
      if (leader?.engine == null || config === null || config.members.length <= 2 || lostMembers.length > 0)
        return false
      const { id, address } = random.pick(config.members)
      if (!world.isSoundWithout([world.machineAt(address)])) return false
      const response = leader.engine.changeMembers({ type: 'remove', address })
      if (response.type !== 'accepted') return false
      if (id === leader.identity) world.witness.record('leader removed')
      return true
    },
  },
]
