// The simulated transfer of a data file to a new node, and a fault that disturbs it.
import { FILE_TABLES, type FileTable } from '../../node/store/checked/checksum.ts'
import type { OfferedFile, ReceivedFile } from '../../node/store/file-transfer.ts'
import type { Tables } from '../../node/store/tables.ts'
import type { Fault } from './faults.ts'
import type { Machine } from './machine.ts'
import { isMember, leaderOf } from './member-faults.ts'
import type { ScheduleWrite } from './row-file.ts'

/** A data file's rows. Keys and values have one character per byte. */
export type FileRows = readonly (readonly [table: FileTable, key: string, value: string])[]

export function rowsOfFile(rowsOf: (table: FileTable) => Iterable<{ key: Uint8Array; value: Uint8Array }>): FileRows {
  const text = (bytes: Uint8Array) => Buffer.from(bytes).toString('latin1')
  return FILE_TABLES.flatMap((table) =>
    Array.from(rowsOf(table), (row) => [table, text(row.key), text(row.value)] as const),
  )
}

/** Performs a disk operation, which a crash can cut off. */
function io(write: ScheduleWrite, land: () => void = () => undefined): Promise<void> {
  return new Promise((resolve, reject) => write(land, (failure) => (failure === null ? resolve() : reject(failure))))
}

export function offeredFile(rows: FileRows, write: ScheduleWrite, released: () => void): OfferedFile {
  const file = Buffer.from(JSON.stringify(rows))
  return {
    bytes: file.length,
    read: (offset, length) => io(write).then(() => file.subarray(offset, offset + length)),
    release: async () => released(),
  }
}

/** `load` opens the rows as tables, and returns a function that makes them the disk's own. */
export function receivedFile(
  bytes: number,
  write: ScheduleWrite,
  load: (rows: FileRows) => { readonly tables: Tables; readonly install: () => void },
  discarded: () => void,
): ReceivedFile {
  const file = Buffer.alloc(bytes)
  let install: (() => void) | null = null
  let isDiscarded = false
  return {
    verified: 0,
    write: (offset, part) => io(write, () => file.set(part, offset)),
    open: () =>
      io(write).then(() => {
        if (isDiscarded) throw new Error('the file was discarded')
        const loaded = load(JSON.parse(file.toString()))
        install = loaded.install
        return loaded.tables
      }),
    install: () => (isDiscarded ? Promise.reject(new Error('the file was discarded')) : io(write, () => install?.())),
    discard: async () => {
      isDiscarded = true
      discarded()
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
