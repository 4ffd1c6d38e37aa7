import type { EventLoop } from '../../node/shared/event-loop.ts'
import type { SegmentFiles } from '../../node/store/wal/segments.ts'
import type { Random } from '../support/random.ts'

export type DiskFailure = 'fsync' | 'full'

/**
 * How a machine crashes:
 * - `kill`: only the process dies. All written data survives, synced or not.
 * - `power`: the machine loses power. Any part of the unsynced data may be lost.
 */
export type CrashKind = 'kill' | 'power'

/** A simulated process, as seen by its disk. */
export interface DiskUser {
  /**
   * Runs a function immediately on behalf of the process. The call is deferred if the process is paused, and dropped if
   * the process has exited.
   */
  act(run: () => void): void
  /** Runs functions in the process, as separate simulation events. */
  readonly loop: EventLoop
  /** Called when bytes are written to the log. Returns a callback, which the disk calls once the write is durable. */
  wrote(bytes: Uint8Array): () => void
  /**
   * Called when the process starts recreating data files that were deleted while it was running. Returns a callback,
   * which the disk calls once the new files are written.
   */
  saving(): () => void
  /** Called when another node's data file has replaced the disk's own, even if the process does not survive that. */
  installed(): void
}

/**
 * The size of an atomic disk write. It is smaller than a real sector, so that even small writes span several sectors
 * and can be torn.
 */
const SECTOR_BYTES = 64

/** A write that is not known to be on the disk. */
interface Write {
  readonly segment: number
  readonly offset: number
  readonly bytes: Uint8Array
  readonly landed: () => void
  /**
   * Whether the next sync will flush this write. A failed sync clears the flag, because a real operating system does
   * not retry the write either.
   */
  isDirty: boolean
}

/**
 * Simulates a disk operation. `share` is a multiplier for the disk's usual latency. When the operation finishes, `run`
 * receives the failure, or null on success.
 */
export type ScheduleIo = (run: (failure: DiskFailure | null) => void, share: number) => void

/** Simulates log files on a disk, including the operating system's cache of unsynced writes. */
export class SimFiles {
  readonly #place: string
  readonly #random: Random
  /** The durable contents of each file, by segment number. */
  readonly #files = new Map<number, Uint8Array>()
  /** The writes that are in the operating system's cache. They are visible to reads, but are not on the disk yet. */
  #writes: Write[] = []
  /** Removed files. A removal may not be durable yet, so a power cut can bring the file back. */
  readonly #removed = new Map<number, Uint8Array>()
  /** The sync mark. Here, it becomes durable with the next frame. On a real disk, it can trail by a few more. */
  #marks: Readonly<Record<'latest' | 'durable', Uint8Array>> = { latest: new Uint8Array(), durable: new Uint8Array() }
  #isClosed = false

  constructor(place: string, random: Random) {
    this.#place = place
    this.#random = random
  }

  /**
   * Opens the log files for a process. `take` schedules each disk operation. `isHeld` returns whether the process still
   * owns the disk. `failed` is called when a write fails.
   */
  open(take: ScheduleIo, user: DiskUser, isHeld: () => boolean, failed: (failure: DiskFailure) => void): SegmentFiles {
    return {
      place: this.#place,
      list: () => this.#list(),
      read: (segment) => this.#readThroughCache(segment),
      write: (segment, offset, bytes, done) => {
        if (this.#isClosed || !isHeld()) return
        const write = { segment, offset, bytes, landed: user.wrote(bytes), isDirty: true }
        this.#writes.push(write)
        take((failure) => {
          if (this.#isClosed) return
          if (failure === null) this.#sync()
          else if (failure === 'full') this.#writes.pop()
          else write.isDirty = false
          user.act(() => (failure === null ? done() : failed(failure)))
        }, 1)
      },
      readMark: () => this.#marks.latest,
      writeMark: (bytes) => {
        if (!this.#isClosed && isHeld()) this.#marks = { ...this.#marks, latest: bytes }
      },
      create: (segment, head, bytes, done) => {
        take((failure) => {
          if (this.#isClosed) return
          if (failure === null) this.#create(segment, head, bytes)
          user.act(() => (failure === null ? done() : failed(failure)))
        }, 3)
      },
      remove: (segment) => {
        if (!isHeld()) return
        this.#writes = this.#writes.filter((write) => write.segment !== segment)
        const bytes = this.#files.get(segment)
        if (bytes !== undefined) this.#removed.set(segment, bytes)
        this.#files.delete(segment)
      },
    }
  }

  /** Closes the log without stopping the simulated process. Writes in progress do not reach the disk. */
  close(): void {
    this.#isClosed = true
  }

  /** Returns a read-only view of the data that is certain to survive a power cut. */
  durable(reject: () => never): SegmentFiles {
    return {
      place: this.#place,
      list: () => this.#list(),
      read: (segment) => this.#file(segment),
      write: reject,
      readMark: () => this.#marks.durable,
      writeMark: reject,
      create: reject,
      remove: reject,
    }
  }

  /** Copies the durable contents of the files. */
  copy(): SimFiles {
    const copy = new SimFiles(this.#place, this.#random)
    for (const [segment, bytes] of this.#files) copy.#files.set(segment, bytes.slice())
    copy.#marks = this.#marks
    return copy
  }

  crash(kind: CrashKind): void {
    if (kind === 'kill') return
    this.#marks = { ...this.#marks, latest: this.#marks.durable }
    const writes = this.#writes
    this.#writes = []
    for (const write of writes) {
      const share = this.#random.pick([0, 0.5, 0.5, 1])
      for (let from = 0; from < write.bytes.length; ) {
        const end = Math.min(write.bytes.length, from + SECTOR_BYTES - ((write.offset + from) % SECTOR_BYTES))
        if (this.#random.chance(share)) this.#put(write.segment, write.offset + from, write.bytes.subarray(from, end))
        from = end
      }
    }
    this.#notifyDurable(writes)
    for (const [segment, bytes] of this.#removed) {
      if (!this.#files.has(segment) && this.#random.chance(0.3)) this.#files.set(segment, bytes)
    }
    this.#removed.clear()
  }

  #list(): readonly number[] {
    return [...this.#files.keys()].sort((a, b) => a - b)
  }

  #file(segment: number): Uint8Array {
    const bytes = this.#files.get(segment)
    if (bytes === undefined) throw new Error(`${this.#place} has no segment ${segment}`)
    return bytes
  }

  #readThroughCache(segment: number): Uint8Array {
    let bytes = this.#file(segment)
    for (const write of this.#writes)
      if (write.segment === segment) bytes = copyWithWrite(bytes, write.offset, write.bytes)
    return bytes
  }

  #sync(): void {
    this.#marks = { ...this.#marks, durable: this.#marks.latest }
    const writes = this.#writes
    this.#writes = []
    for (const { segment, offset, bytes, isDirty } of writes) if (isDirty) this.#put(segment, offset, bytes)
    this.#notifyDurable(writes)
  }

  /** Calls the `landed` callback of each write whose bytes match the contents of the disk. */
  #notifyDurable(writes: readonly Write[]): void {
    for (const { segment, offset, bytes, landed } of writes) {
      const there = this.#files.get(segment)?.subarray(offset, offset + bytes.length)
      if (there !== undefined && Buffer.compare(there, bytes) === 0) landed()
    }
  }

  #put(segment: number, offset: number, bytes: Uint8Array): void {
    const file = this.#file(segment)
    if (offset + bytes.length <= file.length) file.set(bytes, offset)
    else this.#files.set(segment, copyWithWrite(file, offset, bytes))
  }

  /** Creates a segment file, reusing a removed file if there is one. A reused file has stale data after the header. */
  #create(segment: number, head: Uint8Array, bytes: number): void {
    this.#writes = this.#writes.filter((write) => write.segment !== segment)
    const [spare] = this.#removed
    const file = new Uint8Array(Math.max(bytes, spare?.[1].length ?? 0))
    if (spare !== undefined) {
      this.#removed.delete(spare[0])
      file.set(spare[1])
    }
    file.set(head)
    this.#files.set(segment, file)
    this.#removed.clear()
  }
}

function copyWithWrite(file: Uint8Array, offset: number, bytes: Uint8Array): Uint8Array {
  const result = new Uint8Array(Math.max(file.length, offset + bytes.length))
  result.set(file)
  result.set(bytes, offset)
  return result
}
