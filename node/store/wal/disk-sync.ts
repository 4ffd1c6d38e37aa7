import { fdatasync, fdatasyncSync } from 'node:fs'
import { performance } from 'node:perf_hooks'
import { later } from '../../../proto/util/timers.ts'

/** A sync that takes longer than this is slow, in ms. */
export const SLOW_SYNC_MS = 2
/** Number of consecutive slow syncs after which the disk counts as slow. */
const SLOW_IN_A_ROW = 8
/** A slow disk is measured again after this many syncs, or earlier if a threaded sync was fast. */
const UNMEASURED = 100
/**
 * How long the process keeps running while a thread syncs, in ms. After that it blocks on the disk, so that queued
 * records cannot exhaust memory and other nodes soon notice a hung disk.
 */
const PATIENCE_MS = 100
/**
 * Number of blocking syncs after a threaded sync has exceeded `PATIENCE_MS`. The threads are avoided for a while
 * because they may be busy with other work, such as name lookups.
 */
const AWAITED = 1_000

/**
 * A file with two open descriptors. The operating system reports a disk error once per descriptor, so two concurrent
 * syncs both see it.
 */
export interface SyncedFile {
  readonly descriptor: number
  readonly second: number
}

/** The two ways to sync a file. */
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
  /** Number of consecutive slow syncs. A negative value -n means that at least n more syncs must be blocking. */
  #slowInARow = 0
  #unmeasured = 0
  #inThreads: Promise<void> = Promise.resolve()

  constructor(slowMs: number, system = SYSTEM) {
    this.#slowMs = slowMs
    this.#system = system
  }

  /** Whether the disk is slow, in which case syncs run in threads. */
  get isSlow(): boolean {
    return this.#unmeasured > 0
  }

  /** Resolves when no thread uses a file any more. */
  get idle(): Promise<void> {
    return this.#inThreads
  }

  /** Calls `done` or `failed`, possibly synchronously. `isAwaited` forces a blocking sync. */
  run(file: SyncedFile, isAwaited: boolean, done: () => void, failed: (thrown: unknown) => void): void {
    if (this.#unmeasured > 0 && !isAwaited) {
      this.#unmeasured -= 1
      const sync = new Promise<void>((resolve) => this.#runInThread(file, done, failed, resolve))
      this.#inThreads = this.#inThreads.then(() => sync)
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
    if (this.#slowInARow >= SLOW_IN_A_ROW) this.#unmeasured = UNMEASURED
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
      this.#unmeasured = 0
      this.#slowInARow = -AWAITED
      try {
        wait(file.second)
      } catch (thrown) {
        return finish(() => failed(thrown))
      }
      finish(done)
    }, PATIENCE_MS)
    inThread(file.descriptor, (error) => {
      stopWaiting()
      if (performance.now() - startedMs < this.#slowMs) [this.#unmeasured, this.#slowInARow] = [0, 0]
      if (error !== null) failed(error)
      else finish(done)
      ended()
    })
  }
}
