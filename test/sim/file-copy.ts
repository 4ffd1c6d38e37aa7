// The simulated transfer of a data file to a new node, and the faults that disturb it.
import type { MemberRequest } from '../../node/engine/members.ts'
import { TABLES, type Table, type Tables } from '../../node/store/tables.ts'
import type { OfferedFile, ReceivedFile } from '../../node/store/transfer/file-transfer.ts'
import { damageFile, mayLoseStore } from './damage-faults.ts'
import { Failure } from './failure.ts'
import type { Fault } from './faults.ts'
import type { Machine } from './machine.ts'
import { isMember, leaderOf } from './member-faults.ts'
import { SlowLink } from './slow-link.ts'

/** A data file's rows. Keys and values have one character per byte. */
export type FileRows = readonly (readonly [table: Table, key: string, value: string])[]

/** Simulates a write. `land` is called if the write reaches the disk, and `done` if the process is still running. */
export type ScheduleWrite = (land: () => void, done: (failure: unknown) => void) => void

/** Performs a disk operation, which a crash can cut off. */
function io(write: ScheduleWrite, land: () => void = () => undefined): Promise<void> {
  return new Promise((resolve, reject) => write(land, (failure) => (failure === null ? resolve() : reject(failure))))
}

export function offeredFile(tables: Pick<Tables, 'scan'>, write: ScheduleWrite): OfferedFile {
  const all = new Uint8Array()
  const text = (bytes: Uint8Array) => Buffer.from(bytes).toString('latin1')
  const rows: FileRows = TABLES.flatMap((table) =>
    Array.from(tables.scan(table, all, all), (row) => [table, text(row.key), text(row.value)] as const),
  )
  const file = Buffer.from(JSON.stringify(rows))
  return {
    bytes: file.length,
    read: (offset, length) => io(write).then(() => file.subarray(offset, offset + length)),
    release: async () => undefined,
  }
}

/** `load` opens the rows as tables, and returns a function that makes them the disk's own. */
export function receivedFile(
  bytes: number,
  write: ScheduleWrite,
  load: (rows: FileRows) => { readonly tables: Tables; readonly install: () => void },
): ReceivedFile {
  const file = Buffer.alloc(bytes)
  let install: (() => void) | null = null
  let tables: Tables | undefined
  let isDiscarded = false
  return {
    verified: 0,
    write: (offset, part) => io(write, () => file.set(part, offset)),
    open: () =>
      io(write).then(() => {
        if (isDiscarded) throw new Error('the file was discarded')
        const loaded = load(JSON.parse(file.toString()))
        install = loaded.install
        tables = loaded.tables
        return loaded.tables
      }),
    install: (changes) =>
      io((_, done) => tables?.commit(changes, done)).then(() => {
        if (isDiscarded) throw new Error('the file was discarded')
        return io(write, () => install?.())
      }),
    discard: async () => {
      isDiscarded = true
    },
  }
}

/** Adds a node, and disturbs its copy of the data file. Once the node is a member, the fault removes it again. */
export const COPY_DISTURBED: Fault = {
  name: 'copy of a data file disturbed',
  strike: (world, random) => {
    const { machines, schedule, truth, addresses } = world
    const leader = leaderOf(world)
    const extra = machines.slice(addresses.length).find(({ isRemoved }) => !isRemoved)
    if (leader === undefined || !world.isSetUp || !truth.areMembersSettled) return false
    if (extra !== undefined) {
      if (isMember(world, extra)) leader.engine?.changeMembers({ type: 'remove', address: extra.address })
      return false
    }
    const added = machines.find(({ isRemoved }) => isRemoved) ?? world.addMachine()
    if (added.isRemoved) added.wipe()
    added.start()
    const restart = (machine: Machine, actionsMax = 200): void => {
      machine.crashSoon(random.between(1, actionsMax))
      schedule.after(random.between(100, 1_000), () => {
        machine.crash()
        machine.start()
      })
    }
    const fill = ({ disk }: Machine): void => {
      disk.behavior.isFull = true
      schedule.after(1_500, () => {
        disk.behavior.isFull = false
      })
    }
    const disturb = (): void => {
      const source = machines.find(({ disk }) => disk.offers > 0)
      if (!world.isStorm || source === undefined) return
      const choice = random.below(5)
      if (choice === 0) restart(source)
      else if (choice === 1) restart(added)
      else if (choice === 2) fill(source)
      else if (choice === 3) added.disk.onReceived = () => restart(added, 12)
    }
    schedule.pollUntil(() => added.disk.isReceiving, 3_000, disturb)
    return true
  },
}

/**
 * Like `COPY_DISTURBED`, but also damages the files that a member has just offered. Earlier damage would stop the member
 * in the checkpoint for its offer. An addition takes no copy of the data away, so the cluster can still lose one member.
 */
export const SOURCE_DAMAGED: Fault = {
  name: 'source of a copy damaged',
  strike: (world, random) => {
    const { machines, schedule, truth } = world
    const members = machines.filter(({ isRemoved }) => !isRemoved)
    if (members.length > world.addresses.length || !members.every((member) => mayLoseStore(world, member))) return false
    if (!COPY_DISTURBED.strike(world, random)) return false
    const findSource = () => members.find(({ disk }) => disk.offers > 0)
    schedule.pollUntil(
      () => findSource() !== undefined,
      1_000,
      () => {
        const source = findSource()
        const isSound = world.isSoundWithout([]) && truth.lostMembers.length === 0
        if (source !== undefined && isSound && world.isStorm) damageFile(world, source, random)
      },
    )
    return true
  },
}

/** On a sound network, a node exits within this time after the leader has dropped it. */
const EXIT_MS_MAX = 3_000

/**
 * Shrinks the cluster to one member, adds a node over a slow link, and cancels the addition during the copy. The node
 * then joins over such a link again, followed by the former members. This fault is injected only once.
 */
export const SLOW_COPY_CANCELLED: Fault = {
  name: 'slow copy of a data file cancelled',
  strike: (world, random) => {
    const { machines, schedule, network, truth, addresses } = world
    if (leaderOf(world) === undefined || !world.isSetUp || machines.length > addresses.length) return false
    const leaving = machines.filter((machine) => machine !== leaderOf(world))
    const added = world.addMachine()
    for (const { name } of machines) network.setLinkDelay(name, added.name, 1)
    const change = (request: MemberRequest) => leaderOf(world)?.engine?.changeMembers(request)
    const isListed = (machine: Machine) =>
      isMember(world, machine) || truth.config?.change?.add?.id === machine.identity
    const rejoin = (machine: Machine): void => {
      machine.wipe()
      machine.start()
    }
    // Each `yield` lets some time pass.
    function* remove(machine: Machine) {
      while (isListed(machine)) yield change({ type: 'remove', address: machine.address })
      const endMs = schedule.now + EXIT_MS_MAX
      while (!machine.isRemoved && schedule.now < endMs) yield
      if (!machine.isRemoved) throw new Failure('liveness', `${machine.name} was removed, but has not exited`)
    }
    function* steps() {
      for (const machine of leaving) yield* remove(machine)
      Object.assign(added, { joins: false, mayStart: true, slowLink: new SlowLink(world, random) }).start()
      while (added.identity === null) yield
      const member = { id: added.identity, address: added.address }
      while (!added.disk.isReceiving) yield change({ type: 'add', member, replaces: null })
      yield* remove(added)
      world.witness.record('node exited after the only member cancelled its addition')
      added.slowLink = new SlowLink(world, random)
      rejoin(added)
      while (!isMember(world, added)) yield
      for (const machine of leaving.slice(1)) rejoin(machine)
    }
    added.mayStart = false
    const running = steps()
    const advance = (): void => {
      if (!world.isStorm) added.mayStart = true
      else if (running.next().done !== true) schedule.after(random.between(10, 100), advance)
    }
    advance()
    return true
  },
}
