import { later, nextTurn } from '../../proto/util/timers.ts'
import { DecreeError } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import type { Lock } from './lock.ts'

/** Tracks the locks that a connection holds, waits for or is releasing, so that closing it leaves none behind. */
export class OpenLocks {
  /** Once set, no caller receives a lock. */
  isClosing = false
  readonly #held = new Set<Lock>()
  /** The acquisitions and releases in progress. */
  readonly #pending = new Set<Promise<unknown>>()

  get isEmpty(): boolean {
    return this.#held.size + this.#pending.size === 0
  }

  /** Acquires a lock with `take`. Rejects with `closed` if the connection starts to close in the meantime. */
  acquire<T extends Lock | null>(take: () => Promise<T>): Promise<T> {
    const closed = () => new DecreeError('closed', 'the connection is closing')
    if (this.isClosing) return Promise.reject(closed())
    const acquiring = take().then(async (lock) => {
      if (lock === null) return lock
      if (!this.isClosing) return this.#add(lock)
      await lock.release()
      throw closed()
    })
    this.#track(acquiring)
    return acquiring
  }

  /** Releases the held locks, and waits a limited time for all queue entries to be deleted. Never rejects. */
  async releaseAll(): Promise<void> {
    for (const lock of this.#held) this.#track(lock.release())
    // Thousands of calls may just have failed. The time that their handlers take must not count towards the limit.
    await nextTurn()
    await new Promise<void>((resolve) => {
      const cancel = later(resolve, LIMITS.closeLocksMs)
      void Promise.allSettled(this.#pending).then(cancel).then(resolve)
    })
  }

  #add<T extends Lock>(lock: T): T {
    // The signal fires when a release begins, so `release` only returns the promise of that release.
    const forget = (): void => {
      this.#held.delete(lock)
      this.#track(lock.release())
    }
    this.#held.add(lock)
    const { signal } = lock
    if (signal.aborted) forget()
    else signal.addEventListener('abort', forget)
    return lock
  }

  /** Errors are ignored here. The application receives them from `acquire` or `Lock.release`. */
  #track(work: Promise<unknown>): void {
    const forget = () => this.#pending.delete(work)
    this.#pending.add(work)
    work.then(forget, forget)
  }
}
