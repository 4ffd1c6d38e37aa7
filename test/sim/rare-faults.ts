// Faults that lead to the situations of past bugs (see regressions.ts). Random faults reach these only once in thousands of
// runs, so each has runs of its own.
import type { Fault } from './faults.ts'
import type { Machine } from './machine.ts'
import { isMember, leaderOf } from './member-faults.ts'
import type { World } from './world.ts'

/** A leader loses a request to change the members when it hands off, so the request is repeated at this interval. */
const REPEAT_MS = 250
/** Long enough for an idle session to expire, and for its tombstone to be dropped. */
const ABSENCE_MS = 3_000

/** A member receives the handoff immediately after its restart, often before its first tick. */
export const HANDOFF_TO_RESTARTED: Fault = {
  name: 'handoff to a restarted member',
  strike: (world, random) => {
    const leader = leaderOf(world)
    if (leader === undefined) return false
    const successor = random.pick(world.machines.filter((machine) => machine !== leader))
    successor.crash('kill')
    successor.start()
    const hasStarted = () => successor.engine !== null
    world.schedule.onceSo(hasStarted, 100, () => leader.handTo(successor))
    return true
  },
}

/**
 * A minority is down until the others have dropped tombstones. The first to return is the member that lagging nodes ask
 * first. In a cluster of five, the second returns at the same time, or when the first has received a whole snapshot.
 */
export const MINORITY_ABSENT: Fault = {
  name: 'long absence of a minority',
  strike: (world, random) => {
    const { machines, schedule, truth } = world
    if (!world.isSetUp || leaderOf(world) === undefined || !machines.every(({ mayStart }) => mayStart)) return false
    const ring = machines.toSorted((a, b) => (String(a.identity) < String(b.identity) ? -1 : 1))
    const leader = ring.findIndex(({ leads }) => leads)
    const [first, ...others] = [...ring.slice(leader + 1), ...ring.slice(0, leader)]
    if (first === undefined) return false
    const absent = [first, ...others.slice(Math.floor(machines.length / 2))]
    for (const machine of absent) {
      // An orderly stop writes a checkpoint. A deleted row leaves a tombstone only if a checkpoint contains the row.
      machine.stop(100)
      machine.mayStart = false
    }
    schedule.after(ABSENCE_MS, () => {
      const { slots } = truth
      restart(first)
      const hasCaughtUp = () => (first.engine?.core?.state.durableComplete ?? 0) >= slots
      schedule.onceSo(hasCaughtUp, random.pick([0, ABSENCE_MS]), () => absent.forEach(restart))
    })
    return true
  },
}

/** A member is removed while it is down, and returns when no member that it knows is left. */
export const REMOVED_WHILE_ABSENT = afterOthersAreReplaced('removed while all others are replaced', (world, absent) =>
  remove(world, absent).then(() => restart(absent)),
)

/** A member returns when no member that it knows is left. The new members have no leader, and no majority without it. */
export const NEEDED_AFTER_ABSENCE = afterOthersAreReplaced('needed after all others are replaced', (world, absent) => {
  const running = world.machines.filter((machine) => machine !== absent && isMember(world, machine))
  const lost = running.sort((a, b) => Number(b.leads) - Number(a.leads)).slice(0, running.length / 2)
  for (const machine of lost) keepDown(machine)
  restart(absent)
  const knowsMembers = () => (absent.engine?.core?.state.config.version ?? 0) >= (world.truth.config?.version ?? 0)
  world.schedule.onceSo(knowsMembers, Number.POSITIVE_INFINITY, () => lost.forEach(restart))
})

/**
 * A fault that strikes once. It keeps one follower down, replaces all other members by nodes at new addresses, and then
 * calls `finish`, which must restart the follower.
 */
function afterOthersAreReplaced(name: string, finish: (world: World, absent: Machine) => void): Fault {
  const replaceOthers = async (world: World, absent: Machine): Promise<void> => {
    for (const old of world.machines.filter((machine) => machine !== absent)) {
      if (!world.isStorm) break
      const added = world.addMachine()
      added.start()
      await until(world, () => isMember(world, added))
      await remove(world, old)
    }
    await until(world, () => world.truth.areMembersSettled)
    if (world.isStorm) finish(world, absent)
    else restart(absent)
  }
  return {
    name,
    strike: (world) => {
      const { machines, addresses } = world
      const absent = machines.find(({ leads }) => !leads)
      if (leaderOf(world) === undefined || absent === undefined || machines.length > addresses.length) return false
      keepDown(absent)
      void replaceOthers(world, absent)
      return true
    },
  }
}

async function remove(world: World, machine: Machine): Promise<void> {
  while (world.isStorm && isMember(world, machine)) {
    leaderOf(world)?.engine?.changeMembers({ type: 'remove', address: machine.address })
    await until(world, () => !isMember(world, machine), REPEAT_MS)
  }
}

/** Resolves when the condition holds, the storm is over, or `msMax` has passed. */
function until(world: World, condition: () => boolean, msMax = Number.POSITIVE_INFINITY): Promise<void> {
  return new Promise((resolve) => world.schedule.onceSo(() => !world.isStorm || condition(), msMax, resolve))
}

function keepDown(machine: Machine): void {
  machine.crash()
  machine.mayStart = false
}

function restart(machine: Machine): void {
  machine.mayStart = true
  machine.start()
}
