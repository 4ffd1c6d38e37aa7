import { withCallerStack } from '../caller-stack.ts'
import { DecreeError } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import { TIMER_MS_MAX } from '../session/deadline.ts'
import { type LockOptions, resolveLockOptions } from './options.ts'
import { enqueueAndWait, type LockPlace, type LockStore } from './place.ts'

/** A lock that this process holds, or an election that it has won. */
export interface Lock extends AsyncDisposable {
  /**
   * A fencing token, higher than that of every earlier holder. Send it with writes to other systems, so that they can
   * reject lower tokens.
   */
  readonly token: bigint
  /**
   * A key that exists as long as the lock is held. A program can check this key to ensure that it writes only under the
   * lock: `if !exists $place { abort "the lock was lost"; }`.
   */
  readonly place: string
  /**
   * Aborted when the lock may have been lost. The lock is renewed in the background, and counts as lost `ttlMs` after
   * the last successful renewal was sent. The abort reason is then a `DecreeError` with the code `timeout`. Calling
   * `release` or closing the connection also aborts the signal, with the code `closed`.
   */
  readonly signal: AbortSignal
  /**
   * Releases the lock, so that the next waiter acquires it immediately. If the cluster is unreachable, resolves once
   * the lock's TTL has run out. Rejects with `closed` if the connection closes before then. May be called repeatedly.
   */
  release(): Promise<void>
}

/** Waits until the lock is free, and acquires it. Waiters are served in order of arrival. */
export async function lock(store: LockStore, name: string, options?: LockOptions): Promise<Lock> {
  const terms = resolveLockOptions(name, options)
  return hold(`the lock ${JSON.stringify(name)}`, terms.ttlMs, await enqueueAndWait(store, name, terms))
}

/** Takes the lock if its queue is empty. Otherwise returns null. */
export async function tryLock(
  store: LockStore,
  name: string,
  options?: LockOptions,
  defaultTimeoutMs: number = LIMITS.timeoutMs,
): Promise<Lock | null> {
  const { timeoutMs = defaultTimeoutMs, ...terms } = resolveLockOptions(name, options)
  const place = await enqueueAndWait(store, name, { ...terms, timeoutMs }, { onlyIfFree: true })
  return place && hold(`the lock ${JSON.stringify(name)}`, terms.ttlMs, place)
}

/**
 * Keeps an acquired lock alive by periodically renewing the holder's queue entry, `place`. `what` names the lock in
 * error messages.
 */
export function hold(what: string, ttlMs: number, place: LockPlace): Lock {
  const end = new AbortController()
  let leaving: Promise<void> | undefined
  let renewal: NodeJS.Timeout | undefined
  let expiry: NodeJS.Timeout | undefined

  const stop = (reason: DecreeError): Promise<void> => {
    if (leaving !== undefined) return leaving
    clearTimeout(renewal)
    clearTimeout(expiry)
    // The application must receive the abort signal before the lock is released. It is safe to call `leave` first,
    // because the release request is sent asynchronously, after `abort` has run.
    leaving = place.release()
    end.abort(reason)
    return leaving
  }
  const lose = (message: string, cause?: DecreeError): void => {
    // Ignore any error from `stop` here. A later call to `release` reports it.
    stop(new DecreeError('timeout', `${what} ${message}`, { cause })).catch(() => undefined)
  }
  const renewLater = (): void => {
    // The timer need not keep the process alive, because the open connection already does.
    renewal = setTimeout(renew, place.restMs).unref()
  }
  const renew = async (): Promise<void> => {
    try {
      if (!(await place.renew())) lose('was lost: it was not renewed in time')
    } catch (thrown) {
      const error = DecreeError.from(thrown)
      // Give up the lock only on a permanent error. After a retryable error, the next renewal may still succeed in
      // time.
      if (!error.retryable) lose(`cannot be renewed: ${error.message}`, error)
    }
    if (leaving === undefined) renewLater()
  }
  const checkClock = (): void => {
    if (place.leftMs <= 0) lose(`may be lost: no renewal has succeeded for ${ttlMs} ms`)
  }
  const watchClock = (): void => {
    checkClock()
    if (leaving === undefined) expiry = setTimeout(watchClock, Math.min(place.leftMs, TIMER_MS_MAX)).unref()
  }
  const release = (): Promise<void> => withCallerStack(stop(new DecreeError('closed', `${what} was released`)))

  renewLater()
  watchClock()
  return {
    token: place.token,
    place: place.key,
    get signal() {
      // Check for expiry here too, because the expiry timer may be overdue if the process was paused.
      checkClock()
      return end.signal
    },
    release,
    [Symbol.asyncDispose]: release,
  }
}
