import type { EventLoop } from '../../node/shared/event-loop.ts'
import type { Files } from '../../node/store/sorted/files.ts'
import { LocalJobs } from '../../node/store/sorted/jobs.ts'
import type { MergeStep } from '../../node/store/sorted/merge.ts'
import type { Settings } from '../../node/store/sorted/settings.ts'
import { SortedTables } from '../../node/store/sorted/tables.ts'
import type { Schedule } from '../sim/schedule.ts'
import type { Random } from '../support/random.ts'
import type { Operation, SimDirectory } from './directory.ts'

const ERRORS: Readonly<Record<Operation, readonly string[]>> = {
  names: ['EMFILE'],
  open: ['EMFILE'],
  read: ['EIO', 'ENOMEM'],
  create: ['EMFILE', 'ENOSPC'],
  write: ['EIO', 'ENOSPC'],
  sync: ['EIO', 'ENOSPC'],
  rename: ['EIO'],
  remove: ['EIO'],
  syncNames: ['EIO'],
}

export interface ProcessHost {
  readonly schedule: Schedule
  readonly random: Random
  trace(line: string): void
  /** Called when the process dies in the middle of an operation. */
  onCrash(): void
  onMerge(step: MergeStep): void
  failed(failure: unknown): void
  warn(message: string): void
}

/** One process that uses the engine. Its disk operations take time, fail, or are its last. */
export class Process {
  isAlive = true
  /** The process dies at the start of this many further operations. Reads do not count. */
  operationsLeft = Number.POSITIVE_INFINITY
  /** The probability that an operation fails. */
  failureShares: Partial<Record<Operation, number>> = {}
  /** The errors that operations have failed with. */
  readonly errors = new Set<string>()
  /** The number of timers and disk operations in progress. */
  pending = 0
  /** Whether files were deleted behind the process's back. Any later operation may then find a file missing. */
  hasLostFiles = false
  readonly files: Files
  readonly loop: EventLoop
  readonly #host: ProcessHost

  constructor(directory: SimDirectory, host: ProcessHost) {
    const { random, schedule } = host
    const shortShare = random.pick([0, 0, 0.2])
    const diskMs = random.pick([0.1, 1, 5])
    this.#host = host
    this.loop = {
      soon: (run) => void this.#later(0.01, run),
      later: (ms, run) => this.#later(ms, run),
      nowMs: () => schedule.now,
      workClock: () => schedule.now,
    }
    this.files = directory.open({
      fault: (operation) => this.#fault(operation),
      shorten: (length) => (random.chance(shortShare) ? 1 + random.below(length) : length),
      later: (finish) => void this.#later(diskMs * random.fraction() * (random.chance(0.05) ? 30 : 1), finish),
    })
  }

  async open(settings: Settings): Promise<SortedTables> {
    const tables: SortedTables = await SortedTables.open({
      files: this.files,
      settings,
      loop: this.loop,
      startJobs: (onCorrected) => {
        const jobs = new LocalJobs(this.files, settings, this.loop, onCorrected)
        const merge = jobs.merge.bind(jobs)
        jobs.merge = (job, step, isUrgent) => {
          this.#host.onMerge(step)
          return merge(job, step, isUrgent)
        }
        return jobs
      },
      failed: (failure) => this.isAlive && this.#host.failed(failure),
      warn: (message) => this.isAlive && this.#host.warn(message),
      onCommitFailure: () => this.hasLostFiles && tables.detach(),
    })
    return tables
  }

  #later(ms: number, run: () => void): () => void {
    let isPending = true
    const end = (): boolean => {
      if (!isPending) return false
      isPending = false
      this.pending -= 1
      return true
    }
    this.pending += 1
    this.#host.schedule.after(ms, () => end() && this.isAlive && run())
    return end
  }

  #fault(operation: Operation): string | undefined {
    const { random, trace } = this.#host
    if (this.isAlive && operation !== 'read' && operation !== 'open' && --this.operationsLeft <= 0) {
      trace(`the process dies before ${operation}`)
      this.#host.onCrash()
    }
    if (!this.isAlive) throw new Error('the process is dead')
    if (!random.chance(this.failureShares[operation] ?? 0)) return undefined
    const code = random.pick(ERRORS[operation])
    this.errors.add(`${operation} ${code}`)
    trace(`${operation} fails with ${code}`)
    return code
  }
}
