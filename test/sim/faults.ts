import type { Random } from '../support/random.ts'
import { type Machine, SERVE_MS } from './machine.ts'
import { MEMBER_FAULTS } from './member-faults.ts'
import type { World } from './world.ts'

/** A fault that the simulator injects into a running cluster at random times. */
export interface Fault {
  readonly name: string
  /**
   * Injects the fault, or returns false if that is currently impossible. The fault ends on its own after a while, or
   * earlier if the simulator heals the cluster.
   */
  strike(world: World, random: Random): boolean
}

/** Picks the leader half of the time, and otherwise a random running machine. */
function pickVictim(world: World, random: Random): Machine | undefined {
  const running = world.machines.filter(({ isRunning }) => isRunning)
  const leaders = running.filter(({ leads }) => leads)
  if (leaders.length > 0 && random.chance(0.5)) return random.pick(leaders)
  return running.length === 0 ? undefined : random.pick(running)
}

function onVictim(strike: (machine: Machine, world: World, random: Random) => void): Fault['strike'] {
  return (world, random) => {
    const machine = pickVictim(world, random)
    if (machine === undefined) return false
    strike(machine, world, random)
    return true
  }
}

function restartLater(machine: Machine, world: World, random: Random): void {
  world.schedule.after(random.between(5, 100) * 10 ** random.between(0, 1.5), () => machine.start())
}

/** Cuts connections in the given directions, and restores all of them after a while. */
function partition(
  cuts: (machines: readonly Machine[], world: World, random: Random) => [string, string][],
): Fault['strike'] {
  return (world, random) => {
    const directions = cuts(random.shuffled(world.machines), world, random)
    for (const [from, to] of directions) world.network.cut(from, to)
    world.note(`cut: ${directions.map((direction) => direction.join('>')).join(' ')}`)
    world.schedule.after(random.between(100, 3000), () => {
      world.note('cuts mended')
      world.network.heal()
    })
    return true
  }
}

/** Fails the next commit, which makes the process exit. The disk recovers after a while. */
function failingDisk(failure: 'fsync' | 'full'): Fault['strike'] {
  return onVictim((machine, world, random) => {
    machine.disk.behavior.failure = failure
    world.schedule.after(random.between(300, 1500), () => {
      machine.disk.behavior.failure = null
      machine.start()
    })
  })
}

function bothWays(a: Machine, b: Machine): [string, string][] {
  return [
    [a.name, b.name],
    [b.name, a.name],
  ]
}

/**
 * Crashes the leader while a member is catching up after a long downtime.
 *
 * The member must then catch up from the surviving followers under the worst conditions: they have missed the latest
 * decrees, and they have dropped old tombstones that the member still needs.
 */
export const LEADER_CRASH_DURING_CATCH_UP: Fault = {
  name: 'leader lost to a returned member',
  strike: (world, random) => {
    const { schedule, network, machines } = world
    const followers = machines.filter(({ isRunning, leads }) => isRunning && !leads)
    if (followers.length < 2) return false
    const returned = random.pick(followers)
    const voted = () => returned.engine?.core?.state.accepted?.slot ?? 0
    const loseLeader = (): void => {
      const leader = machines.find(({ leads, isPaused }) => leads && !isPaused)
      if (leader === undefined) return
      const running = machines.filter((machine) => machine.isRunning && machine !== leader && machine !== returned)
      // Choose the nodes to crash later: the leader and enough followers to form the largest possible minority. Then
      // disconnect the remaining followers in `running`, so that the leader needs the vote of the member that is
      // catching up.
      const lost = [leader, ...running.splice(0, Math.ceil((running.length + 2) / 2) - 2)]
      for (const late of running) {
        late.pause()
        for (const one of lost) for (const [from, to] of bothWays(one, late)) network.cut(from, to)
      }
      const before = voted()
      const hasVoted = () => voted() > before + 2
      schedule.pollUntil(hasVoted, 1_000, () => {
        for (const machine of lost) {
          machine.crash()
          restartLater(machine, world, random)
        }
        network.heal()
        for (const late of running) schedule.after(random.between(0, 300), () => late.resume())
      })
    }
    const slot = voted()
    returned.crash()
    returned.mayStart = false
    schedule.after(random.between(500, 1_500), () => {
      returned.mayStart = true
      returned.start()
      for (const machine of machines) machine.serveMs = 500
      schedule.after(1_500, () => {
        for (const machine of machines) machine.serveMs = SERVE_MS
      })
      schedule.pollUntil(() => voted() > slot, 500, loseLeader)
    })
    return true
  },
}

export const FAULTS: readonly Fault[] = [
  LEADER_CRASH_DURING_CATCH_UP,
  {
    name: 'crash',
    strike: onVictim((machine, world, random) => {
      machine.crash()
      restartLater(machine, world, random)
    }),
  },
  {
    name: 'crash in the middle',
    strike: onVictim((machine, world, random) => {
      machine.crashSoon(1 + random.below(40))
      world.schedule.after(random.between(200, 2000), () => machine.start())
    }),
  },
  {
    name: 'power cut in a write',
    strike: onVictim((machine, world, random) => {
      machine.cutPowerInWrite()
      world.schedule.after(random.between(100, 1500), () => machine.start())
    }),
  },
  {
    name: 'crash of all',
    strike: (world, random) => {
      for (const machine of world.machines) {
        machine.crash()
        restartLater(machine, world, random)
      }
      return true
    },
  },
  {
    // Crashes the whole cluster. The downtime is long enough for keys to expire, and for each node to detect the outage
    // when it restarts. We inject this fault at most once per run, so that the cluster has time to make progress.
    name: 'outage',
    strike: (world, random) => {
      if (!world.isSetUp || world.hasHadOutage) return false
      world.hasHadOutage = true
      const backMs = random.between(4_000, 6_000)
      for (const machine of world.machines) {
        machine.crash()
        machine.mayStart = false
        world.schedule.after(backMs + random.between(0, 100), () => {
          machine.mayStart = true
          machine.start()
        })
      }
      return true
    },
  },
  {
    name: 'short lives',
    strike: onVictim((machine, world, random) => {
      let lives = 2 + random.below(4)
      const again = (): void => {
        machine.crash()
        machine.start()
        lives -= 1
        if (lives > 0) world.schedule.after(random.between(5, 120), again)
      }
      again()
    }),
  },
  {
    // Keeps a follower down for so long that its peers discard the changes it has missed.
    name: 'long absence',
    strike: (world, random) => {
      const running = world.machines.filter(({ isRunning, leads }) => isRunning && !leads)
      if (running.length < Math.floor(world.machines.length / 2) + 1) return false
      const machine = random.pick(running)
      machine.crash()
      machine.mayStart = false
      world.schedule.after(random.between(800, 4_000), () => {
        machine.mayStart = true
        machine.start()
      })
      return true
    },
  },
  {
    name: 'crash while catching up',
    strike: (world, random) => {
      const behind = world.machines.filter(({ engine }) => (engine?.core?.state.sync ?? null) !== null)
      if (behind.length === 0) return false
      const machine = random.pick(behind)
      machine.crash()
      world.schedule.after(random.between(0, 30), () => machine.start())
      return true
    },
  },
  {
    name: 'orderly stop',
    strike: onVictim((machine, world, random) => {
      machine.stop(random.between(20, 200))
      world.schedule.after(random.between(300, 1500), () => machine.start())
    }),
  },
  {
    name: 'pause',
    strike: onVictim((machine, world, random) => {
      machine.pause()
      world.schedule.after(random.between(20, 200) * 10 ** random.fraction(), () => machine.resume())
    }),
  },
  {
    name: 'minority cut off',
    strike: partition((machines) => {
      const count = Math.floor((machines.length - 1) / 2)
      const apart = machines.slice(0, count)
      return apart.flatMap((one) => machines.slice(count).flatMap((other) => bothWays(one, other)))
    }),
  },
  {
    name: 'leader cut off',
    strike: (world, random) =>
      world.machines.some(({ leads }) => leads) &&
      partition((machines) => {
        const leader = machines.find(({ leads }) => leads)
        return machines.flatMap((other) => (leader === undefined || other === leader ? [] : bothWays(leader, other)))
      })(world, random),
  },
  {
    name: 'ring',
    strike: partition((machines) =>
      machines.flatMap((one, index) =>
        machines.flatMap((other, at) => {
          const apart = Math.abs(index - at)
          // Keep only the links between neighbours in a ring. With three nodes, a ring would be fully connected, so use
          // a chain instead.
          const isLink = machines.length === 3 ? index + at !== 2 : apart === 1 || apart === machines.length - 1
          return at <= index || isLink ? [] : bothWays(one, other)
        }),
      ),
    ),
  },
  {
    name: 'one way cut',
    strike: partition(([one, ...others], _, random) =>
      others.flatMap((other): [string, string][] => {
        if (one === undefined || random.chance(0.4)) return []
        return [random.chance(0.5) ? [one.name, other.name] : [other.name, one.name]]
      }),
    ),
  },
  {
    name: 'flapping',
    strike: (world, random) => {
      const one = random.pick(world.machines)
      const other = random.pick(world.machines.filter((machine) => machine !== one))
      let flaps = 4 + random.below(10)
      const flap = (): void => {
        flaps -= 1
        if (flaps % 2 === 1) for (const [from, to] of bothWays(one, other)) world.network.cut(from, to)
        else world.network.heal()
        if (flaps > 0) world.schedule.after(random.between(10, 300), flap)
      }
      flap()
      return true
    },
  },
  {
    name: 'clogged path',
    strike: (world, random) => {
      const one = random.pick(world.machines)
      const other = random.pick(world.machines.filter((machine) => machine !== one))
      world.network.clog(one.name, other.name, random.between(50, 2000))
      return true
    },
  },
  {
    // Tries to provoke a stale read. We pause the leader until another node has taken over. When the old leader
    // resumes, client reads arrive before any news of the election. With five nodes, we also pause one follower, so
    // that it still acknowledges the old leader.
    name: 'leader hears late',
    strike: (world, random) => {
      const leader = world.machines.find(({ leads, isPaused }) => leads && !isPaused)
      if (leader === undefined) return false
      const lateMs = random.between(300, 1200)
      const others = world.machines.filter((machine) => machine !== leader)
      const late = [leader, ...others.splice(0, world.addresses.length === 5 ? 1 : 0)]
      const clog = (forMs: number) => {
        for (const other of others) for (const one of late) world.network.clog(other.name, one.name, forMs)
      }
      clog(lateMs)
      world.schedule.after(random.between(1, 12), () => {
        // Delay peer messages to the nodes that we pause, so that client reads arrive first when those nodes resume.
        clog(lateMs + 100)
        for (const one of late) one.pause()
      })
      world.schedule.after(lateMs + 30, () => {
        for (const one of late) one.resume()
      })
      return true
    },
  },
  {
    name: 'slow disk',
    strike: onVictim((machine, world, random) => {
      const { behavior } = machine.disk
      const usualMs = behavior.commitMs
      behavior.commitMs = random.between(10, 300)
      world.schedule.after(random.between(300, 3000), () => {
        behavior.commitMs = Math.min(usualMs, behavior.commitMs)
      })
    }),
  },
  { name: 'fsync error', strike: failingDisk('fsync') },
  { name: 'disk full', strike: failingDisk('full') },
  {
    // The node notices that disk space is low before any write fails. Until space is freed, the cluster rejects writes
    // that would add data.
    name: 'nearly full',
    strike: (world, random) => {
      if (!world.isSetUp) return false
      const machine = random.pick(world.machines)
      machine.disk.behavior.isFull = true
      world.schedule.after(random.between(1_500, 6_000), () => {
        machine.disk.behavior.isFull = false
      })
      return true
    },
  },
  {
    name: 'disk wiped',
    strike: (world, random) => {
      const machine = pickVictim(world, random)
      if (machine === undefined || !world.mayLoseDisk(machine)) return false
      machine.wipe()
      restartLater(machine, world, random)
      return true
    },
  },
  {
    // Deletes the data files of either one running node or all running nodes. Each affected node notices within a
    // second, and saves its data to new files.
    name: 'files deleted',
    strike: (world, random) => {
      const running = world.machines.filter(({ engine }) => engine !== null)
      if (running.length === 0) return false
      for (const machine of random.chance(0.5) ? running : [random.pick(running)]) {
        machine.deleteFiles()
      }
      return true
    },
  },
  {
    // Runs two processes as the same node. The new process takes over the disk, but the old process keeps running. Each
    // process can reach half of the other nodes.
    name: 'disk taken over',
    strike: (world, random) => {
      const { machines, network, schedule } = world
      const machine = pickVictim(world, random)
      if (machine?.engine?.core == null || machine.isPaused) return false
      const others = machines.filter((other) => other !== machine).sort((a, b) => Number(b.leads) - Number(a.leads))
      const far = others.splice(others.length / 2)
      for (const one of others)
        for (const other of far) for (const [from, to] of bothWays(one, other)) network.cut(from, to)
      machine.takeOver(others)
      schedule.after(random.between(500, 3_000), () => {
        machine.endShadow()
        network.heal()
      })
      return true
    },
  },
  {
    name: 'clock jump',
    strike: onVictim((machine, _, random) => {
      machine.clock.aheadMs += random.between(-60_000, 60_000)
    }),
  },
  {
    // Makes the clock jump back and forth every few milliseconds, so that it can jump while the leader is building a
    // batch of transactions.
    name: 'clock trembles',
    strike: onVictim((machine, world, random) => {
      let times = 50 + random.below(300)
      const again = (): void => {
        machine.clock.aheadMs += random.between(-40, 40)
        times -= 1
        if (times > 0) world.schedule.after(random.between(0.2, 4), again)
      }
      again()
    }),
  },
  {
    name: 'clock far ahead',
    strike: onVictim((machine, world, random) => {
      world.hasClockJumped = true
      machine.clock.aheadMs += random.between(0.5, 3) * 3_600_000
    }),
  },
  {
    // Makes the leader hand off to a random member, even one that is down, partitioned or far behind.
    name: 'handed to one member',
    strike: (world, random) => {
      const leader = world.machines.find(({ leads, isPaused }) => leads && !isPaused)
      if (leader === undefined) return false
      leader.handOffTo(random.pick(world.machines.filter((machine) => machine !== leader)))
      return true
    },
  },
  {
    name: 'stream broken',
    strike: onVictim((machine, world, random) => {
      machine.unreachable(random.pick(world.machines).address)
    }),
  },
  ...MEMBER_FAULTS,
]
