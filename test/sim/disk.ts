import { readState } from '../../node/store/format/node-state.ts'
import { damageIn } from '../../node/store/index.ts'
import { MemoryTables } from '../../node/store/memory/memory-tables.ts'
import type { OpenStorage, Storage } from '../../node/store/storage.ts'
import { TABLES, type Tables } from '../../node/store/tables.ts'
import type { FileTransfer, ReceivedFile } from '../../node/store/transfer/file-transfer.ts'
import type { LogPlace } from '../../node/store/wal/log.ts'
import {
  type SegmentFiles,
  type SegmentLogOptions,
  SegmentLogPlace,
  type SegmentReading,
} from '../../node/store/wal/segments.ts'
import type { Random } from '../support/random.ts'
import { ReadAhead } from './catching-up.ts'
import { type FileRows, offeredFile, receivedFile, type ScheduleWrite } from './file-copy.ts'
import { type CrashKind, type DiskFailure, type DiskUser, type ScheduleIo, SimFiles } from './files.ts'
import type { Schedule } from './schedule.ts'
import { SimSortedFiles } from './sorted-files.ts'
import type { Witness } from './witness.ts'

/** Settings that control a simulated disk's speed and failures. */
export interface DiskBehavior {
  /** Mean duration of a write, in ms. Each write takes between 0.5 and 1.5 times as long. */
  commitMs: number
  /** How the next write fails, or null if it succeeds. */
  failure: DiskFailure | null
  /** Whether the disk reports that it is out of space, as if unrelated files had filled it. */
  isFull: boolean
}

interface TablesCopy {
  readonly tables: MemoryTables
  readonly sorted: SimSortedFiles | null
}

const DISK_BYTES = 2 ** 40

/**
 * A simulated disk that holds the store's tables and log files. In a crash, each pending table commit is either kept in
 * full or lost, independently of the others. Any part of the last log write may be lost.
 */
export class SimDisk {
  readonly place: string
  readonly behavior: DiskBehavior = { commitMs: 1, failure: null, isFull: false }
  readonly #schedule: Schedule
  readonly #random: Random
  readonly #options: SegmentLogOptions
  readonly #witness: Witness
  /** Whether the store reports its sync time, which makes nodes avoid a slow leader. */
  isTimed = false
  /** See `MachineOptions.hasSmallCache`. */
  hasSmallCache = false
  readonly readAhead = new ReadAhead()
  #tables: MemoryTables
  #files: SimFiles
  /** If set, it holds the rows instead of `#tables`. */
  #sorted: SimSortedFiles | null = null
  /** The commits in flight. Each function applies one commit to the tables. */
  #commits = new Set<() => void>()
  /** Incremented whenever a process opens the disk or crashes, so that I/O from earlier processes can be ignored. */
  #generation = 0
  #isDeleted = false
  /** The number of times that the files have been deleted. */
  #deletions = 0
  /**
   * Whether the current process has recreated its data files after the simulator deleted them. If so, the simulator
   * does not delete the files again until the node has restarted.
   */
  #isSaved = false
  /** Whether the most recent process replayed any log records at startup. */
  #hasReplayed = false
  /** The number of data files that the current process has offered and not released. */
  offers = 0
  /** Whether the current process is receiving a data file. */
  isReceiving = false
  /** Called once, when a received file is complete. */
  onReceived: (() => void) | null = null

  constructor(place: string, schedule: Schedule, random: Random, options: SegmentLogOptions, witness: Witness) {
    this.place = place
    this.#schedule = schedule
    this.#random = random
    this.#options = options
    this.#witness = witness
    this.#tables = new MemoryTables(place)
    this.#files = new SimFiles(place, random.stream('files'))
  }

  /** Null if the tables are in memory. Those model Redis and custom storage, whose checkpoints are not atomic. */
  get sorted(): SimSortedFiles | null {
    return this.#sorted
  }

  /** Makes the store use `SortedTables`. The disk must be empty. */
  useSortedFiles(): void {
    this.#sorted = new SimSortedFiles(this.place, this.#random.stream('sorted files'), this.#witness)
  }

  /** Returns the `Storage` through which a new process accesses this disk. */
  storage(user: DiskUser): Storage {
    return { open: async (failed) => this.#open(user, failed) }
  }

  #open(user: DiskUser, failed: (failure: unknown) => void): OpenStorage | Promise<OpenStorage> {
    this.#generation += 1
    this.#isSaved = false
    const life = this.#generation
    const isHeld = (): boolean => life === this.#generation
    const take: ScheduleIo = (run, share) => {
      this.#schedule.after(this.behavior.commitMs * share * (0.5 + this.#random.fraction()), () => {
        if (isHeld()) run(this.behavior.failure)
      })
    }
    const tables = this.#tables
    const write: ScheduleWrite = (land, done) => {
      if (!isHeld()) return
      this.#commits.add(land)
      take((failure) => {
        this.#commits.delete(land)
        // After a failed fsync, the data may or may not be on the disk.
        if (failure === null || (failure === 'fsync' && this.#random.chance(0.5))) land()
        user.act(() => done(failure))
      }, 2)
    }
    const commit: Tables['commit'] = (changes, done) => write(() => tables.apply(changes), done)
    const files = this.#files.open(take, user, isHeld, failed)
    const storage: OpenStorage = {
      tables: {
        ...tables.committedBy(rejectWrite),
        scan: this.readAhead.observe(tables),
        commit,
      },
      log: this.#withCoverage(new SegmentLogPlace(files, user.loop.soon, this.#options)),
      measure: () => ({
        fileBytes: tables.bytes().used,
        freeBytes: this.behavior.isFull ? 0 : DISK_BYTES,
        diskBytes: DISK_BYTES,
      }),
      transfer: this.#transfer(isHeld, {
        offer: () => offeredFile(this.#tables, write),
        receive: async (bytes) => receivedFile(bytes, write, (rows) => this.#load(rows, user, write)),
      }),
      isHeld,
      isSlow: () => this.behavior.commitMs > 1,
      syncMs: () => (this.isTimed ? this.behavior.commitMs : 0),
      isDeleted: () => isHeld() && this.#isDeleted,
      save: (checkpoint) => this.#save(user, take, isHeld, checkpoint),
      close: async () => undefined,
    }
    const sorted = this.#sorted
    if (sorted === null) return storage
    const access = {
      user,
      take,
      isHeld,
      failure: () => this.behavior.failure,
      failed,
      hasSmallCache: this.hasSmallCache,
    }
    return sorted.open(access).then((tables) => ({
      ...storage,
      tables,
      begin: () => tables.begin().then(() => sorted.onBegun()),
      measure: () => ({ ...storage.measure(), fileBytes: tables.bytes().used }),
      transfer: this.#transfer(isHeld, {
        offer: () => tables.offer(),
        receive: (bytes) => tables.receive(bytes).then((file) => this.#observed(file, sorted, user)),
      }),
    }))
  }

  #observed(file: ReceivedFile, sorted: SimSortedFiles, user: DiskUser): ReceivedFile {
    const onRejected = (error: unknown): never => {
      if (damageIn(error) !== null) this.#witness.record('damaged files rejected by their receiver')
      throw error
    }
    const write: ReceivedFile['write'] = (...part) => file.write(...part).catch(onRejected)
    const open = (): ReturnType<ReceivedFile['open']> => {
      this.#reportReceived()
      return file.open().catch(onRejected)
    }
    const install = sorted.watchInstallation(file, () => this.#installed(user))
    return { verified: 0, write, open, install, discard: () => file.discard() }
  }

  /** Tracks the transfers in progress. */
  #transfer(isHeld: () => boolean, files: FileTransfer): FileTransfer {
    return {
      offer: () => {
        this.offers += 1
        const file = files.offer()
        const release = (): Promise<void> => {
          if (isHeld()) this.offers -= 1
          return file.release()
        }
        return { ...file, release }
      },
      receive: (bytes) => {
        if (this.#isDeleted) return Promise.reject(new Error(`the files of ${this.place} were deleted`))
        this.isReceiving = true
        return files.receive(bytes).then((file) => {
          const discard = (): Promise<void> => {
            if (isHeld()) this.isReceiving = false
            return file.discard()
          }
          return { ...file, discard }
        })
      },
    }
  }

  #reportReceived(): void {
    this.onReceived?.()
    this.onReceived = null
  }

  #installed(user: DiskUser): void {
    this.isReceiving = false
    user.installed()
  }

  #load(file: FileRows, user: DiskUser, write: ScheduleWrite) {
    this.#reportReceived()
    const tables = new MemoryTables(this.place)
    const bytesOf = (text: string) => Buffer.from(text, 'latin1')
    tables.apply(file.map(([table, key, value]) => ({ table, key: bytesOf(key), value: bytesOf(value) })))
    const commit: Tables['commit'] = (changes, done) => write(() => tables.apply(changes), done)
    const install = (): void => {
      this.#tables = tables
      this.#installed(user)
    }
    return {
      tables: { ...tables.committedBy(rejectWrite), commit },
      install,
    }
  }

  /**
   * Wraps a log to track which recovery cases the simulation covers, such as replaying records or dropping a torn
   * record.
   */
  #withCoverage(log: SegmentLogPlace): LogPlace {
    return {
      hasRecords: () => log.hasRecords(),
      begin: (storeId, done) => log.begin(storeId, done),
      read: (storeId, from) => {
        const reading = log.read(storeId, from)
        return {
          records: () => reading.records(),
          resume: (done) =>
            reading.resume((resumed) => {
              this.#reportRecovery(reading, resumed.bytes > 0)
              done(resumed)
            }),
        }
      },
    }
  }

  #reportRecovery({ isTorn, hasRemains }: SegmentReading, hasRecords: boolean): void {
    if (hasRecords) this.#witness.record('log replayed')
    if (hasRecords && this.#hasReplayed) this.#witness.record('log replayed again')
    this.#hasReplayed = hasRecords
    if (isTorn) this.#witness.record('torn record dropped')
    if (hasRemains) this.#witness.record('crash between checkpoint and truncation')
  }

  /**
   * Whether the data files have been deleted. The running process can still use its open files, but the data is lost
   * when the process exits.
   */
  get isDeleted(): boolean {
    return this.#isDeleted
  }

  deleteFiles(): void {
    // The simulator does not model a deletion that races with the installation of a received file.
    if (this.#isSaved || this.isReceiving) return
    this.#isDeleted = true
    this.#deletions += 1
  }

  /** Writes the tables into new files, with an empty log. */
  async #save(
    user: DiskUser,
    take: ScheduleIo,
    isHeld: () => boolean,
    checkpoint: <T>(act: () => T) => Promise<T>,
  ): Promise<void> {
    this.#files.close()
    // `user.saving()` and `#copy()` must see exactly the same writes. The outer `checkpoint` call waits for any running
    // checkpoint to finish, so that the inner call can start immediately after `user.saving()`.
    const { copy, log, saved } = await checkpoint(() => {
      const saved = user.saving()
      return checkpoint(() => ({ ...this.#copy(), saved }))
    })
    const deletions = this.#deletions
    const files = new SimFiles(this.place, this.#random.stream(`files after loss ${deletions}`))
    await new Promise<void>((resolve, reject) => {
      const place = new SegmentLogPlace(files.open(take, user, isHeld, reject), user.loop.soon, this.#options)
      place.beginAt(log.storeId, log.position, () => resolve())
    })
    if (!isHeld()) return
    if (deletions !== this.#deletions) throw new Error(`the files of ${this.place} were deleted again`)
    this.#use(copy)
    this.#files = files
    this.#commits.clear()
    this.#isDeleted = false
    this.#isSaved = true
    saved()
  }

  #copy() {
    const copy = this.#copyTables()
    const { log } = readState(copy.sorted?.durable() ?? copy.tables.committedBy(rejectWrite), this.place)
    if (log === null) throw new Error(`${this.place} has tables without a log`)
    return { copy, log }
  }

  #use({ tables, sorted }: TablesCopy): void {
    this.#tables = tables
    this.#sorted = sorted
  }

  #copyTables(): TablesCopy {
    const tables = new MemoryTables(this.place)
    const snapshot = this.#tables.snapshot()
    for (const table of TABLES) {
      tables.apply([...snapshot.rows(table, new Uint8Array())].map((row) => ({ table, ...row })))
    }
    snapshot.release()
    return { tables, sorted: this.#sorted?.copy() ?? null }
  }

  /** Copies the disk, like a snapshot of a virtual machine. Returns a function that reverts the disk to the copy. */
  takeImage(): () => void {
    const copy = this.#copyTables()
    const files = this.#files.copy()
    return () => {
      this.#use(copy)
      this.#files = files
    }
  }

  /** A read-only view of the disk as it would be after a power cut, without the damage injected into sorted files. */
  durable(): { readonly tables: Tables; readonly files: SegmentFiles } {
    const tables = this.#sorted?.durable() ?? this.#tables.committedBy(rejectWrite)
    return { tables, files: this.#files.durable(rejectWrite) }
  }

  crash(kind: CrashKind): void {
    this.#generation += 1
    for (const land of this.#commits) if (this.#random.chance(0.3)) land()
    this.#commits.clear()
    this.#files.crash(kind)
    this.#sorted?.crash(kind)
    if (this.isReceiving) this.#witness.record('process ended while it received a data file')
    this.isReceiving = false
    this.offers = 0
    this.behavior.failure = null
  }

  /**
   * Simulates a second process taking over the storage while the first is still running, as can happen with Redis. The
   * first process is left with a stale copy of the tables.
   */
  takeOver(): void {
    this.crash('kill')
    this.#use(this.#copyTables())
  }

  /** Deletes everything. */
  wipe(): void {
    this.crash('power')
    this.#isDeleted = false
    this.#tables = new MemoryTables(this.place)
    if (this.#sorted !== null) this.useSortedFiles()
    this.#files = new SimFiles(this.place, this.#random.stream('files again'))
  }
}

function rejectWrite(): never {
  throw new Error('this view of the disk is read-only')
}
