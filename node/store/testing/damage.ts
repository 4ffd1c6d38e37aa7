import fs, { fstatSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { openTables } from '../disk/open.ts'
import { readState, stateChange } from '../format/node-state.ts'
import { LOST_ROW } from '../format/rows.ts'
import { directoryFiles } from '../sorted/files.ts'
import { type FileInfo, jobOf, newestList } from '../sorted/list.ts'
import type { SortedTables } from '../sorted/tables.ts'
import type { RowChange } from '../tables.ts'

/** Uses the tables of a closed store. */
export async function withTables<T>(directory: string, use: (tables: SortedTables) => T | Promise<T>): Promise<T> {
  const tables = await openTables(directory, {}, { failed: () => undefined })
  try {
    return await use(tables)
  } finally {
    await tables.close()
  }
}

export function changeRows(directory: string, changes: readonly RowChange[]): Promise<void> {
  return withTables(directory, (tables) => tables.write(changes))
}

/** Changes an entry of a closed store as a bug would, or marks it as the conversion does if 0.9.0 has lost it. */
export function damageEntry(directory: string, name: string, how: 'garble' | 'remove' | 'lose'): Promise<void> {
  return withTables(directory, (tables) => {
    const key = Buffer.from(name)
    if (tables.get('entries', key) === undefined) throw new Error(`${directory} has no ${JSON.stringify(name)}`)
    const value = { garble: Buffer.alloc(20, 0xff), remove: null, lose: LOST_ROW }[how]
    const { state, accepted = null, log } = readState(tables, directory)
    if (log === null) throw new Error(`${directory} has no state`)
    const damaged = how === 'lose' ? [...state.damaged, `e${name}`] : state.damaged
    return tables.write([{ table: 'entries', key, value }, stateChange({ ...state, damaged }, accepted, log)])
  })
}

export function sortedFilesIn(directory: string): string[] {
  return readdirSync(directory).filter((name) => jobOf(name) !== undefined)
}

export function storedBytesIn(directory: string): Buffer {
  return Buffer.concat(sortedFilesIn(directory).map((name) => readFileSync(join(directory, name))))
}

/** Changes the bytes of a file in place. */
export function changeFile<T>(path: string, change: (bytes: Buffer) => T): T {
  const bytes = readFileSync(path)
  const result = change(bytes)
  writeFileSync(path, bytes, { flag: 'r+' })
  return result
}

/** Flips a bit in the first occurrence of `text` in each sorted file. The parity can correct that. */
export function flipBitIn(directory: string, text: string, also?: (bytes: Buffer, file: FileInfo) => void): void {
  const files = newestList(directoryFiles(directory), () => undefined)?.runs.flat() ?? []
  const changed = files.filter((file) =>
    changeFile(join(directory, file.name), (bytes) => {
      const at = bytes.subarray(0, file.index.offset).indexOf(text)
      if (at < 0) return false
      bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at)
      also?.(bytes, file)
      return true
    }),
  )
  if (changed.length === 0) throw new Error(`the files in ${directory} do not contain ${text}`)
}

/** Like `flipBitIn`, but also destroys the parity, so that the block is lost. */
export function destroyBlockWith(directory: string, text: string): void {
  flipBitIn(directory, text, (bytes, { parity }) => bytes.fill(0x55, parity.offset, parity.offset + parity.length - 24))
}

type Read = [descriptor: number, buffer: Buffer, offset: number, length: number, position: number | null]

/**
 * Makes reads of a range of bytes fail as they do on a bad sector, until the result is disposed. A sequential read of
 * the file fails immediately.
 */
export function failReads(path: string, from: number, to: number): Disposable {
  const { read, readSync } = fs
  const { ino } = statSync(path)
  const error = Object.assign(new Error('EIO: i/o error, read'), { code: 'EIO', syscall: 'read' })
  const fails = ([descriptor, , , length, position]: readonly [...Read, ...unknown[]]): boolean =>
    fstatSync(descriptor).ino === ino && (typeof position !== 'number' || (position < to && position + length > from))
  const install = (functions: object): void => {
    Object.assign(fs, functions)
    syncBuiltinESMExports()
  }
  install({
    read: (...args: [...Read, (error: unknown) => void]) =>
      fails(args) ? process.nextTick(args[5], error) : read(...args),
    readSync: (...args: Read) => {
      if (fails(args)) throw error
      return readSync(...args)
    },
  })
  return { [Symbol.dispose]: () => install({ read, readSync }) }
}
