import { setTimeout as pause } from 'node:timers/promises'
import type { WireValue } from '../../proto/wire/wire-value.ts'
import { copyError, DecreeError } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import { inBatches, isProgramFailure } from '../program/batches.ts'
import { withRows } from '../program/deep-rows.ts'
import { programOf, type Request, readKey, type SendProgram } from '../program/requests.ts'
import { type ChangeOptions, nextTtl, type Ttl, writePreservingExpiry } from '../program/ttl.ts'
import { valueBytes } from '../session/call.ts'
import { Deadline, LATE, within } from '../session/deadline.ts'
import { decodeValue, encodeInPlaceOf, encodeValue, type Input, type Storable, type Value } from '../value.ts'
import { isMap, isNull, NULL_VALUE } from '../wire/parts.ts'

/**
 * A program fragment that aborts if the key has changed since it was read. Revisions are never reused, so a matching
 * revision proves that the key is unchanged.
 */
const CHECK = 'if revision $key != $revision { abort null; } '
const PUT = 'put $key value;'

/**
 * Computes a key's new value from its old value. `old` is null if the key does not exist. Returning null deletes the
 * key.
 */
export type Change = (old: Value) => Input | Promise<Input>

/** Like `Change`, for a value that is typed as `T`. */
export type ChangeOf<T> = (old: T | null) => Storable<T> | null | Promise<Storable<T> | null>

/** One call of `change`. */
interface PendingChange {
  /** The call's position in its queue, which it keeps when it is retried. */
  readonly order: number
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
  /**
   * Set if the callback failed, in which case `value` is its input. The failure counts only once that input is stored.
   */
  readonly failure?: { readonly error: unknown }
}

/** The result of running the callbacks for a batch of `change` calls. */
interface BatchResult {
  readonly made: readonly ComputedValue[]
  /** The eventual result of a callback that was too slow to join the batch. */
  readonly late?: Promise<ComputedValue>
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
 * all waiting calls in order, and writes their values unless the key was modified in the meantime. As a result,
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
  #added = 0
  /** Rounds are small after a rejected value, because each rejection repeats the round's later callbacks. */
  #callsMax = Number.POSITIVE_INFINITY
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
      const deadline = new Deadline(options)
      this.#enqueue({ order: this.#added++, next, ttlMs: options?.ttlMs, deadline, resolve, reject, conflicts: 0 })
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
    const calls = [...this.#waiting.keys()].sort((a, b) => a.order - b.order)
    return calls
      .filter(({ deadline }) => calls[0]?.deadline.isNear(deadline))
      .slice(0, this.#callsMax)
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
    late?.then((each) => this.#write([each], written))
  }

  /**
   * Writes the values in order, and settles their calls. After a conflict or a rejected value, the remaining calls run
   * again, because their input was never stored. Returns the key's new state, or null unless everything was written.
   */
  async #write(made: readonly ComputedValue[], state: KeyState | null): Promise<KeyState | null> {
    const unsettled = new Set(made)
    const send = async (batch: readonly ComputedValue[]): Promise<void> => {
      if (state === null) return
      const changes = batch.filter(({ failure }) => failure === undefined)
      try {
        state = await this.#commit(changes, state)
      } catch (error) {
        if (isProgramFailure(error)) throw error
        for (const change of changes) reject(change, DecreeError.from(error))
        return
      }
      this.#conflicts = state === null ? this.#conflicts + 1 : 0
      if (state === null) for (const { call } of unsettled) call.conflicts += 1
      else for (const each of batch) settle(each)
    }
    const settle = (each: ComputedValue, failure = each.failure): void => {
      unsettled.delete(each)
      if (failure === undefined) each.call.resolve(decodeValue(each.value))
      else each.call.reject(failure.error)
    }
    const reject = (each: ComputedValue, error: DecreeError): void => {
      settle(each, { error: copyError(error) })
      state = null
      if (isProgramFailure(error)) this.#callsMax = 1
    }
    this.#callsMax *= 4
    const bytes = overwrittenValues(made).reduce((most, value) => Math.max(most, valueBytes(value)), 1)
    const size = Math.ceil(LIMITS.overwrittenBytesMax / bytes)
    await inBatches(made, send, { size, splits: isProgramFailure, onRejected: reject })
    for (const { call } of unsettled) this.#enqueue(call)
    return state
  }

  /** Writes the values in one transaction. Returns the key's new state, or null if another write came first. */
  async #commit(made: readonly ComputedValue[], seen: KeyState): Promise<KeyState | null> {
    const value = made.at(-1)?.value
    // Deleting a key that does not exist requires no write.
    if (value === undefined || (seen.revision === 0n && made.every((each) => isNull(each.value)))) return seen
    const request = this.#requestOf(made.map(({ call }) => call))
    const rows = overwrittenValues(made).map((each) => [NULL_VALUE, each] as const)
    const given = { key: this.#key, revision: encodeValue(seen.revision, 'revision'), value }
    const write = (put: string, more = {}) => {
      const { text, parameters } = withRows((all) => `for unused, value in ${all} { ${put} }`, 'earlier', rows)
      return request(programOf(`${CHECK}${text} value = $value; ${put}`, { ...given, ...parameters, ...more }))
    }
    const ttl = lastTtl(made, seen.revision > 0n)
    const response = await (typeof ttl === 'number'
      ? write('put $key value ttl $ttl;', { ttl: encodeValue(ttl, 'ttl') })
      : ttl === null
        ? write(PUT)
        : writePreservingExpiry((keeps) => write(keeps ? 'put $key value ttl keep;' : PUT)))
    if (response.$case === 'aborted') return null
    return { value, revision: isNull(value) ? 0n : BigInt(response.value.revision) }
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
    made.push(soon)
    if (valueBytes(soon.value) > LIMITS.changeBytesShared) return { made, left: calls.slice(index + 1) }
  }
  return { made, left: [] }
}

/** Runs a call's callback and encodes the new value. The callback may throw, time out or return an invalid value. */
async function computeValue(call: PendingChange, before: WireValue): Promise<ComputedValue> {
  try {
    const given = await call.deadline.wait(() => call.next(decodeValue(before)))
    return { call, value: encodeInPlaceOf(before, given, 'the new value') }
  } catch (error) {
    return { call, value: before, failure: { error } }
  }
}

/**
 * Returns the values that must be written although the batch overwrites them. An index can reject a map's fields or a
 * key's creation, and a deletion also deletes the keys that the key owns.
 */
function overwrittenValues(made: readonly ComputedValue[]): readonly WireValue[] {
  const values = made.slice(0, -1).map(({ value }) => value)
  return values.filter((value, index) => isMap(value) || isNull(value) || isNull(made[index + 1]?.value))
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
