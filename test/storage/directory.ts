import type { Files, ReadableFile, WritableFile } from '../../node/store/sorted/files.ts'
import type { Random } from '../support/random.ts'

export type Operation = 'names' | 'open' | 'read' | 'create' | 'write' | 'sync' | 'rename' | 'remove' | 'syncNames'

/** How one process experiences the disk. */
export interface DiskAccess {
  /** Called before each operation. It returns the code of the error that the operation should fail with, or throws. */
  fault(operation: Operation): string | undefined
  /** How many of `length` bytes a read or write transfers. */
  shorten(length: number): number
  /** Calls `finish` after the duration of an asynchronous operation, unless the process has ended. */
  later(finish: () => void): void
}

/** For reading a directory outside any simulated process. Asynchronous operations never finish. */
export const FAULTLESS: DiskAccess = { fault: () => undefined, shorten: (length) => length, later: () => undefined }

/** The unit that a power cut keeps or loses. */
const SECTOR_BYTES = 16

/** A file's content, which may have several names or none. */
export class Inode {
  /** What reads return. */
  cached: Buffer = Buffer.alloc(0)
  /** What is on the disk. */
  durable: Buffer = Buffer.alloc(0)
  /** The bytes from here on are dirty. A failed sync leaves its bytes clean, although they are not on the disk. */
  cleanBytes = 0
  /** Ranges that cannot be read. */
  badRanges: (readonly [start: number, end: number])[] = []

  /** Returns a synced file. */
  static of(bytes: Buffer): Inode {
    return Object.assign(new Inode(), { cached: bytes, durable: bytes, cleanBytes: bytes.length })
  }

  /** Changes the content behind the back of the operating system. */
  damage(change: (bytes: Buffer) => Buffer): void {
    this.cached = change(Buffer.from(this.cached))
    this.durable = this.cached
    this.cleanBytes = this.cached.length
  }
}

type NameChange = (names: Map<string, Inode>) => void

/**
 * A directory on a simulated disk. A power cut keeps any subset of the unsynced changes to its names, and any subset of
 * the unsynced sectors of each file. A killed process leaves everything in the cache, where a later power cut finds it.
 */
export class SimDirectory {
  readonly place: string
  /** The names that processes see. */
  names = new Map<string, Inode>()
  capacityBytes = Number.POSITIVE_INFINITY
  /** The free space that counts as the reserve. */
  reserveBytes = 0
  /** The number of descriptors of the current process. */
  descriptors = 0
  /** Counts the operations that change something. */
  changes = 0
  /** Called before a process removes a file, with the names that a power cut is sure to leave. */
  onRemove = (_name: string, _durableNames: ReadonlyMap<string, Inode>): void => undefined
  readonly #random: Random
  #durableNames = new Map<string, Inode>()
  #unsyncedNames: NameChange[] = []

  constructor(place: string, random: Random) {
    this.place = place
    this.#random = random
  }

  get usedBytes(): number {
    return [...this.names.values()].reduce((total, { cached }) => total + cached.length, 0)
  }

  get freeBytes(): number {
    return this.capacityBytes - this.usedBytes
  }

  /** Gives a new process access to the directory. */
  open(access: DiskAccess): Files {
    this.descriptors = 0
    const attempt = (operation: Operation): void => {
      const code = access.fault(operation)
      if (code !== undefined) throw systemError(code, operation)
      if (operation !== 'names' && operation !== 'open' && operation !== 'read') this.changes += 1
    }
    const attemptLater = (operation: Operation, succeed: () => void, fail = (): void => undefined) =>
      new Promise<void>((resolve, reject) =>
        access.later(() => {
          try {
            attempt(operation)
          } catch (thrown) {
            fail()
            return reject(thrown)
          }
          resolve(succeed())
        }),
      )
    return {
      place: this.place,
      names: () => {
        attempt('names')
        return [...this.names.keys()]
      },
      open: (name) => {
        attempt('open')
        return this.#readable(this.#inodeOf(name, 'open'), access, attempt)
      },
      create: (name) => {
        attempt('create')
        const inode = new Inode()
        this.#changeNames((names) => names.set(name, inode))
        return this.#writable(inode, access, attempt, attemptLater)
      },
      rename: (from, to) => {
        attempt('rename')
        const inode = this.#inodeOf(from, 'rename')
        this.#changeNames((names) => {
          if (names.get(from) === inode) names.delete(from)
          names.set(to, inode)
        })
      },
      remove: (name) =>
        attemptLater('remove', () => {
          this.onRemove(name, this.#durableNames)
          this.#changeNames((names) => names.delete(name))
        }),
      syncNames: () => {
        const covered = new Set(this.#unsyncedNames)
        return attemptLater('syncNames', () => {
          for (const change of this.#unsyncedNames) if (covered.has(change)) change(this.#durableNames)
          this.#unsyncedNames = this.#unsyncedNames.filter((change) => !covered.has(change))
        })
      },
      spareBytes: () => this.freeBytes - this.reserveBytes,
      freeBytes: () => this.freeBytes,
    }
  }

  cutPower(): void {
    const random = this.#random
    const keptShare = random.pick([0, 0.5, 0.5, 0.9])
    for (const change of this.#unsyncedNames) if (random.chance(keptShare)) change(this.#durableNames)
    this.#unsyncedNames = []
    this.names = new Map(this.#durableNames)
    for (const inode of new Set(this.names.values())) {
      const { cached, durable } = inode
      if (cached === durable) continue
      const bytes = Buffer.alloc(random.chance(0.5) ? cached.length : random.between(durable.length, cached.length))
      durable.copy(bytes)
      for (let at = inode.cleanBytes; at < bytes.length; at += SECTOR_BYTES)
        if (random.chance(keptShare)) cached.copy(bytes, at, at, at + SECTOR_BYTES)
      inode.damage(() => bytes)
    }
  }

  /** Returns the directory as a power cut would leave it if it lost everything that is not synced. */
  durableCopy(): SimDirectory {
    const copy = new SimDirectory(this.place, this.#random)
    for (const [name, { durable, badRanges }] of this.#durableNames)
      copy.replace(name, Object.assign(Inode.of(durable), { badRanges }))
    return copy
  }

  /** Returns the directory as it would be if everything were synced now. */
  syncedCopy(): SimDirectory {
    const copy = new SimDirectory(this.place, this.#random)
    for (const [name, { cached }] of this.names) copy.replace(name, Inode.of(cached))
    return copy
  }

  /** Durably replaces or deletes a file, without the knowledge of any process. */
  replace(name: string, inode: Inode | undefined): void {
    const change: NameChange = (names) => (inode === undefined ? names.delete(name) : names.set(name, inode))
    change(this.#durableNames)
    this.#changeNames(change)
  }

  #changeNames(change: NameChange): void {
    change(this.names)
    this.#unsyncedNames.push(change)
  }

  #inodeOf(name: string, operation: Operation): Inode {
    const inode = this.names.get(name)
    if (inode === undefined) throw systemError('ENOENT', operation)
    return inode
  }

  /** Counts a descriptor. Returns a function that checks that it is open, and one that closes it. */
  #descriptor(): { readonly check: () => void; readonly close: () => void } {
    let isOpen = true
    const check = (): void => {
      if (!isOpen) throw new Error('a closed descriptor was used')
    }
    this.descriptors += 1
    return {
      check,
      close: () => {
        check()
        isOpen = false
        this.descriptors -= 1
      },
    }
  }

  #readable(inode: Inode, access: DiskAccess, attempt: (operation: Operation) => void): ReadableFile {
    const { check, close } = this.#descriptor()
    return {
      close,
      read: (target, position) => {
        check()
        attempt('read')
        const end = Math.min(inode.cached.length, position + access.shorten(target.length))
        if (inode.badRanges.some((bad) => bad[0] < end && position < bad[1])) throw systemError('EIO', 'read')
        return position >= end ? 0 : inode.cached.copy(target, 0, position, end)
      },
    }
  }

  #writable(
    inode: Inode,
    access: DiskAccess,
    attempt: (operation: Operation) => void,
    attemptLater: (operation: Operation, succeed: () => void, fail: () => void) => Promise<void>,
  ): WritableFile {
    const { check, close } = this.#descriptor()
    return {
      close,
      write: (bytes) => {
        check()
        attempt('write')
        const length = Math.min(access.shorten(bytes.length), this.freeBytes)
        if (length <= 0) throw systemError('ENOSPC', 'write')
        inode.cached = Buffer.concat([inode.cached, bytes.subarray(0, length)])
        return length
      },
      sync: () => {
        check()
        const { cached } = inode
        const clean = (): void => {
          inode.cleanBytes = cached.length
        }
        const succeed = (): void => {
          const isIntact =
            inode.durable.length === inode.cleanBytes && inode.durable.equals(cached.subarray(0, inode.cleanBytes))
          const lost = Buffer.alloc(inode.cleanBytes - inode.durable.length)
          inode.durable = isIntact ? cached : Buffer.concat([inode.durable, lost, cached.subarray(inode.cleanBytes)])
          clean()
        }
        return attemptLater('sync', succeed, clean)
      },
    }
  }
}

function systemError(code: string, syscall: Operation): Error {
  return Object.assign(new Error(`${code}: simulated failure, ${syscall}`), { code, syscall })
}
