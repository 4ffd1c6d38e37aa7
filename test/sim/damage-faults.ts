import { recover } from '../../node/store/checkpointer.ts'
import { readState } from '../../node/store/format/node-state.ts'
import { Framing, HEAD_BYTES } from '../../node/store/wal/frame.ts'
import { SegmentLogPlace } from '../../node/store/wal/segments.ts'
import type { Random } from '../support/random.ts'
import type { SimDisk } from './disk.ts'
import type { Fault } from './faults.ts'
import type { Machine } from './machine.ts'
import { isMember } from './member-faults.ts'
import type { World } from './world.ts'

/** If no peer has exposed a reverted disk after this many ms, the operator wipes the disk. */
const REVERTED_MS_MAX = 1_500

export function mayLoseStore(world: World, machine: Machine): boolean {
  const { damage, disk, identity } = machine
  if (identity === null || world.truth.hasLostDisk(identity) || damage.isEndangered || disk.isDeleted) return false
  return isMember(world, machine) && world.mayLoseDisk(machine)
}

/** Damages one of a machine's sorted files beyond its parity. Returns false if it has none. */
export function damageFile(world: World, machine: Machine, random: Random): boolean {
  const damage = machine.disk.sorted?.damageFile(random)
  if (damage === undefined) return false
  world.note(`${machine.name} has a damaged file: ${damage}`)
  world.witness.record(machine.isRunning ? 'running node damaged' : 'stopped node damaged')
  return true
}

/** The node must stop when it finds the damage, and must then be rebuilt. */
export const FILE_DAMAGED: Fault = {
  name: 'file damaged beyond its parity',
  strike: (world, random) => {
    const machine = random.pick(world.machines)
    if (!world.isSetUp || !mayLoseStore(world, machine)) return false
    // After a restart, the node must read what it had cached, and replays its log over the damaged rows.
    if (random.chance(0.3)) {
      machine.crash()
      world.schedule.after(random.between(5, 500), () => machine.start())
    }
    return damageFile(world, machine, random)
  },
}

/** Deletes a node's files while its disk is full, so that the first attempts to save them fail. */
export const DELETED_ON_FULL_DISK: Fault = {
  name: 'files deleted on a full disk',
  strike: ({ machines, schedule, isSetUp }, random) => {
    const machine = random.pick(machines)
    const { disk } = machine
    if (!isSetUp || machine.engine === null || disk.isDeleted) return false
    machine.deleteFiles()
    if (!disk.isDeleted) return false
    disk.behavior.failure = 'full'
    schedule.after(random.between(50, 1_500), () => {
      disk.behavior.failure = null
      machine.start()
    })
    return true
  },
}

/** The positions of the durable frames that recovery would read. */
function framesOf(disk: SimDisk) {
  const { tables, files } = disk.durable()
  const { log } = readState(tables, disk.place)
  const frames: { segment: number; offset: number; sequence: number; isMarked: boolean }[] = []
  if (log === null) return frames
  const mark = new Framing(log.storeId, 0).decode(files.readMark(), 0)?.frame.sequence ?? 0
  for (const segment of files.list().filter((number) => number >= log.position.segment)) {
    const framing = new Framing(log.storeId, segment)
    for (let offset = segment === log.position.segment ? log.position.offset : HEAD_BYTES; ; ) {
      const found = framing.decode(files.read(segment), offset)
      if (found === null) break
      frames.push({ segment, offset, sequence: found.frame.sequence, isMarked: found.frame.sequence <= mark })
      offset = found.end
    }
  }
  return frames
}

/** Faults that make a node lose state that it has acknowledged. */
export const STATE_LOSS_FAULTS: readonly Fault[] = [
  {
    name: 'log tail lost',
    strike: (world, random) => {
      const machine = random.pick(world.machines)
      if (machine.engine === null || !mayLoseStore(world, machine)) return false
      const last = framesOf(machine.disk).at(-1)
      // The simulated sync mark may trail by one frame, so the loss of only the last frame can be undetectable.
      const earlierFrames = () =>
        framesOf(machine.disk).filter(({ segment, sequence }) => segment === last?.segment && sequence < last.sequence)
      if (earlierFrames().length === 0) return false
      machine.crash('power')
      world.schedule.after(random.between(5, 500), () => machine.start())
      // A checkpoint may have landed during the crash. After two power cuts in a row, the mark can trail further.
      const frames = earlierFrames()
        .filter(({ isMarked }) => isMarked)
        .slice(-5)
      if (frames.length === 0) return false
      const { segment, offset } = random.pick(frames)
      machine.disk.durable().files.read(segment).fill(0, offset)
      machine.damage.recordLoss({ type: 'log tail' })
      return true
    },
  },
  {
    name: 'disk reverted',
    strike: (world, random) => {
      const machine = random.pick(world.machines)
      const { disk, damage, identity } = machine
      if (machine.engine === null || !mayLoseStore(world, machine)) return false
      const { tables, files } = disk.durable()
      const { promised, accepted } = recover(tables, new SegmentLogPlace(files, () => undefined)).overlay.restored
      const revert = disk.takeImage()
      world.schedule.after(random.between(50, 1_000), () => {
        if (!world.isStorm || machine.identity !== identity || !mayLoseStore(world, machine)) return
        machine.crash('power')
        revert()
        world.note(`${machine.name} has an older copy of its disk`)
        damage.recordLoss({ type: 'reverted', progress: promised.counter + (accepted?.slot ?? 0) })
        machine.start()
        world.schedule.after(REVERTED_MS_MAX, () => {
          if (!damage.isReverted) return
          machine.wipe()
          machine.start()
        })
      })
      return true
    },
  },
]
