import { setTimeout as pause } from 'node:timers/promises'
import type { WireValue } from '../../proto/wire/wire-value.ts'
import { copyError, DecreeError, isProgramError } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import { programOf, type Request, readKey, type SendProgram } from '../program/requests.ts'
import { type ChangeOptions, expiryPreservingPuts, nextTtl, type Ttl, writePreservingExpiry } from '../program/ttl.ts'
import { requireTtlSupport } from '../released/probes.ts'
import { type ProgramResult, valueBytes } from '../session/call.ts'
import { Deadline, LATE, within } from '../session/deadline.ts'
import { decodeValue, encodeInPlaceOf, encodeValue, type Input, type Storable, type Value } from '../value.ts'
import { isNull, NULL_VALUE } from '../wire/parts.ts'

/**
 * A program fragment that aborts if the key has changed since it was read. Revisions are never reused, so a matching
 * revision proves that the key is unchanged.
 */
const CHECK = 'if revision $key != $revision { abort null; } '
const COMMIT = `${CHECK}put $key $value;`
const COMMITS_KEEPING_EXPIRY = expiryPreservingPuts('$key', '$value').map((put) => CHECK + put)
/**
 * A program fragment for a batch that deletes the key and then recreates it. We cannot just `put` the final value,
 * because the deletion must also remove any keys that this key owns.
 */
const CHECK_AND_DELETE = `${CHECK}delete $key; `

/**
 * Computes a key's new value from its old value. `old` is null if the key does not exist. Returning null deletes the
 * key.
 */
export type Change = (old: Value) => Input | Promise<Input>

/** Like `Change`, for a value that is typed as `T`. */
export type ChangeOf<T> = (old: T | null) => Storable<T> | null | Promise<Storable<T> | null>

/** One call of `change`. */
interface PendingChange {
  readonly next: Change
  readonly ttlMs: Ttl
  readonly deadline: Deadline
  readonly resolve: (value: Value) => void
  readonly reject: (error: unknown) => void
  /** The number of attempts that failed because of a concurrent write. */
  conflicts: number
}

/** A `change` call and the new value that its callback returned. */
interface ComputedValue {
  readonly call: PendingChange
  readonly value: WireValue
}

/** The result of running the callbacks for a batch of `change` calls. */
interface BatchResult {
  readonly made: readonly ComputedValue[]
  /**
   * The eventual result of a callback that was too slow to join the batch. Resolves with null if the callback fails.
   */
  readonly late?: Promise<ComputedValue | null>
  /** The calls whose callbacks have not been invoked yet. */
  readonly left: readonly PendingChange[]
}

/** Runs the `change` calls of one connection. Calls for the same key share a queue to avoid write conflicts. */
export class Changes {
  readonly #ask: SendProgram
  readonly #queues = new Map<string, ChangeQueue>()

  constructor(ask: SendProgram) {
    this.#ask = ask
  }

  /**
   * Reads a key, applies `next`, and writes the result if the key has not been written in the meantime; otherwise
   * retries. Returns the value written.
   */
  change(key: string, next: Change, options?: ChangeOptions): Promise<Value> {
    const known = this.#queues.get(key)
    if (known !== undefined) return known.add(next, options)
    const queue = new ChangeQueue(this.#ask, encodeValue(key, '$key'), () => {
      // A slow callback can keep this queue in use after it has been removed from the map. By then, the map may contain
      // a newer queue for the same key, which we must keep.
      if (this.#queues.get(key) === queue) this.#queues.delete(key)
    })
    this.#queues.set(key, queue)
    return queue.add(next, options)
  }
}

/** The value of a key and the revision of its last write; null and 0 if the key does not exist. */
interface KeyState {
  readonly value: WireValue
  readonly revision: bigint
}

/**
 * Queues the `change` calls for one key and executes them in rounds. Each round reads the key, runs the callbacks of
 * all waiting calls in order, and writes the final value unless the key was modified in the meantime. As a result,
 * calls on the same connection do not conflict with each other, and a round of thousands of calls takes about as long
 * as a single call.
 *
 * Each write is a single request that is executed at most once. A write is retried only if it is known to have had no
 * effect.
 */
class ChangeQueue {
  readonly #ask: SendProgram
  readonly #key: WireValue
  readonly #onEmpty: () => void
  /** Maps each waiting call to a function that cancels its deadline timer. */
  readonly #waiting = new Map<PendingChange, () => void>()
  #isBusy = false
  /** Consecutive rounds that failed because of a concurrent write. */
  #conflicts = 0
  /** The response time of the last request. */
  #latencyMs = 0

  /** `onEmpty` is called each time the queue runs out of work. */
  constructor(ask: SendProgram, key: WireValue, onEmpty: () => void) {
    this.#ask = ask
    this.#key = key
    this.#onEmpty = onEmpty
  }

  /** Queues a change. Resolves with the new value once that value has been written. */
  add(next: Change, options?: ChangeOptions): Promise<Value> {
    return new Promise((resolve, reject) => {
      this.#enqueue({ next, ttlMs: options?.ttlMs, deadline: new Deadline(options), resolve, reject, conflicts: 0 })
    })
  }

  #enqueue(call: PendingChange): void {
    const release = call.deadline.onEnd((error) => {
      this.#dequeue(call).reject(error.code === 'timeout' && call.conflicts > 0 ? conflictTimeoutError(call) : error)
    })
    this.#waiting.set(call, release)
    if (!this.#isBusy) this.#drain()
  }

  async #drain(): Promise<void> {
    this.#isBusy = true
    while (this.#waiting.size > 0) {
      await this.#runRound(this.#takeBatch())
      const [next] = this.#waiting.keys()
      if (next === undefined || this.#conflicts === 0) continue
      await pause(next.deadline.backoffMs(this.#conflicts, this.#latencyMs))
      for (const call of this.#waiting.keys()) {
        if (call.conflicts > 0 && !call.deadline.hasTime()) this.#dequeue(call).reject(conflictTimeoutError(call))
      }
    }
    this.#isBusy = false
    this.#onEmpty()
  }

  /**
   * Dequeues the next batch. The whole batch runs under the first call's deadline and abort signal, so another call can
   * join only if it has the same signal and nearly the same deadline.
   */
  #takeBatch(): readonly PendingChange[] {
    const [first] = this.#waiting.keys()
    return [...this.#waiting.keys()]
      .filter(({ deadline }) => first?.deadline.isNear(deadline))
      .map((call) => this.#dequeue(call))
  }

  #dequeue(call: PendingChange): PendingChange {
    this.#waiting.get(call)?.()
    this.#waiting.delete(call)
    return call
  }

  async #runRound(calls: readonly PendingChange[]): Promise<void> {
    let state: KeyState
    try {
      const { value = NULL_VALUE, revision } = await readKey(this.#requestOf(calls), this.#key)
      state = { value, revision }
    } catch (error) {
      for (const { reject } of calls) reject(copyError(DecreeError.from(error)))
      return
    }
    const { made, late, left } = await applyInOrder(calls, state.value)
    for (const call of left) this.#enqueue(call)
    const written = await this.#write(made, state)
    if (late !== undefined) this.#writeLateResult(late, written)
  }

  /**
   * Writes the batch's final value, unless the key has changed since we read it. Returns the key's new state, or null
   * after a conflict or an unrecoverable error.
   */
  async #write(made: readonly ComputedValue[], state: KeyState): Promise<KeyState | null> {
    const last = made.at(-1)
    if (last === undefined) return state
    const { value } = last
    const isAbsent = isNull(value)
    // Deleting a key that does not exist requires no write.
    if (isAbsent && state.revision === 0n) return this.#succeed(made, state)
    try {
      const response = await this.#commit(made, state.revision, value)
      if (response.$case === 'aborted') return this.#requeueAfterConflict(made)
      return this.#succeed(made, { value, revision: isAbsent ? 0n : BigInt(response.value.revision) })
    } catch (thrown) {
      const error = DecreeError.from(thrown)
      const others = made.slice(0, -1)
      // Deleting and recreating a key in one transaction can exceed a limit if the key owns many other keys. The same
      // changes could succeed separately, so move the last call to a later batch.
      if (error.code === 'limit_exceeded' && recreates(made, state.revision)) this.#enqueue(last.call)
      else last.call.reject(error)
      // The last call's value may have caused the error, e.g. by being too large. Retry the batch without that call.
      if (isProgramError(error.code) && error.outcome === 'none') return this.#write(others, state)
      for (const { call } of others) call.reject(copyError(error))
      return null
    }
  }

  #commit(made: readonly ComputedValue[], seen: bigint, value: WireValue): Promise<ProgramResult> {
    const request = this.#requestOf(made.map(({ call }) => call))
    const ttl = lastTtl(made, seen > 0n)
    const start = recreates(made, seen) ? CHECK_AND_DELETE : CHECK
    const given = { key: this.#key, revision: encodeValue(seen, 'revision'), value }
    const write = (text: string) => request(programOf(text, given))
    if (ttl === null) return write(`${start}put $key $value;`)
    // An undefined TTL means "keep the current expiry". We do not need to delete the key first here, because the TTL is
    // never undefined for a batch that includes a deletion.
    if (ttl === undefined) return writePreservingExpiry(COMMITS_KEEPING_EXPIRY, COMMIT, write)
    return requireTtlSupport(
      request(programOf(`${start}put $key $value ttl $ttl;`, { ...given, ttl: encodeValue(ttl, 'ttl') })),
    )
  }

  #succeed(made: readonly ComputedValue[], state: KeyState): KeyState {
    this.#conflicts = 0
    for (const { call, value } of made) call.resolve(decodeValue(value))
    return state
  }

  /** Requeues the calls for the next round after a write conflict. */
  #requeueAfterConflict(made: readonly ComputedValue[]): null {
    this.#conflicts += 1
    for (const { call } of made) {
      call.conflicts += 1
      this.#enqueue(call)
    }
    return null
  }

  /** Waits for a slow callback, and writes its result if the key has not changed since the callback started. */
  async #writeLateResult(late: Promise<ComputedValue | null>, state: KeyState | null): Promise<void> {
    const made = await late
    if (made === null) return
    if (state === null) this.#requeueAfterConflict([made])
    else await this.#write([made], state)
  }

  #requestOf([first]: readonly PendingChange[]): Request {
    return async (program) => {
      const askedAtMs = performance.now()
      const response = await this.#ask(program, first?.deadline.options() ?? {})
      this.#latencyMs = performance.now() - askedAtMs
      return response
    }
  }
}

/**
 * Runs the callbacks in order, passing each one the previous callback's result.
 *
 * A callback may await another change to the same key, so waiting indefinitely could deadlock. We therefore end the
 * batch if a callback is slow.
 *
 * We also end the batch after a large value. If the server rejects that value, only the call that produced it fails.
 */
async function applyInOrder(calls: readonly PendingChange[], value: WireValue): Promise<BatchResult> {
  const made: ComputedValue[] = []
  for (const [index, call] of calls.entries()) {
    const making = computeValue(call, made.at(-1)?.value ?? value)
    const soon = await within(LIMITS.changeWaitMs * 2 ** Math.min(call.conflicts, 5), making)
    if (soon === LATE) return { made, late: making, left: calls.slice(index + 1) }
    if (soon === null) continue
    made.push(soon)
    if (valueBytes(soon.value) > LIMITS.changeBytesShared) return { made, left: calls.slice(index + 1) }
  }
  return { made, left: [] }
}

/**
 * Runs a call's callback and encodes the new value. If the callback throws, times out or returns an invalid value,
 * rejects the call and returns null.
 */
async function computeValue(call: PendingChange, before: WireValue): Promise<ComputedValue | null> {
  try {
    const given = await call.deadline.wait(() => call.next(decodeValue(before)))
    return { call, value: encodeInPlaceOf(before, given, 'the new value') }
  } catch (error) {
    call.reject(error)
    return null
  }
}

/** Whether the batch deletes an existing key and then changes it again. */
function recreates(made: readonly ComputedValue[], revision: bigint): boolean {
  return revision > 0n && made.slice(0, -1).some(({ value }) => isNull(value))
}

/**
 * Returns the TTL for the batch's combined write. It is the TTL that the key would end up with if each change were
 * written separately. `exists` says whether the key currently exists.
 */
function lastTtl(made: readonly ComputedValue[], exists: boolean): Ttl {
  const none: Ttl = exists ? undefined : null
  return made.reduce<Ttl>((last, { call, value }) => nextTtl(last, value, call.ttlMs), none)
}

function conflictTimeoutError({ conflicts, deadline }: PendingChange): DecreeError {
  const times = conflicts === 1 ? 'once' : `${conflicts} times`
  const message = `other clients changed the key ${times} within ${deadline.timeoutMs} ms; it had no effect`
  return new DecreeError('timeout', message)
}
