import { later, nextTurn } from '../../proto/util/timers.ts'
import { addCallerStack } from '../caller-stack.ts'
import { DecreeError } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import { TIMER_MS_MAX } from './deadline.ts'

/** The stages of a connection, in order. A connection can skip stages, but never returns to an earlier one. */
type Stage =
  | { readonly type: 'open' }
  /** New calls fail, and no lock is granted. The calls in progress continue under their locks. */
  | { readonly type: 'draining' }
  /**
   * The pending calls have failed, but their writes may still wait on the leader, where a release could overtake them.
   * Releases therefore wait until this stage has `ended`. If the cluster does not confirm that the writes can no longer
   * run, the connection closes without `releasing`, and its locks expire.
   */
  | { readonly type: 'cancelling'; readonly ended: Promise<void>; responses: number }
  /** The queue entries of the holders and waiters are being deleted. */
  | { readonly type: 'releasing'; readonly ended: Promise<void> }
  | { readonly type: 'closed' }

/** The parts of a connection that `Life.close` stops. */
interface Parts {
  readonly watches: { close(): void }
  readonly session: { cancelWrites(): Promise<boolean>; close(): void }
}

interface HeldLock {
  readonly signal: AbortSignal
  release(): Promise<void>
}

/**
 * Tracks a connection's calls and locks, and closes the connection so that it leaves no lock behind. Only this class
 * changes the stage. The connection's sessions and locks read it.
 */
export class Life {
  readonly #later: typeof later
  #stage: Stage = { type: 'open' }
  #calls = 0
  /** Called when the last call in progress finishes. */
  readonly #idleCallbacks: (() => void)[] = []
  readonly #held = new Set<HeldLock>()
  /** The acquisitions and releases in progress. */
  readonly #lockWork = new Set<Promise<unknown>>()

  /** Tests pass `setTimer` to control the time limits. */
  constructor(setTimer = later) {
    this.#later = setTimer
  }

  get stage(): Readonly<Stage> {
    return this.#stage
  }

  /** Whether the sessions may send requests other than those that are needed to release locks. */
  get isServing(): boolean {
    return this.#stage.type === 'open' || this.#stage.type === 'draining'
  }

  /** Records that the cluster is working through the connection's requests. */
  recordProgress(): void {
    if (this.#stage.type === 'cancelling') this.#stage.responses += 1
  }

  /** Runs `call` and counts it as in progress until it settles. On failure, adds the caller's stack to the error. */
  async track<T>(call: () => Promise<T>): Promise<T> {
    if (this.#stage.type !== 'open') throw this.#closedError()
    this.#calls += 1
    try {
      return await call()
    } catch (error) {
      throw await addCallerStack(error)
    } finally {
      this.#calls -= 1
      if (this.#calls === 0) for (const idle of this.#idleCallbacks.splice(0)) idle()
    }
  }

  /** Acquires a lock with `take`. Rejects with `closed` if the connection starts to close in the meantime. */
  acquire<T extends HeldLock | null>(take: () => Promise<T>): Promise<T> {
    if (this.#stage.type !== 'open') return Promise.reject(this.#closedError())
    const acquiring = take().then(async (lock) => {
      if (lock === null) return lock
      if (this.#stage.type === 'open') return this.#hold(lock)
      await lock.release()
      throw this.#closedError()
    })
    this.#trackLockWork(acquiring)
    return acquiring
  }

  /**
   * Closes the connection, after waiting up to `drainMs` for the calls in progress. Concurrent callers share the stages,
   * so the earliest deadline applies. Without `drainMs` and locks, the connection closes synchronously.
   */
  async close({ watches, session }: Parts, drainMs?: number): Promise<void> {
    if (this.#stage.type === 'open') this.#stage = { type: 'draining' }
    if (drainMs !== undefined && this.#calls > 0)
      await this.#within(Math.min(drainMs, TIMER_MS_MAX), new Promise<void>((idle) => this.#idleCallbacks.push(idle)))
    if (this.#stage.type === 'draining') {
      watches.close()
      if (this.#held.size + this.#lockWork.size === 0) this.#end(session)
      else this.#cancel(session)
    }
    while ('ended' in this.#stage) await this.#stage.ended
  }

  #cancel(session: Parts['session']): void {
    let end = (): void => {}
    const stage = { type: 'cancelling' as const, responses: 0, ended: new Promise<void>((resolve) => (end = resolve)) }
    // The session must see the new stage while it fails its calls.
    this.#stage = stage
    void this.#awaitConfirmation(session.cancelWrites(), () => stage.responses).then((isConfirmed) => {
      if (isConfirmed === true) this.#stage = { type: 'releasing', ended: this.#awaitReleases(session) }
      else this.#end(session)
      // On a closed session the releases fail, but they still stop the renewals and notify the holders.
      for (const lock of this.#held) this.#trackLockWork(lock.release())
      end()
    })
  }

  /** The confirmation usually waits behind the writes, so keep waiting while the cluster works through those. */
  async #awaitConfirmation(confirmed: Promise<boolean>, progress: () => number): Promise<boolean | undefined> {
    // Thousands of calls may just have failed. The time that their handlers take must not count towards the limit.
    await nextTurn()
    return this.#within(LIMITS.closeLocksMs, confirmed, progress)
  }

  async #awaitReleases(session: Parts['session']): Promise<void> {
    // The releases begin only after this call, and so do the holders' handlers.
    await nextTurn()
    await this.#within(LIMITS.closeLocksMs, Promise.allSettled(this.#lockWork))
    this.#end(session)
  }

  #end(session: Parts['session']): void {
    this.#stage = { type: 'closed' }
    session.close()
  }

  /** Waits for `work`, but resolves with undefined once `progress` has not changed during a whole period of `ms`. */
  #within<T>(ms: number, work: Promise<T>, progress = () => 0): Promise<T | undefined> {
    let cancel = (): void => {}
    const stalled = new Promise<undefined>((resolve) => {
      const watch = (before: number): void => {
        cancel = this.#later(() => (progress() === before ? resolve(undefined) : watch(progress())), ms)
      }
      watch(progress())
    })
    return Promise.race([work, stalled]).finally(() => cancel())
  }

  #hold<T extends HeldLock>(lock: T): T {
    // The signal fires when a release begins, so `release` only returns the promise of that release.
    const forget = (): void => {
      this.#held.delete(lock)
      this.#trackLockWork(lock.release())
    }
    this.#held.add(lock)
    const { signal } = lock
    if (signal.aborted) forget()
    else signal.addEventListener('abort', forget)
    return lock
  }

  /** Errors are ignored here. The application receives them from `acquire` or `Lock.release`. */
  #trackLockWork(work: Promise<unknown>): void {
    const forget = () => this.#lockWork.delete(work)
    this.#lockWork.add(work)
    work.then(forget, forget)
  }

  #closedError(): DecreeError {
    return new DecreeError('closed', `the connection is ${this.#stage.type === 'closed' ? 'closed' : 'closing'}`)
  }
}
