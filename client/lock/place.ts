import { hostname } from 'node:os'
import { DecreeError } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import type { Parameters } from '../program/program.ts'
import type { Ended, Result } from '../program/result.ts'
import type { CallOptions } from '../session/call.ts'
import { Deadline, repeatedlyWithin, TIMER_MS_MAX } from '../session/deadline.ts'
import type { Life } from '../session/life.ts'
import type { Input, Value } from '../value.ts'
import type { WatchBatch, WatchOptions } from '../watch/options.ts'
import type { ResolvedLockOptions } from './options.ts'
import { LEAD, lockProgram, RENEW, RESIGN, UNLOCK } from './programs.ts'

/** The database methods that locks use. */
export interface LockStore {
  /** Runs a program. The result omits `reads`. */
  run(text: string, parameters: Parameters, options: CallOptions): Promise<Result>
  outcome(requestId: string, options: CallOptions): Promise<Ended>
  watch(prefix: string, options: WatchOptions): AsyncIterable<WatchBatch>
  readonly life?: Pick<Life, 'stage'>
}

/** What an election candidate publishes once it becomes the leader. */
interface Candidacy {
  /** The key under which the value is published. */
  readonly leader: string
  readonly value: Input
}

/** The result of the `LOCK` program. */
interface EnqueueResult {
  readonly token: number
  readonly place: string
  readonly ahead: Ahead
}

/** The caller's immediate predecessor in the lock's queue, as a one-element list. Empty if the caller is first. */
type Ahead = readonly (readonly [key: string, owner: Value])[]

type LockRequest = readonly [text: string, parameters: Parameters]

/** How long we try to delete our queue entry when we give up on a lock. After that, the entry is left to expire. */
const LEAVE_TIMEOUT_MS = 1_000

/** Returns how long to try after `error` has ended the wait for a lock. If the connection is closing, `close` ends the attempt. */
function leaveTimeoutMs(error: unknown): number {
  return DecreeError.from(error).code === 'closed' ? LIMITS.closeBacklogMsMax : LEAVE_TIMEOUT_MS
}

export type LockPlace = NonNullable<Awaited<ReturnType<typeof enqueue>>>

/** Options for joining a lock's queue. */
interface EnqueueOptions {
  readonly candidacy?: Candidacy
  /** Join the queue only if it is empty. */
  readonly onlyIfFree?: boolean
}

/**
 * Adds an entry to a lock's queue and returns that entry once it reaches the front. With `onlyIfFree`, returns null if
 * the lock is already held.
 */
export function enqueueAndWait(
  store: LockStore,
  name: string,
  terms: ResolvedLockOptions,
  entry?: Omit<EnqueueOptions, 'onlyIfFree'>,
): Promise<LockPlace>
export function enqueueAndWait(
  store: LockStore,
  name: string,
  terms: ResolvedLockOptions,
  entry: EnqueueOptions,
): Promise<LockPlace | null>
export function enqueueAndWait(
  store: LockStore,
  name: string,
  terms: ResolvedLockOptions,
  entry: EnqueueOptions = {},
): Promise<LockPlace | null> {
  return withLockTimeout(name, terms, async (signal) => {
    for (;;) {
      const place = await enqueue(store, name, { ...terms, signal }, entry)
      try {
        if (place === null || (await waitUntilFirst(store, place, signal))) return place
      } catch (error) {
        await place?.leave(leaveTimeoutMs(error))
        throw error
      }
    }
  })
}

/**
 * Runs `wait` with an abort signal that combines `signal` and `timeoutMs`. A timeout therefore makes the caller leave
 * the lock's queue, just as a cancellation does.
 */
async function withLockTimeout<T>(
  name: string,
  { timeoutMs, signal }: ResolvedLockOptions,
  wait: (signal: AbortSignal | undefined) => Promise<T>,
): Promise<T> {
  if (timeoutMs === undefined || timeoutMs > TIMER_MS_MAX || signal?.aborted) return wait(signal)
  const end = new AbortController()
  const release = new Deadline({ timeoutMs, signal }).onEnd((error) => end.abort(error))
  try {
    return await wait(end.signal)
  } catch (error) {
    if (!end.signal.aborted || DecreeError.from(error).code !== 'cancelled') throw error
    const reason = DecreeError.from(end.signal.reason)
    if (reason.code !== 'timeout') throw reason
    throw new DecreeError('timeout', `the lock ${JSON.stringify(name)} was not acquired within ${timeoutMs} ms`)
  } finally {
    release()
  }
}

/**
 * Keeps renewing a queue entry until it reaches the front. Returns false if the entry has expired, which happens if the
 * process was paused.
 *
 * Each waiter watches only its immediate predecessor, so that releasing the lock wakes a single waiter. The woken
 * waiter must check its position again, because the predecessor may simply have given up waiting.
 */
async function waitUntilFirst(store: LockStore, place: LockPlace, signal: AbortSignal | undefined): Promise<boolean> {
  let departure: ReturnType<typeof watchForDeletion> | undefined
  try {
    while (!place.isFirst) {
      const { ahead, revision } = place
      if (ahead !== departure?.key) {
        departure?.ignore()
        departure = ahead === undefined ? undefined : watchForDeletion(store, ahead, revision, signal)
      }
      await departure?.wait(place.restMs)
      if (!(await place.renew({ timeoutMs: Number.POSITIVE_INFINITY, signal }))) return false
    }
    return true
  } finally {
    departure?.ignore()
  }
}

/**
 * Watches `key`, another caller's queue entry, until it is deleted or expires. `after` is a revision at which the entry
 * still existed.
 */
function watchForDeletion(store: LockStore, key: string, after: bigint, signal: AbortSignal | undefined) {
  const batches = store.watch(key, { after, signal })[Symbol.asyncIterator]()
  const watch = async (): Promise<void> => {
    for (let step = await batches.next(); step.done !== true; step = await batches.next()) {
      if (valueIn(step.value, key) === null) return
    }
  }
  return {
    key,
    /** Waits up to the given number of milliseconds for the queue entry to disappear. Rejects if the watch fails. */
    wait: repeatedlyWithin(watch()),
    /** Cancels the watch. */
    ignore: () => void batches.return?.(),
  }
}

/**
 * Returns a key's new value according to a watch batch. Returns null if the batch shows that the key does not exist,
 * and undefined if the batch leaves the key unchanged.
 */
export function valueIn({ changes, reset }: WatchBatch, key: string): Value | undefined {
  const change = changes.find((each) => each.key === key)
  return change === undefined && reset ? null : change?.value
}

/**
 * Joins the back of a lock's queue, and returns the new entry (a "place"). The entry is a key that expires unless it is
 * renewed within `ttlMs`. If the request fails, we try to delete any entry that it left behind.
 */
async function enqueue(
  store: LockStore,
  name: string,
  terms: ResolvedLockOptions,
  { candidacy, onlyIfFree = false }: EnqueueOptions,
) {
  const { ttlMs, signal, prefix } = terms
  const takenAtMs = performance.now()
  const owner = `${hostname()}, process ${process.pid}`
  const options = { timeoutMs: Number.POSITIVE_INFINITY, signal }
  const hasPrefix = prefix !== ''
  const parameters = { name, owner, ms: ttlMs, ...(hasPrefix && { prefix }) }
  const taking = store.run(lockProgram({ hasPrefix, onlyIfFree }), parameters, options)
  const result = await taking.catch(async (error: unknown) => {
    await leaveIfEnqueued(store, error)
    throw explainRights(error, prefix)
  })
  if (onlyIfFree && result.value === null) return null
  const { place: key, token, ahead } = result.value as unknown as EnqueueResult
  const held = { place: key, ms: ttlMs }
  const renewal: LockRequest = candidacy === undefined ? [RENEW, held] : [LEAD, { ...held, ...candidacy }]
  const departure: LockRequest =
    candidacy === undefined ? [UNLOCK, { place: key }] : [RESIGN, { place: key, leader: candidacy.leader }]
  // `triedAtMs` is the time of the last renewal attempt. `endMs` is the earliest time at which the queue entry can
  // expire. Both are `performance.now()` timestamps.
  let triedAtMs = Number.NEGATIVE_INFINITY
  let endMs = Number.NEGATIVE_INFINITY

  const place = {
    key,
    /** The fencing token: the revision at which the caller joined the queue. Later callers get higher tokens. */
    token: BigInt(token),
    /** The key of the preceding queue entry, as of the last renewal. */
    ahead: undefined as string | undefined,
    /** The latest revision at which the preceding queue entry was known to exist. */
    revision: 0n,

    /** Whether this entry is at the front of the queue and, according to the local clock, has not expired. */
    get isFirst(): boolean {
      return place.ahead === undefined && place.leftMs > 0
    },

    /**
     * The time until the queue entry expires. To be safe, we measure the TTL from when the last successful renewal
     * request was sent.
     */
    get leftMs(): number {
      return Math.max(0, endMs - performance.now())
    },

    /** How long to wait before the next renewal. */
    get restMs(): number {
      return Math.min(Math.max(0, triedAtMs + ttlMs / 3 - performance.now()), TIMER_MS_MAX)
    },

    /** Renews the queue entry for another `ttlMs` and updates `ahead`. Returns false if the entry has expired. */
    async renew(options: CallOptions = { timeoutMs: ttlMs / 3 }): Promise<boolean> {
      const sentAtMs = performance.now()
      triedAtMs = sentAtMs
      const result = await store.run(...renewal, options)
      if (result.value === null) return false
      renewed(sentAtMs, result.value as unknown as Ahead, result)
      return true
    },

    /**
     * Deletes the queue entry, so that the next waiter advances immediately. If the cluster is unreachable, the entry
     * expires instead.
     */
    leave(timeoutMs: number): Promise<void> {
      return ignoreTransientErrors(store.run(...departure, { timeoutMs }))
    },

    /** Like `leave`, but does not resolve until the entry has been deleted or its TTL has run out. */
    async release(): Promise<void> {
      // A write that has failed with `closed` may still be waiting on the leader, and must not follow the release.
      if (store.life?.stage.type === 'cancelling') await store.life.stage.ended
      try {
        await store.run(...departure, { timeoutMs: Math.max(place.leftMs, LEAVE_TIMEOUT_MS) })
      } catch (error) {
        const { code, retryable } = DecreeError.from(error)
        if (!retryable && code !== 'closed') throw error
        if (place.leftMs === 0) return
        if (code === 'closed') throw unreleased(name, place.leftMs, error)
        await new Promise((resolve) => setTimeout(resolve, LIMITS.retryLastMs))
        return place.release()
      }
    },
  }

  const renewed = (sentAtMs: number, [next]: Ahead, result: Result): void => {
    triedAtMs = Math.max(triedAtMs, sentAtMs)
    endMs = Math.max(endMs, sentAtMs + ttlMs)
    place.ahead = next?.[0]
    if (result.status === 'committed') place.revision = result.revision
  }

  // Creating the queue entry normally counts as its first renewal. An election candidate must call `renew` explicitly,
  // because that call also announces the leader.
  if (candidacy === undefined) renewed(takenAtMs, ahead, result)
  return place
}

function unreleased(name: string, leftMs: number, cause: unknown): DecreeError {
  const why = `the connection closed before the lock ${JSON.stringify(name)} was released`
  const { outcome, requestId } = DecreeError.from(cause)
  return new DecreeError('closed', `${why}; it expires in about ${Math.ceil(leftMs)} ms`, { outcome, requestId, cause })
}

/** Extends a `not_allowed` error to name the rights that a lock requires. Returns other errors unchanged. */
function explainRights(error: unknown, prefix: string): unknown {
  if (!(error instanceof DecreeError) || error.code !== 'not_allowed') return error
  const { code, outcome, requestId, readable } = error
  const rights = `locks need the rights to read and write ${JSON.stringify(`${prefix}lock/`)}`
  const message = `${error.message}; ${rights}, or a prefix option that the token covers`
  return new DecreeError(code, message, { outcome, requestId, readable, cause: error })
}

/**
 * Cleans up after a lock request whose response never arrived. If the request created a queue entry, deletes that
 * entry.
 */
async function leaveIfEnqueued(store: LockStore, error: unknown): Promise<void> {
  const { requestId } = DecreeError.from(error)
  if (requestId === undefined) return
  const options = { timeoutMs: leaveTimeoutMs(error) }
  const leave = async (): Promise<void> => {
    const ended = await store.outcome(requestId, options)
    if (ended.status !== 'committed' || !ended.complete || ended.value === null) return
    const { place } = ended.value as unknown as EnqueueResult
    await store.run(UNLOCK, { place }, options)
  }
  await ignoreTransientErrors(leave())
}

/**
 * Waits for `leaving`, which deletes our queue entry. Ignores retryable errors and a closed connection, because the
 * entry will expire anyway.
 */
async function ignoreTransientErrors(leaving: Promise<unknown>): Promise<void> {
  try {
    await leaving
  } catch (error) {
    const { code, retryable } = DecreeError.from(error)
    if (!retryable && code !== 'closed') throw error
  }
}
