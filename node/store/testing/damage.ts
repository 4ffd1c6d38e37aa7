import fs, { fstatSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { open } from 'lmdb'
import type { FileTable } from '../checked/checksum.ts'
import { paddedKey } from '../lmdb/pages/padding.ts'
import type { StoredRows } from '../lmdb/tables.ts'

const BINARY = { encoding: 'binary', keyEncoding: 'binary', overlappingSync: false } as const

/** The page sizes of x86 machines, Apple silicon and some ARM servers. */
export const PAGE_SIZES = [4096, 16_384, 65_536] as const

/** Creates an empty data file, as releases up to 0.3.0 did on a machine with this page size. */
export function createDataFile(directory: string, pageSize: number): Promise<void> {
  return open({ path: directory, noSubdir: false, pageSize, ...BINARY }).close()
}

/** Returns the page size in the header of a data file. */
export function pageSizeIn(directory: string): number {
  return readFileSync(join(directory, 'data.mdb')).readUInt32LE(48)
}

/** Changes a table of a closed store, without updating the manifest. */
export async function changeTable(
  directory: string,
  table: FileTable,
  change: (rows: StoredRows) => void,
): Promise<void> {
  const root = open<Uint8Array, Uint8Array>({ path: directory, noSubdir: false, maxDbs: 10, ...BINARY })
  try {
    change(root.openDB<Uint8Array, Uint8Array>(table, BINARY))
  } finally {
    await root.close()
  }
}

/** Garbles or removes a key's row in the data file of a closed store. */
export function damageEntry(directory: string, key: string, how: 'garble' | 'remove'): Promise<void> {
  return changeTable(directory, 'entries', (entries) => {
    const name = paddedKey('entries', Buffer.from(key))
    if (entries.get(name) === undefined) throw new Error(`the data file in ${directory} has no ${JSON.stringify(key)}`)
    if (how === 'garble') entries.putSync(name, Buffer.alloc(20, 0xff))
    else entries.removeSync(name)
  })
}

/** Makes a closed store look as if 0.2.0 had written it, so that the next start trusts whatever rows it finds. */
export async function removeManifest(directory: string): Promise<void> {
  await changeTable(directory, 'manifest', (rows) => rows.clearSync())
  await changeTable(directory, 'state', (rows) => rows.removeSync(Buffer.from('manifest')))
}

/** Changes the bytes of a data file in place. The store may be open, but must not be writing a checkpoint. */
export function changeFile<T>(directory: string, change: (bytes: Buffer) => T): T {
  const path = join(directory, 'data.mdb')
  const bytes = readFileSync(path)
  const result = change(bytes)
  writeFileSync(path, bytes, { flag: 'r+' })
  return result
}

/** Flips a bit in every occurrence of `text` in a data file. */
export function flipBitIn(directory: string, text: string): void {
  changeFile(directory, (bytes) => {
    if (!bytes.includes(text)) throw new Error(`the data file in ${directory} does not contain ${text}`)
    for (let at = bytes.indexOf(text); at >= 0; at = bytes.indexOf(text, at + 1))
      bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at)
  })
}

type Read = [descriptor: number, buffer: Buffer, offset: number, length: number, position: number | null]

/**
 * Makes reads of a range of bytes fail as they do on a bad sector, until the result is disposed. A sequential read of
 * the file fails immediately. lmdb's own reads are not affected.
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
