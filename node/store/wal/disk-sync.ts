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
 * Timeout for a background sync, in ms. When it expires, the main thread runs a blocking sync. This stalls the node on
 * purpose, so that queued records cannot exhaust memory and other nodes quickly notice the hung disk.
 */
const BACKGROUND_SYNC_TIMEOUT_MS = 100
/**
 * After a background sync exceeds `BACKGROUND_SYNC_TIMEOUT_MS`, this many syncs run on the main thread. The thread pool is avoided for
 * a while because it may be busy with other work, such as DNS lookups.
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
 * Syncs files one at a time. On a fast disk the sync blocks, because a thread switch would take as long as the sync
 * itself. On a slow disk it runs in a thread while the process does other work.
 */
export class DiskSync {
  readonly #slowMs: number
  readonly #system: typeof SYSTEM
  /**
   * Number of consecutive slow syncs. After a background sync times out, this is set to a negative value and counts up
   * with every sync, fast or slow. Syncs therefore stay on the main thread at least until it reaches zero.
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
