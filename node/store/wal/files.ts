import {
  closeSync,
  constants,
  existsSync,
  fstatSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeSync,
} from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { performance } from 'node:perf_hooks'
import { reasonOf } from '../../../proto/util/reason.ts'
import { inheritOwner, isMissing, OWNER_ONLY_FILE, syncDirectory } from '../directory/directory.ts'
import { diskFullHint, diskSpaceAt, dropBallastIfShort } from '../directory/space.ts'
import type { StorageUsage } from '../storage.ts'
import { DiskSync, RecentSyncs, SLOW_SYNC_MS, type SyncedFile } from './disk-sync.ts'
import type { SegmentFiles } from './segments.ts'
import { SyncMarkFile } from './sync-mark.ts'

const PREFIX = 'journal-'
/** File name prefix for segments that were removed from the log and are kept for reuse. */
const SPARE_PREFIX = `${PREFIX}spare-`
/** Name of a segment that is being created. */
const NEW_SEGMENT_FILE = `${PREFIX}new`

/** Whether this file in the data directory is a log segment. */
export function isSegmentFile(name: string): boolean {
  return numberOf(name) !== null
}

export function segmentFile(segment: number): string {
  return `${PREFIX}${segment}`
}

/** Whether the file is a segment that is being created or is kept for reuse. */
export function isSpareFile(name: string): boolean {
  return name === NEW_SEGMENT_FILE || name.startsWith(SPARE_PREFIX)
}

function numberOf(name: string): number | null {
  const digits = name.startsWith(PREFIX) ? name.slice(PREFIX.length) : ''
  return /^[1-9]\d{0,14}$/.test(digits) ? Number(digits) : null
}

/** The maximum number of segment files that are kept for reuse after they are removed from the log. */
const SPARES_MAX = 2
/**
 * The number of bytes to write between syncs when filling a new segment with zeros. The value is small to avoid
 * stalling other writes.
 */
const ZERO_FILL_BYTES = 2 ** 20

/** Called with the time that a write took to become durable, in ms. */
export type OnSync = (ms: number) => void

/**
 * Stores log segments as files in a directory: `journal-1`, `journal-2` and so on. Each file is preallocated to its
 * full size, so that a full disk is detected early and later writes only overwrite existing bytes.
 */
export class DirectorySegmentFiles implements SegmentFiles {
  readonly place: string
  readonly #failed: (failure: unknown) => void
  readonly #onSync: OnSync
  readonly #recentSyncs = new RecentSyncs()
  readonly #sync: DiskSync
  readonly #mark: SyncMarkFile
  /** The segment that is being written to. */
  #file: ({ readonly segment: number } & SyncedFile) | null = null
  #creating: Promise<void> = Promise.resolve()
  /** The segments that are needed for crash recovery. `isDeleted` checks that their files still exist. */
  readonly #needed = new Set<number>()
  /** Set after `close` is called or a file operation fails. Prevents any further writes. */
  #isStopped = false

  constructor(
    directory: string,
    failed: (failure: unknown) => void,
    onSync: OnSync = () => undefined,
    slowSyncMs = SLOW_SYNC_MS,
  ) {
    this.place = directory
    this.#failed = failed
    this.#onSync = onSync
    this.#sync = new DiskSync(slowSyncMs)
    this.#mark = new SyncMarkFile(directory, (thrown) => this.#fail(thrown))
  }

  list(): readonly number[] {
    // Someone may have deleted the directory.
    if (!existsSync(this.place)) return []
    return readdirSync(this.place)
      .flatMap((name) => numberOf(name) ?? [])
      .sort((a, b) => a - b)
  }

  read(segment: number): Uint8Array {
    this.#needed.add(segment)
    return readFileSync(this.#path(segment))
  }

  write(segment: number, offset: number, bytes: Uint8Array, done: () => void, mustBlock = false): void {
    if (this.#isStopped) return
    const startedMs = performance.now()
    const fail = (thrown: unknown): void => this.#fail(thrown)
    let file: SyncedFile
    try {
      file = this.#open(segment)
      let written = 0
      while (written < bytes.length) {
        written += writeSync(file.descriptor, bytes, written, bytes.length - written, offset + written)
      }
    } catch (thrown) {
      return fail(thrown)
    }
    const synced = (): void => {
      if (this.#isStopped) return
      const nowMs = performance.now()
      this.#recentSyncs.add(nowMs - startedMs, nowMs)
      this.#onSync(nowMs - startedMs)
      done()
    }
    this.#sync.run(file, mustBlock, synced, fail)
  }

  readMark(): Uint8Array {
    return this.#mark.read()
  }

  writeMark(bytes: Uint8Array): void {
    if (!this.#isStopped) this.#mark.write(bytes)
  }

  create(segment: number, head: Uint8Array, bytes: number, done: () => void): void {
    this.#creating = this.#create(segment, head, bytes).then(
      () => {
        if (!this.#isStopped) done()
      },
      (thrown: unknown) => this.#fail(thrown),
    )
  }

  remove(segment: number): void {
    this.#needed.delete(segment)
    if (!existsSync(this.#path(segment))) return
    try {
      if (this.#spares().length < SPARES_MAX)
        renameSync(this.#path(segment), join(this.place, `${SPARE_PREFIX}${segment}`))
      else rmSync(this.#path(segment))
    } catch (thrown) {
      this.#fail(thrown)
    }
  }

  get syncMs(): number {
    return this.#recentSyncs.medianMs(performance.now())
  }

  get areSyncsCostly(): boolean {
    return this.#sync.areSyncsCostly
  }

  /** Whether another process has deleted a segment that is needed for crash recovery. */
  isDeleted(): boolean {
    if (this.#file !== null && fstatSync(this.#file.descriptor).nlink === 0) return true
    return [...this.#needed].some((segment) => isMissing(this.#path(segment)))
  }

  /** Returns the usage of the directory, with the size of the tables' files that `tableBytes` returns. */
  measure(tableBytes: () => number): StorageUsage {
    const space = diskSpaceAt(this.place)
    const sizeOf = (names: readonly string[]): number =>
      names.reduce((sum, name) => sum + statSync(join(this.place, name)).size, 0)
    try {
      const names = readdirSync(this.place)
      const fileBytes = tableBytes() + sizeOf(names.filter((name) => isSegmentFile(name) || isSpareFile(name)))
      return { fileBytes, ...space }
    } catch {
      // A file may have been removed during the measurement. Ignore the error, because usage is measured again soon.
      return { fileBytes: 0, ...space }
    }
  }

  /** Stops all writing. No `done` callback is called afterwards. */
  async close(): Promise<void> {
    this.#isStopped = true
    await this.#creating
    await this.#sync.idle
    await this.#mark.close()
    if (this.#file !== null) close(this.#file)
    this.#file = null
  }

  /** Creates a segment file under a temporary name, and renames it once it is complete. */
  async #create(segment: number, head: Uint8Array, bytes: number): Promise<void> {
    const path = join(this.place, NEW_SEGMENT_FILE)
    rmSync(path, { force: true })
    const spare = this.#takeSpare(bytes)
    if (spare === null) dropBallastIfShort(this.place)
    else renameSync(spare, path)
    const file = await open(path, constants.O_RDWR | constants.O_CREAT, OWNER_ONLY_FILE)
    try {
      inheritOwner(path)
      const zeros = Buffer.alloc(Math.min(ZERO_FILL_BYTES, bytes))
      for (let size = spare === null ? 0 : bytes; size < bytes; ) {
        size += (await file.write(zeros, 0, Math.min(zeros.length, bytes - size), size)).bytesWritten
        await file.datasync()
      }
      await file.writeFile(head)
      await file.sync()
    } finally {
      await file.close()
    }
    renameSync(path, this.#path(segment))
    this.#needed.add(segment)
    syncDirectory(this.place)
  }

  #spares(): readonly string[] {
    return readdirSync(this.place).filter((name) => name.startsWith(SPARE_PREFIX))
  }

  /**
   * Returns the path of a spare file of at least the given size, or null. Deletes any smaller spare files found along
   * the way.
   */
  #takeSpare(bytes: number): string | null {
    for (const name of this.#spares()) {
      const path = join(this.place, name)
      if (statSync(path).size >= bytes) return path
      rmSync(path)
    }
    return null
  }

  #open(segment: number): SyncedFile {
    const before = this.#file
    if (before?.segment === segment) return before
    if (before !== null) this.#sync.idle.then(() => close(before)).catch((thrown: unknown) => this.#fail(thrown))
    this.#file = null
    const descriptor = openSync(this.#path(segment), 'r+')
    const second = openSync(this.#path(segment), 'r+')
    this.#file = { segment, descriptor, second }
    return this.#file
  }

  #path(segment: number): string {
    return join(this.place, segmentFile(segment))
  }

  #fail(thrown: unknown): void {
    if (this.#isStopped) return
    this.#isStopped = true
    this.#failed(new Error(`${reasonOf(thrown)}${diskFullHint(this.place)}`, { cause: thrown }))
  }
}

function close({ descriptor, second }: SyncedFile): void {
  closeSync(descriptor)
  closeSync(second)
}
