// Faults that take a cluster through several stages, to reach code that random faults hardly ever reach. Each of them
// has a dedicated scenario in swarm.ts.
import type { Random } from '../support/random.ts'
import { Failure } from './failure.ts'
import type { Fault } from './faults.ts'
import { type Machine, SERVE_MS } from './machine.ts'
import { leaderOf } from './member-faults.ts'
import { isCompleting, keepDown, restart, skipPreVote } from './rare-faults.ts'
import { Watcher } from './watcher.ts'
import type { World } from './world.ts'

/** The scenarios keep this many recent decrees. A member that misses more needs a snapshot. */
export const RECENT_SLOTS_MAX = 4
/** How long a snapshot may pause if one source is silent. This allows for three timeouts. */
const NEXT_CHUNK_MS_MAX = 3_000

/**
 * Elects a member that has missed deletions whose tombstones are gone. None of its voters has the latest slots, so it
 * starts to combine their rows, and must notice that it needs a whole snapshot first.
 */
export const ELECTED_BELOW_FLOOR = staged('member below the floor elected', function* (world, leader, followers) {
  const { truth, witness } = world
  const [returning, ...others] = followers
  if (returning === undefined) return
  const voters = others.splice(0, followers.length / 2)
  const absentSlot = truth.slots
  try {
    keepDown(returning)
    yield () => voters.every((voter) => marksOf(voter).floor > absentSlot + 10 * RECENT_SLOTS_MAX)
    returning.damage.losesCopies = true
    restart(returning)
    yield () => hasGap(returning)
    for (const voter of voters) keepDown(voter)
    yield moreSlots(world, RECENT_SLOTS_MAX)
    for (const machine of [leader, ...others]) keepDown(machine)
    voters.forEach(restart)
    yield () => {
      if (voters.every(({ engine }) => engine?.core != null)) skipPreVote(returning)
      return isCompleting(returning)
    }
    if (returning.engine?.core?.state.sync?.everything) witness.record('leader below the floor had no complete voter')
    returning.damage.losesCopies = false
    yield () => !isCompleting(returning)
  } finally {
    returning.damage.losesCopies = false
    world.machines.forEach(restart)
  }
})

/**
 * Interrupts a whole snapshot in a cluster of five, and then loses all chunks from the leader. The member after the leader is
 * ahead of the requester, but below the floor. The requester must continue its snapshot from another follower.
 */
export const SOURCES_FAIL = staged('sources of a whole snapshot failed', function* (world, leader, followers) {
  const { schedule, truth, witness } = world
  const [returning, ...others] = followers
  const idOf = (machine: Machine) => machine.engine?.core?.state.id ?? ''
  const byId = others.toSorted((one, other) => (idOf(one) < idOf(other) ? -1 : 1))
  const stuck = byId.find((machine) => idOf(machine) > idOf(leader)) ?? byId[0]
  if (returning === undefined || stuck === undefined) return
  const current = [leader, ...others.filter((machine) => machine !== stuck)]
  const state = () => returning.engine?.core?.state
  try {
    keepDown(returning)
    yield moreSlots(world, 4 * RECENT_SLOTS_MAX)
    keepDown(stuck)
    const absentSlot = truth.slots
    yield () => current.every((machine) => marksOf(machine).floor > absentSlot + RECENT_SLOTS_MAX)
    // While the stuck member is down, the requester cannot copy the few slots by which that member is ahead.
    for (const machine of current) machine.serveMs = 50
    restart(returning)
    yield () =>
      (state()?.sync?.whole === true && state()?.syncMark !== null) || marksOf(returning).complete > absentSlot
    if (marksOf(returning).complete > absentSlot) return
    returning.damage.losesCopiesFrom = current
    for (const machine of current) machine.serveMs = SERVE_MS
    stuck.damage.losesCopies = true
    restart(stuck)
    yield () => hasGap(stuck) && state()?.sync?.source === idOf(leader)
    returning.damage.losesCopiesFrom = [leader]
    const cursor = state()?.syncMark?.cursor
    const dueMs = schedule.now + NEXT_CHUNK_MS_MAX
    yield () => state()?.syncMark?.cursor !== cursor || schedule.now >= dueMs
    if (schedule.now >= dueMs) throw new Failure('liveness', `${returning.name} asks no healthy follower for chunks`)
    if ((state()?.syncMark?.upTo ?? marksOf(returning).complete) <= absentSlot)
      throw new Failure('liveness', `${stuck.name} has spoiled the snapshot of ${returning.name}`)
    witness.record('whole snapshot skipped a source below the floor')
  } finally {
    for (const machine of current) machine.serveMs = SERVE_MS
    returning.damage.losesCopiesFrom = []
    stuck.damage.losesCopies = false
    world.machines.forEach(restart)
  }
})

/** Resumes a watch from the oldest revision after which a node claims to have all tombstones. */
export const WATCH_AT_FLOOR = staged('watch resumed at the floor', function* (world, leader, _, random) {
  const { watches } = world.truth
  const oldest = () => leader.store?.merged.collectedRevision ?? 0
  const isDeletionNext = () => [...(watches.step(watches.countUpTo(oldest()))?.changes.values() ?? [])].includes(null)
  // The leader must have forgotten the deletion's decree, or the watch would not need the tombstone.
  yield () => isDeletionNext() && marksOf(leader).complete > marksOf(leader).floor + 2
  const options = { prefix: '', patienceMs: 1_000, readMs: 0, leaves: 0, awayMs: 0, forgets: 0 }
  const watcher = new Watcher('w0', world, options, random, { previous: false })
  try {
    watcher.resumeOn(leader, oldest())
    yield () => watcher.isComplete
  } finally {
    watcher.end()
  }
})

/**
 * Slows down the leader's disk, but not enough for an election. The leader must hand off, and must not lead again.
 * Without rotation, all other disks then become as slow, which must not move the leadership.
 */
export function slowLeaderDisk(rotates: boolean): Fault {
  return staged('lasting slow disk on the leader', function* (world, slow, followers, random) {
    const { schedule, witness } = world
    const until = (ms: number, condition: () => boolean) => {
      const dueMs = schedule.now + ms
      return () => condition() || schedule.now >= dueMs
    }
    const commitMs = random.between(110, 250)
    slow.disk.behavior.commitMs = commitMs
    yield until(6_000, () => followers.some(({ leads }) => leads) && !slow.leads)
    if (slow.leads) throw new Failure('liveness', `${slow.name} keeps leading with a slow disk`)
    if (rotates) {
      // The peers need a moment to learn of the slow disk.
      yield until(2_000, () => false)
      yield until(4_000, () => !slow.leads)
      const leaders = new Set<Machine | undefined>()
      yield until(6_000, () => leaders.add(leaderOf(world)).has(slow))
      if (leaders.has(slow)) throw new Failure('liveness', `${slow.name} leads again with a slow disk`)
      if (followers.every((follower) => leaders.has(follower))) witness.record('rotation skipped a slow disk')
    } else {
      witness.record('leader with a slow disk handed off')
      const leader = followers.find(({ leads }) => leads)
      for (const { disk } of followers) disk.behavior.commitMs = commitMs
      yield until(6_000, () => leader?.leads !== true)
      if (leader?.leads !== true) throw new Failure('liveness', 'the leadership moved between equally slow disks')
      witness.record('leader stayed while all disks were slow')
    }
    // Strike only once, because members avoid a disk for longer than the run lasts.
    yield () => false
  })
}

/** Yields the conditions to wait for between the stages. */
type Stages = Generator<() => boolean, void>

/**
 * Creates a fault that strikes when all members are running and up to date. The followers are in random order. When
 * fault injection ends, the remaining stages are skipped, but `finally` blocks still run.
 */
function staged(
  name: string,
  begin: (world: World, leader: Machine, followers: readonly Machine[], random: Random) => Stages,
): Fault {
  const underWay = new WeakSet<World>()
  return {
    name,
    strike: (world, random) => {
      const { machines, schedule, truth } = world
      const leader = leaderOf(world)
      if (leader === undefined || !world.isSetUp || !truth.isFormedEverywhere || underWay.has(world)) return false
      if (machines.some((machine) => marksOf(machine).complete < truth.slots - 2)) return false
      const stages = begin(world, leader, random.shuffled(machines.filter((machine) => machine !== leader)), random)
      const advance = (): void => {
        const stage = world.isStorm ? stages.next() : stages.return()
        if (stage.done) underWay.delete(world)
        else schedule.pollUntil(() => !world.isStorm || stage.value(), Number.POSITIVE_INFINITY, advance)
      }
      underWay.add(world)
      advance()
      return true
    },
  }
}

/** Returns a condition that holds once `count` further slots have been chosen. */
function moreSlots({ truth }: World, count: number): () => boolean {
  const slots = truth.slots + count
  return () => truth.slots >= slots
}

function marksOf({ engine }: Machine) {
  return engine?.core?.state.marks ?? { complete: 0, applied: 0, floor: 0 }
}

function hasGap(machine: Machine): boolean {
  const { complete, applied } = marksOf(machine)
  return complete < applied
}
