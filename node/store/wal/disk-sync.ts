import { fdatasync, fdatasyncSync } from 'node:fs'
import { performance } from 'node:perf_hooks'
import { later } from '../../../proto/util/timers.ts'

/** A sync that takes longer than this is slow, in ms. */
export const SLOW_SYNC_MS = 2
/** So many slow ones in a row mean that the disk is slow. */
const SLOW_IN_A_ROW = 8
/** After so many syncs, a slow disk is measured again, unless a thread was fast before. */
const UNMEASURED = 100
/**
 * How long the process goes on while a thread syncs, in ms. Then it waits for the disk and does nothing else. So the records that wait
 * cannot fill the memory, and the other nodes notice soon if the disk hangs.
 */
const PATIENCE_MS = 100
/** For so many syncs after that, the process waits each time: the threads may be busy with other work, such as lookups of names. */
const AWAITED = 1_000

/**
 * A file that is open twice. The system reports an error of the disk once to each descriptor, so each of two syncs that run at the same
 * time learns of it.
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
 * Syncs one file after the other. If the disk is fast, the process waits for it, because a thread switch would take as long as the
 * sync. While a slow disk works, the process does other things.
 */
export class DiskSync {
  readonly #slowMs: number
  readonly #system: typeof SYSTEM
  /** Negative: the process waits at least for so many syncs more. */
  #slowInARow = 0
  #unmeasured = 0
  #inThreads: Promise<void> = Promise.resolve()

  constructor(slowMs: number, system = SYSTEM) {
    this.#slowMs = slowMs
    this.#system = system
  }

  /** Whether the disk is slow, so that threads sync. */
  get isSlow(): boolean {
    return this.#unmeasured > 0
  }

  /** Resolves when no thread uses a file any more. */
  get idle(): Promise<void> {
    return this.#inThreads
  }

  /** Calls `done` or `failed`, perhaps before this call returns. `isAwaited`: the process does nothing else until then. */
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
