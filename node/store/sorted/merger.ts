import { after, type EventLoop } from '../../shared/event-loop.ts'
import { closedError, StoreError } from '../errors.ts'
import type { Files } from './files.ts'
import type { Jobs } from './jobs.ts'
import { type FileInfo, garbageBytes, type List, type Run, sizeOf, sum } from './list.ts'
import { type MergeStep, runsAfter } from './merge.ts'
import type { Settings } from './settings.ts'
import { filesOf, type Versions } from './versions.ts'

/** A merge of adjacent runs into one. It advances through the keys in steps, each of which ends with a new list. */
interface Sweep {
  /** The position of its oldest run in the list. */
  readonly rank: number
  readonly runs: number
  /** All keys before this one have been merged. */
  next: string
  /** How far it is behind the commits, in bytes of rows. */
  debt: number
}

/** A sweep must pass rows this many times as fast as commits add them. Otherwise garbage could pile up without limit. */
const SPEED_MIN = 2
/** With a debt of more than this many files, each further file delays every slice of a checkpoint by 1 ms. */
const DEBT_FILES_MAX = 8
/** A step needs this multiple of a file's size in free space. */
const STEP_SPACE_FACTOR = 1.25
/** How often `mergeAll` looks at its progress. */
const POLL_MS = 20

/**
 * Decides what to merge, and runs one step at a time. Sweeps form a stack: while a long one is in progress, the runs that
 * commits add are merged first, so that reads have few runs to search.
 */
export class Merger {
  readonly #versions: Versions
  readonly #jobs: Jobs
  readonly #files: Files
  readonly #settings: Settings
  readonly #loop: EventLoop
  readonly #onFailure: (failure: unknown) => void
  /** Oldest runs first. No two sweeps share a run. */
  #sweeps: Sweep[] = []
  readonly #damaged = new Set<string>()
  #working: Promise<void> | undefined
  /** Set from a failed step until the time for the next attempt. */
  #failure: { readonly thrown: unknown; readonly cancelRetry: () => void } | undefined
  #isStopped = false
  /** The request of a call to `mergeAll`. It gets its sweep between two steps. */
  #request: { sweep?: Sweep } | undefined

  constructor(
    versions: Versions,
    jobs: Jobs,
    files: Files,
    settings: Settings,
    loop: EventLoop,
    onFailure: (failure: unknown) => void,
  ) {
    this.#versions = versions
    this.#jobs = jobs
    this.#files = files
    this.#settings = settings
    this.#loop = loop
    this.#onFailure = onFailure
  }

  /** How long a slice of a checkpoint should wait. Waiting is useless unless a step is running. */
  get delayMs(): number {
    if (this.#working === undefined) return 0
    return Math.max(0, this.#debt / this.#settings.fileBytes - DEBT_FILES_MAX)
  }

  /** Call this after a commit has added `rowBytes` to the list. */
  onCommit(rowBytes: number): void {
    for (const sweep of this.#sweeps) sweep.debt += SPEED_MIN * rowBytes
    this.wake()
  }

  /** Schedules a rewrite of a damaged file. Returns false if one is already scheduled. */
  rewrite(name: string): boolean {
    if (this.#damaged.has(name)) return false
    this.#damaged.add(name)
    // The caller may be in the middle of a read.
    this.#loop.soon(() => this.wake())
    return true
  }

  /** Starts the next step, if one is due. */
  wake(): void {
    if (this.#working !== undefined || this.#failure !== undefined) return
    if (this.#isStopped || !this.#versions.hasBegun) return
    this.#working = this.#nextStep()
      ?.catch((thrown: unknown) => this.#fail(thrown))
      .finally(() => {
        this.#working = undefined
        this.wake()
      })
  }

  /** Merges all current runs into one, at full speed. Calls must not overlap. */
  async mergeAll(signal: AbortSignal): Promise<void> {
    const request: { sweep?: Sweep } = {}
    this.#request = request
    try {
      for (this.wake(); request.sweep === undefined || this.#sweeps.includes(request.sweep); this.wake()) {
        if (this.#isStopped) throw closedError(this.#files.place)
        if (this.#failure !== undefined) throw this.#failure.thrown
        signal.throwIfAborted()
        await after(POLL_MS, this.#loop)
      }
    } finally {
      this.#request = undefined
    }
  }

  /** Starts no more steps. Resolves when the current one has ended. */
  async stop(): Promise<void> {
    this.#isStopped = true
    this.#failure?.cancelRetry()
    await this.#working
  }

  get #debt(): number {
    return Math.max(0, ...this.#sweeps.map(({ debt }) => debt))
  }

  #nextStep(): Promise<void> | undefined {
    const { list } = this.#versions.current
    for (const [rank, run] of list.runs.entries()) {
      const file = run.find(({ name }) => this.#damaged.has(name))
      if (file !== undefined) return this.#merge(rank, [[file]], false)
    }
    if (this.#request !== undefined && this.#request.sweep === undefined) {
      // The list is valid after every step, so the other sweeps can simply be abandoned.
      this.#request.sweep = sweepFrom(0, list)
      this.#sweeps = [this.#request.sweep]
    }
    const due = this.#dueSweep(list)
    if (due !== undefined) this.#sweeps.push(due)
    const sweep = this.#sweeps.at(-1)
    if (sweep === undefined) return undefined
    const { rank, next } = sweep
    const runs = list.runs.slice(rank, rank + sweep.runs).map((run) => run.filter(({ last }) => last >= next))
    if (!this.#wastesSpace(runs.flat())) return this.#merge(rank, runs, rank === 0, sweep)
    for (const waiting of this.#sweeps) waiting.debt = 0
    return undefined
  }

  #dueSweep(list: List): Sweep | undefined {
    const { mergedRunsMin, garbageShareMax, fileBytes } = this.#settings
    const top = this.#sweeps.at(-1)
    const garbage = garbageBytes(list)
    if (top === undefined && garbage >= fileBytes / 4)
      if (garbage > garbageShareMax * list.liveBytes || garbage > this.#files.spareBytes()) return sweepFrom(0, list)
    // A run is merged once the newer runs together are as large, so each row is rewritten a logarithmic number of times.
    const sizes = list.runs.map((run) => sum(run, ({ rowBytes }) => rowBytes))
    for (let rank = top === undefined ? 0 : top.rank + top.runs; rank <= sizes.length - mergedRunsMin; rank += 1)
      if ((sizes[rank] as number) <= sizes.slice(rank + 1).reduce((a, b) => a + b, 0)) return sweepFrom(rank, list)
    return undefined
  }

  /** Whether snapshots would keep some of these files after a merge, and already occupy half of the spare space. */
  #wastesSpace(inputs: readonly FileInfo[]): boolean {
    const held = filesOf(this.#versions.older)
    if (!inputs.some(({ name }) => held.has(name))) return false
    for (const name of filesOf([this.#versions.current]).keys()) held.delete(name)
    return held.size > 0 && sum([...held.values()], sizeOf) > this.#files.spareBytes()
  }

  async #merge(rank: number, runs: readonly Run[], isOldest: boolean, sweep?: Sweep): Promise<void> {
    // A step that fills the disk could make a write to the log fail.
    if (this.#files.freeBytes() < STEP_SPACE_FACTOR * Math.min(this.#settings.fileBytes, sum(runs.flat(), sizeOf)))
      throw new StoreError('unusable', 'the disk is full')
    const step: MergeStep = { runs, isOldest, damaged: [...this.#damaged] }
    const isUrgent = this.#request !== undefined || this.#debt > this.#settings.fileBytes
    await this.#versions.runJob(async (job) => {
      const merged = await this.#jobs.merge(job, step, isUrgent)
      const isFinished = sweep !== undefined && merged.next === undefined
      await this.#versions.save((list) => ({
        // Runs that become empty keep their positions until the sweep has finished.
        runs: runsAfter(list.runs, rank, step, merged).filter((run, at) => run.length > 0 || at < rank || !isFinished),
      }))
      if (isFinished) this.#sweeps.pop()
      else if (sweep !== undefined) Object.assign(sweep, { next: merged.next, debt: sweep.debt - merged.rowBytes })
    })
    // The next step may need the space.
    await this.#versions.removeUnused()
  }

  #fail(thrown: unknown): void {
    if (this.#isStopped) return
    const cancelRetry = this.#loop.later(this.#settings.retryMs, () => {
      this.#failure = undefined
      this.wake()
    })
    this.#failure = { thrown, cancelRetry }
    for (const sweep of this.#sweeps) sweep.debt = 0
    this.#onFailure(thrown)
  }
}

function sweepFrom(rank: number, { runs }: List): Sweep {
  return { rank, runs: runs.length - rank, next: '', debt: 0 }
}
