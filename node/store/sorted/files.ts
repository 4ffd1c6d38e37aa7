import { closeSync, fdatasync, openSync, readdirSync, readSync, renameSync, writeSync } from 'node:fs'
import { open, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { DATA_FILE, inheritOwner, inodeOf, OWNER_ONLY_FILE } from '../directory/directory.ts'
import { diskSpaceAt, dropBallastIfShort, reserveOf } from '../directory/space.ts'
import { StoreError } from '../errors.ts'

/**
 * One directory: the engine's only access to the disk. Methods throw Node's system errors. A change to a file is durable
 * after its `sync`, and a change to the names after `syncNames`.
 */
export interface Files {
  /** The directory's name in error messages. */
  readonly place: string
  names(): readonly string[]
  open(name: string): ReadableFile
  /** Replaces any file of this name with an empty one. */
  create(name: string): WritableFile
  rename(from: string, to: string): void
  /** Does nothing if the file does not exist. */
  remove(name: string): Promise<void>
  syncNames(): Promise<void>
  /** The free space beyond the node's reserve. It is negative if the disk is full. */
  spareBytes(): number
  freeBytes(): number
  /** From now on, rejects changes unless the directory's current stub is in place. Another store could be using the path. */
  attach?(): void
}

export interface ReadableFile {
  /** Returns the number of bytes read, which is 0 at the end of the file. */
  read(target: Uint8Array, position: number): number
  close(): void
}

export interface WritableFile {
  /** Appends some of the bytes, and returns their number. */
  write(bytes: Uint8Array): number
  sync(): Promise<void>
  close(): void
}

export function writeAll(file: WritableFile, bytes: Uint8Array): void {
  for (let written = 0; written < bytes.length; ) written += file.write(bytes.subarray(written))
}

/** Creates a file, lets `write` fill and sync it, and closes it. */
export async function withNewFile(
  files: Files,
  name: string,
  write: (file: WritableFile) => Promise<void>,
): Promise<void> {
  const file = files.create(name)
  await write(file).finally(() => file.close())
}

/** Fills `target`, unless the file ends first. Returns the number of bytes read. */
export function readAll(file: ReadableFile, target: Uint8Array, position: number): number {
  let total = 0
  for (let count = -1; count !== 0 && total < target.length; total += count)
    count = file.read(total === 0 ? target : target.subarray(total), position + total)
  return total
}

export function directoryFiles(place: string): Files {
  const stub = join(place, DATA_FILE)
  let inode: ReturnType<typeof inodeOf>
  const pathOf = (name: string): string => {
    if (inode === undefined || inodeOf(stub) === inode) return join(place, name)
    throw new StoreError('unusable', `the files in ${place} were moved or deleted while they were in use.`)
  }
  return {
    place,
    names: () => readdirSync(place),
    open(name) {
      const descriptor = openSync(join(place, name), 'r')
      return {
        read: (target, position) => readSync(descriptor, target, 0, target.length, position),
        close: () => closeSync(descriptor),
      }
    },
    create(name) {
      dropBallastIfShort(place)
      const descriptor = openSync(pathOf(name), 'w', OWNER_ONLY_FILE)
      inheritOwner(join(place, name))
      return {
        write: (bytes) => writeSync(descriptor, bytes),
        sync: () => promisify(fdatasync)(descriptor),
        close: () => closeSync(descriptor),
      }
    },
    rename: (from, to) => renameSync(pathOf(from), join(place, to)),
    remove: async (name) => rm(pathOf(name), { force: true }),
    async syncNames() {
      const directory = await open(pathOf('.'))
      await directory.sync().finally(() => directory.close())
    },
    spareBytes() {
      const space = diskSpaceAt(place)
      return space.freeBytes - reserveOf(space)
    },
    freeBytes: () => diskSpaceAt(place).freeBytes,
    attach() {
      inode = inodeOf(stub)
    },
  }
}
