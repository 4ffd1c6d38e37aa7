import type { EventLoop } from '../../node/shared/event-loop.ts'
import { damageIn, WriteError } from '../../node/store/index.ts'
import type { Files } from '../../node/store/sorted/files.ts'
import { LocalJobs } from '../../node/store/sorted/jobs.ts'
import { EMPTY_LIST, type FileInfo, jobOf, newestList } from '../../node/store/sorted/list.ts'
import type { Settings } from '../../node/store/sorted/settings.ts'
import { SortedTables, type SortedTablesHost } from '../../node/store/sorted/tables.ts'
import type { ReceivedFile } from '../../node/store/transfer/file-transfer.ts'
import { FAULTLESS, Inode, type Operation, SimDirectory } from '../storage/directory.ts'
import { tinySettings } from '../storage/workload.ts'
import type { Random } from '../support/random.ts'
import type { CrashKind, DiskFailure, DiskUser, ScheduleIo } from './files.ts'
import type { Witness } from './witness.ts'

const FAILING: Readonly<Record<DiskFailure, readonly Operation[]>> = {
  fsync: ['sync', 'syncNames'],
  full: ['create', 'write'],
}
const READS: readonly Operation[] = ['names', 'open', 'read']
/** The first three are part of the format, so all nodes must agree on them. */
const SIZES = { pageBytes: 32, chunkBytes: 64, stripeBytes: 1_024, turnBytes: 4_096, unsyncedBytesMax: 4_096 }
/** The simulator's checks read all rows many times. test/storage has smaller blocks, caches and filters. */
const SPEEDS = { blockBytes: 300, cacheBytes: 400_000, filterBitsPerKey: 12, openFilesMax: 1_000 }
/** A checkpoint has five syncs or more. Together, they take about as long as a commit to simulated tables. */
const SYNC_SHARE = 0.3

/** Each kind of damage begins at the byte `at`, and also affects the parity. */
const DAMAGES = {
  'flipped bits': (inode, at, { parity }) =>
    inode.damage((bytes) => {
      const inParity = parity.offset + Math.floor(at / SIZES.stripeBytes) * SIZES.chunkBytes + (at % SIZES.chunkBytes)
      // `withFlippedBit` uses another bit, so it cannot undo this damage.
      for (const position of [at, inParity]) bytes.writeUInt8(bytes.readUInt8(position) ^ 2, position)
      return bytes
    }),
  zeroed: (inode, at) => inode.damage((bytes) => bytes.fill(0, at)),
  truncated: (inode, at) => inode.damage((bytes) => bytes.subarray(0, at)),
  unreadable: (inode, at) => Object.assign(inode, { badRanges: [[at, inode.cached.length]] }),
} satisfies Record<string, (inode: Inode, at: number, file: FileInfo) => unknown>

/** How one process uses the sorted files. */
export interface SortedAccess {
  readonly user: DiskUser
  readonly take: ScheduleIo
  readonly hasSmallCache: boolean
  isHeld(): boolean
  failure(): DiskFailure | null
  failed(failure: unknown): void
}

/** The real storage engine on a simulated directory. test/storage has the faults that need no cluster. */
export class SimSortedFiles {
  readonly #directory: SimDirectory
  readonly #random: Random
  readonly #witness: Witness
  readonly #settings: Settings
  /** The files that are damaged beyond their parity, with their intact content. */
  readonly #damaged = new Map<Inode, Buffer>()
  /** Whether the current process has found such a file. It must stop even if a merge then deletes the file. */
  #hasFoundDamage = false
  /** Set while another node's files are being installed. It is called whenever more data may have become durable. */
  #checkInstalled: (() => void) | null = null

  constructor(place: string, random: Random, witness: Witness, original?: SimSortedFiles) {
    this.#directory = original === undefined ? new SimDirectory(place, random) : original.#directory.syncedCopy()
    this.#random = random
    this.#witness = witness
    this.#settings =
      original === undefined
        ? { ...tinySettings(random), ...SIZES, ...SPEEDS, fileBytes: random.pick([2_000, 20_000]) }
        : original.#settings
  }

  /** Whether the directory contains a file that `damageFile` has struck, or the process has found one. */
  get isDamaged(): boolean {
    if (this.#hasFoundDamage) return true
    return this.#damaged.size > 0 && [...this.#directory.names.values()].some((inode) => this.#damaged.has(inode))
  }

  /** Damages a listed file beyond its parity, and describes the damage. Returns undefined if there is no file. */
  damageFile(random: Random): string | undefined {
    const files = newestList(this.#directory.durableCopy().open(FAULTLESS), ignore)?.runs.flat() ?? []
    if (files.length === 0) return undefined
    const file = random.pick(files)
    const inode = this.#directory.names.get(file.name)!
    const [kind, apply] = random.pick(Object.entries(DAMAGES))
    const at = random.below(file.filter.offset)
    this.#damaged.set(inode, inode.cached)
    apply(inode, at, file)
    return `${file.name}, ${kind} at byte ${at}`
  }

  /** The files must not be damaged. */
  copy(): SimSortedFiles {
    return new SimSortedFiles(this.#directory.place, this.#random, this.#witness, this)
  }

  open({ user, take, isHeld, failure, failed, hasSmallCache }: SortedAccess): Promise<SortedTables> {
    const files = this.#directory.open({
      fault: (operation) => {
        // A process whose disk was taken over still reads.
        if (!isHeld()) return READS.includes(operation) ? undefined : 'EROFS'
        const kind = failure()
        return kind !== null && FAILING[kind].includes(operation) ? 'EIO' : undefined
      },
      shorten: (length) => length,
      later: (finish) =>
        take(
          () =>
            user.act(() => {
              finish()
              this.#checkInstalled?.()
            }),
          SYNC_SHARE,
        ),
    })
    const host = this.#hostOf(files, user.loop)
    const cacheBytes = hasSmallCache ? 16 * SPEEDS.blockBytes : SPEEDS.cacheBytes
    return SortedTables.open({
      ...host,
      settings: { ...host.settings, cacheBytes },
      startJobs: (onCorrected) => this.#observe(host.startJobs(onCorrected) as LocalJobs),
      failed: (thrown) => {
        if (!isHeld()) return
        this.#noteDamage(thrown)
        failed(thrown)
      },
      warn: (message) => {
        if (message.includes('the file will be rewritten')) this.#witness.record('sorted file corrected by its parity')
      },
    }).catch((cause: unknown) => Promise.reject(isInjected(cause) ? new WriteError(String(cause), { cause }) : cause))
  }

  /** The rows that a power cut would leave, without the effects of `damageFile`. The tables are read-only. */
  durable(): SortedTables {
    const copy = this.#directory.durableCopy()
    for (const [name, inode] of this.#directory.names) {
      const intact = this.#damaged.get(inode)
      if (intact !== undefined) copy.replace(name, Inode.of(intact))
    }
    const files = copy.open(FAULTLESS)
    const loop = { soon: ignore, later: () => ignore, nowMs: () => 0, workClock: () => 0 }
    return new SortedTables(newestList(files, ignore) ?? EMPTY_LIST, this.#hostOf(files, loop))
  }

  /** Calls `installed` when the received files become durable, which may happen after the process has crashed. */
  watchInstallation(file: ReceivedFile, installed: () => void): ReceivedFile['install'] {
    const state = () => Buffer.concat(Array.from(this.durable().scan('state', NO_KEY, NO_KEY), ({ value }) => value))
    return (changes) => {
      const before = state()
      this.#checkInstalled = () => {
        if (state().equals(before)) return
        this.#checkInstalled = null
        this.#witness.record('sorted files installed')
        installed()
      }
      return file.install(changes)
    }
  }

  /** Call this once a new process has saved a list, which settles an installation that a crash has interrupted. */
  onBegun(): void {
    this.#checkInstalled = null
  }

  crash(kind: CrashKind): void {
    this.#hasFoundDamage = false
    if (kind === 'kill') return
    this.#directory.cutPower()
    this.#checkInstalled?.()
    // The bit depends only on the file, so that a copy on another node cannot get a second error.
    for (const [name, inode] of this.#directory.names)
      if (jobOf(name) !== undefined && this.#random.chance(0.2)) inode.damage(withFlippedBit)
  }

  #hostOf(files: Files, loop: EventLoop): SortedTablesHost {
    const settings = this.#settings
    const startJobs = (onCorrected: (name: string) => void) => new LocalJobs(files, settings, loop, onCorrected)
    return { files, settings, loop, startJobs, failed: ignore, warn: ignore }
  }

  #observe(jobs: LocalJobs): LocalJobs {
    const merge = jobs.merge.bind(jobs)
    jobs.merge = (...step) => merge(...step).finally(() => this.#witness.record('sorted files merged'))
    const writeStaged = jobs.writeStaged.bind(jobs)
    jobs.writeStaged = (...commit) => {
      const writing = writeStaged(...commit)
      writing.catch((thrown) => this.#noteDamage(thrown))
      return writing
    }
    return jobs
  }

  #noteDamage(thrown: unknown): void {
    this.#hasFoundDamage ||= damageIn(thrown) !== null && this.isDamaged
  }
}

/** Whether the simulator made a disk operation fail with this error. */
export function isInjected(error: unknown): boolean {
  return typeof error === 'string' || (error instanceof Error && 'syscall' in error)
}

function withFlippedBit(bytes: Buffer): Buffer {
  const at = Math.floor(bytes.length / 4)
  if (at < bytes.length) bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at)
  return bytes
}

const NO_KEY = new Uint8Array()
const ignore = (): void => undefined
