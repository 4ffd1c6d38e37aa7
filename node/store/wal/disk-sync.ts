import { fdatasync, fdatasyncSync } from 'node:fs'
import { performance } from 'node:perf_hooks'
import { later } from '../../../proto/util/timers.ts'

/** A sync counts as slow if it takes longer than this many ms. */
export const SLOW_SYNC_MS = 2
/** Number of consecutive slow syncs after which the disk counts as slow. */
const SLOW_IN_A_ROW = 8
/** After this many background syncs, we time one blocking sync to see whether the disk is still slow. */
const SYNCS_BETWEEN_MEASUREMENTS = 100
/**
 * How long to wait for a background sync before retrying on the main thread, in ms.
 *
 * If the disk hangs, we want the node to block. Otherwise the node would keep queuing records until it ran out of
 * memory. Blocking also helps the other nodes notice the failure quickly.
 */
const BACKGROUND_SYNC_TIMEOUT_MS = 100
/**
 * The number of syncs to run on the main thread after a background sync times out. A timeout suggests that the thread
 * pool is busy with other work, such as DNS lookups.
 */
const BLOCKING_SYNCS_AFTER_TIMEOUT = 1_000

/** The number of recent syncs from which `RecentSyncs` takes the median, and their maximum age in ms. */
const RECENT_SYNCS = 9
const RECENT_MS = 60_000

/** Tracks the current speed of a disk. A median over a fixed time would be dominated by the syncs before a slowdown. */
export class RecentSyncs {
  readonly #syncs: { readonly ms: number; readonly atMs: number }[] = []

  add(ms: number, atMs: number): void {
    if (this.#syncs.push({ ms, atMs }) > RECENT_SYNCS) this.#syncs.shift()
  }

  /** Returns 0 if there were too few recent syncs. */
  medianMs(nowMs: number): number {
    const times = this.#syncs.flatMap(({ ms, atMs }) => (nowMs - atMs < RECENT_MS ? ms : [])).sort((a, b) => a - b)
    return 2 * times.length < RECENT_SYNCS ? 0 : (times[times.length >> 1] ?? 0)
  }
}

/**
 * Two descriptors for the same file. When a background sync times out, we retry on the main thread using `second`. The
 * two syncs cannot share a descriptor, because the operating system would report a disk error to only one of them.
 */
export interface SyncedFile {
  readonly descriptor: number
  readonly second: number
}

/** The two ways to sync a file: by blocking the main thread, or in the thread pool. */
const SYSTEM = {
  wait: fdatasyncSync,
  inThread: fdatasync as (file: number, done: (error: Error | null) => void) => void,
}

/**
 * Syncs files one at a time. On a fast disk, syncs block the main thread, because handing a sync to another thread
 * would take as long as the sync itself. On a slow disk, syncs run in the thread pool, so that the main thread can do
 * other work.
 */
export class DiskSync {
  readonly #slowMs: number
  readonly #system: typeof SYSTEM
  /**
   * The number of consecutive slow syncs. When the count reaches `SLOW_IN_A_ROW`, we switch to background syncs. If a
   * background sync times out, we make the count negative to delay the next switch.
   */
  #slowInARow = 0
  #syncsUntilMeasurement = 0
  #backgroundSyncs: Promise<void> = Promise.resolve()

  constructor(slowMs: number, system = SYSTEM) {
    this.#slowMs = slowMs
    this.#system = system
  }

  /** Whether the disk is slow, in which case syncs run in threads. */
  get areSyncsCostly(): boolean {
    return this.#syncsUntilMeasurement > 0
  }

  /** Resolves when all background syncs have finished, so that their files can be closed. */
  get idle(): Promise<void> {
    return this.#backgroundSyncs
  }

  /** Syncs the file, then calls `done` or `failed`, possibly synchronously. `mustBlock` forces a blocking sync. */
  run(file: SyncedFile, mustBlock: boolean, done: () => void, failed: (thrown: unknown) => void): void {
    if (this.#syncsUntilMeasurement > 0 && !mustBlock) {
      this.#syncsUntilMeasurement -= 1
      const sync = new Promise<void>((resolve) => this.#runInThread(file, done, failed, resolve))
      this.#backgroundSyncs = this.#backgroundSyncs.then(() => sync)
      return
    }
    const startedMs = performance.now()
    try {
      this.#system.wait(file.descriptor)
    } catch (thrown) {
      return failed(thrown)
    }
    const isSlow = performance.now() - startedMs > this.#slowMs
    this.#slowInARow = isSlow || this.#slowInARow < 0 ? this.#slowInARow + 1 : 0
    if (this.#slowInARow >= SLOW_IN_A_ROW) this.#syncsUntilMeasurement = SYNCS_BETWEEN_MEASUREMENTS
    done()
  }

  #runInThread(file: SyncedFile, done: () => void, failed: (thrown: unknown) => void, ended: () => void): void {
    const { wait, inThread } = this.#system
    const startedMs = performance.now()
    let isOver = false
    const finish = (act: () => void): void => {
      if (isOver) return
      isOver = true
      act()
    }
    const stopWaiting = later(() => {
      this.#syncsUntilMeasurement = 0
      this.#slowInARow = -BLOCKING_SYNCS_AFTER_TIMEOUT
      try {
        wait(file.second)
      } catch (thrown) {
        return finish(() => failed(thrown))
      }
      finish(done)
    }, BACKGROUND_SYNC_TIMEOUT_MS)
    inThread(file.descriptor, (error) => {
      stopWaiting()
      if (performance.now() - startedMs < this.#slowMs) {
        this.#syncsUntilMeasurement = 0
        this.#slowInARow = 0
      }
      if (error !== null) failed(error)
      else finish(done)
      ended()
    })
  }
}
