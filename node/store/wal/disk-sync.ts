import { fdatasync, fdatasyncSync } from 'node:fs'
import { performance } from 'node:perf_hooks'
import { later } from '../../../proto/util/timers.ts'

/** A sync counts as slow if it takes longer than this many ms. */
export const SLOW_SYNC_MS = 2
/** Number of consecutive slow syncs after which the disk counts as slow. */
const SLOW_IN_A_ROW = 8
/**
 * On a slow disk, syncs run in the background. After this many of them, one blocking sync measures whether the disk is
 * still slow. If a background sync finishes quickly, that measurement happens early.
 */
const SYNCS_BETWEEN_MEASUREMENTS = 100
/**
 * If a background sync takes longer than this many ms, the main thread starts a blocking sync. On a hung disk, this
 * deliberately stalls the node. A stalled node cannot exhaust its memory with queued records, and the other nodes
 * quickly notice that it has stopped responding.
 */
const BACKGROUND_SYNC_TIMEOUT_MS = 100
/**
 * After a background sync exceeds `BACKGROUND_SYNC_TIMEOUT_MS`, this many syncs run on the main thread. The thread pool
 * is avoided for a while because it may be busy with other work, such as DNS lookups.
 */
const BLOCKING_SYNCS_AFTER_TIMEOUT = 1_000

/**
 * A file that is opened twice, so that two concurrent syncs can use separate descriptors. The operating system reports
 * a disk error only once per descriptor, so with a shared descriptor one sync would miss the error.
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
   * The number of consecutive slow syncs. A negative value instead marks a cooldown after a background sync has timed
   * out. During the cooldown, every sync runs on the main thread and adds 1 to this value.
   */
  #slowInARow = 0
  #syncsUntilMeasurement = 0
  #backgroundSyncs: Promise<void> = Promise.resolve()

  constructor(slowMs: number, system = SYSTEM) {
    this.#slowMs = slowMs
    this.#system = system
  }

  /** Whether the disk is slow, in which case syncs run in threads. */
  get isSlow(): boolean {
    return this.#syncsUntilMeasurement > 0
  }

  /** Resolves when all background syncs have finished, so that their files can be closed. */
  get idle(): Promise<void> {
    return this.#backgroundSyncs
  }

  /** Syncs the file, then calls `done` or `failed`, possibly synchronously. `isAwaited` forces a blocking sync. */
  run(file: SyncedFile, isAwaited: boolean, done: () => void, failed: (thrown: unknown) => void): void {
    if (this.#syncsUntilMeasurement > 0 && !isAwaited) {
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
      if (performance.now() - startedMs < this.#slowMs) [this.#syncsUntilMeasurement, this.#slowInARow] = [0, 0]
      if (error !== null) failed(error)
      else finish(done)
      ended()
    })
  }
}
