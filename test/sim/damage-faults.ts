import { isOfKind } from '../../node/codec/session-name.ts'
import { FILE_TABLES, type FileTable } from '../../node/store/checked/checksum.ts'
import { recover } from '../../node/store/checkpointer.ts'
import { readState } from '../../node/store/format/node-state.ts'
import { Framing, HEAD_BYTES } from '../../node/store/wal/frame.ts'
import { SegmentLogPlace } from '../../node/store/wal/segments.ts'
import type { Random } from '../support/random.ts'
import type { SimDisk } from './disk.ts'
import type { Fault } from './faults.ts'
import { hasGoodCopy } from './good-copies.ts'
import type { Machine } from './machine.ts'
import { isVital, recordOf } from './machine-damage.ts'
import { isMember, leaderOf } from './member-faults.ts'
import { ROW_DAMAGES, type RowDamage } from './row-file.ts'
import type { World } from './world.ts'

/** Entries and sessions are damaged most often, because their repair is the most intricate. */
const TARGET_TABLES: readonly FileTable[] = [...FILE_TABLES, 'entries', 'entries', 'entries', 'entries', 'sessions']

/** If no peer has exposed a reverted disk after this many ms, the operator wipes the disk. */
const REVERTED_MS_MAX = 1_500

function mayLoseStore(world: World, machine: Machine): boolean {
  const { damage, disk, identity } = machine
  if (identity === null || world.truth.hasLostDisk(identity) || damage.isEndangered || disk.isDeleted) return false
  return isMember(world, machine) && world.mayLoseDisk(machine)
}

/** Damages up to `count` rows of a table. Returns false if no row was eligible. */
function damageRows(
  world: World,
  machine: Machine,
  damage: RowDamage,
  random: Random,
  table = random.pick(TARGET_TABLES),
  count = random.pick([1, 3, 10]),
): boolean {
  const file = machine.disk.rowFile
  if (file === null || machine.isRemoved) return false
  let hasStruck = false
  for (const key of random.shuffled(file.targets(table, damage)).slice(0, count)) {
    const record = recordOf(table, key)
    if (record !== null && !hasGoodCopy(world, record, [machine])) continue
    if (isVital(table, key) && !mayLoseStore(world, machine)) continue
    file.damage(table, key, damage)
    world.note(`${machine.name} ${damage}: ${table} ${JSON.stringify(key)}`)
    world.witness.record(`damage in the table ${table}`)
    hasStruck = true
  }
  if (hasStruck && !machine.isPaused && random.chance(0.1)) file.breakStructure()
  if (hasStruck && !machine.isRunning) world.witness.record('stopped node damaged')
  return hasStruck
}

function rowFault(damage: RowDamage): Fault {
  return {
    name: damage,
    strike: (world, random) => {
      const { machines, schedule, witness } = world
      const chosen = random.chance(0.3) ? random.shuffled(machines) : [random.pick(machines)]
      const victims = chosen.filter((machine) => damageRows(world, machine, damage, random))
      if (victims.length > 1) witness.record('several nodes damaged at once')
      // After a restart, the node must read rows that it had held in memory, and replays its log over them.
      for (const machine of victims.filter(() => random.chance(0.1))) {
        machine.crash()
        schedule.after(random.between(5, 500), () => machine.start())
      }
      return victims.length > 0
    },
  }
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

/** Faults that damage individual rows, or that prolong such damage. */
export const ROW_FAULTS: readonly Fault[] = [
  ...ROW_DAMAGES.map(rowFault),
  {
    // Makes a follower miss some decrees, and damages its rows once they contain later ones. The missed decrees then
    // arrive for rows whose age is unknown, so an exact copy can no longer repair those rows.
    name: 'rows damaged while catching up',
    strike: (world, random) => {
      const { schedule, network, machines } = world
      const leader = leaderOf(world)
      const machine = random.pick(machines)
      if (leader === undefined || machine === leader || !world.isSetUp) return false
      const hasGap = (): boolean => {
        const marks = machine.engine?.core?.state.marks
        return marks !== undefined && marks.complete < marks.applied
      }
      const strike = (): void => {
        if (!world.isStorm) return
        machine.damage.isCheckDue = true
        for (const table of ['entries', 'sessions'] as const)
          damageRows(world, machine, 'row hidden', random, table, 30)
      }
      const checkpoint = (): void => {
        // The machine handles a failure of its store.
        if (!machine.isPaused) machine.store?.measure(true).then(strike, () => undefined)
      }
      const prolongGap = (): void => {
        if (!hasGap() || !world.isStorm) return
        // Hold back the follower's requests for the missed decrees, while it merges later ones.
        for (const { name } of machines) network.clog(machine.name, name, 150)
        // Strike shortly before the missed decrees arrive, or newer writes would replace most of the damaged rows.
        schedule.after(random.between(120, 145), checkpoint)
      }
      if (hasGap()) return false
      network.cut(leader.name, machine.name)
      schedule.after(random.between(20, 150), () => {
        network.restore(leader.name, machine.name)
        schedule.pollUntil(hasGap, 100, prolongGap)
      })
      return true
    },
  },
  {
    name: 'copies lost or delayed',
    strike: ({ machines, schedule }, random) => {
      const { damage } = random.pick(machines)
      if (damage.losesCopies || damage.copyDelayMs > 0 || damage.records().size === 0) return false
      if (random.chance(0.4)) damage.losesCopies = true
      else damage.copyDelayMs = random.between(10, 100)
      schedule.after(random.between(50, 800), () => {
        damage.losesCopies = false
        damage.copyDelayMs = 0
      })
      return true
    },
  },
]

/** Restarts a node with damage to some entries, and to an unrelated block of its manifest. */
export const MANIFEST_AND_ROWS_DAMAGED: Fault = {
  name: 'manifest and rows damaged',
  strike: (world, random) => {
    const machine = random.pick(world.machines)
    const file = machine.disk.rowFile
    if (machine.engine === null || !file?.targets('entries', 'row hidden').length || !mayLoseStore(world, machine))
      return false
    machine.crash()
    world.schedule.after(1, () => machine.start())
    const damage = random.pick(['value damaged', 'key damaged', 'row hidden'] as const)
    const blocks = file.targets('manifest', damage).filter((key) => FILE_TABLES[key.charCodeAt(0)] !== 'entries')
    if (blocks.length === 0 || !damageRows(world, machine, damage, random, 'entries')) return false
    file.damage('manifest', random.pick(blocks), damage)
    return true
  },
}

/** Damages a session on all members but one. That member has missed writes, and needs a snapshot to catch up. */
export const CURRENT_COPIES_DAMAGED: Fault = {
  name: 'current copies damaged',
  strike: ({ isSetUp, machines, schedule, truth }, random) => {
    if (!isSetUp || !truth.isFormedEverywhere) return false
    const absent = random.pick(machines)
    const others = machines.filter((machine) => machine !== absent)
    const complete = absent.engine?.core?.state.durableComplete ?? 0
    absent.crash()
    schedule.after(500, () => {
      for (const machine of others) machine.crash()
      const stored = others.map(({ disk }) => disk.rowFile?.targets('sessions', 'value damaged') ?? [])
      const session = stored.flat().find((id) => isOfKind('client', id) && stored.every((ids) => ids.includes(id)))
      if (session !== undefined) {
        // Unless the absent member has missed an update, its copy must repair the row.
        if (truth.lastUpdateOf(session) > complete) truth.decrees.lostSessions.add(session)
        for (const { disk } of others) disk.rowFile?.damage('sessions', session, 'value damaged')
      }
      for (const machine of machines) machine.start()
    })
    return true
  },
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
