import { compareKeys } from '../../lang/value-operations.ts'
import { DecreeError } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import { isTooLarge } from '../program/batches.ts'
import type { Entries } from '../program/entries.ts'
import type { Request, SendProgram } from '../program/requests.ts'
import type { CallOptions } from '../session/call.ts'
import { Deadline, within } from '../session/deadline.ts'
import type { Value } from '../value.ts'
import { Attempt, type Transaction } from './attempt.ts'

/**
 * Runs `work` as a transaction, and retries it after each conflict until the deadline. If several of this connection's
 * transactions conflict on the same key, they are retried one at a time, because parallel retries would conflict again.
 */
export async function transact<T>(
  ask: SendProgram,
  turns: ConflictQueues,
  work: (tx: Transaction) => T | Promise<T>,
  options: CallOptions = {},
): Promise<T> {
  const deadline = new Deadline(options)
  let responseMs = 0
  let turn: ReturnType<ConflictQueues['take']> | undefined
  for (let conflicts = 0; ; ) {
    // A timeout after a conflict is reported as `conflict`.
    const late = (error: DecreeError) =>
      error.code === 'timeout' && error.outcome === 'none' && conflicts > 0
        ? conflictError(conflicts, deadline, error)
        : error
    const request: Request = async (program) => {
      const askedAtMs = performance.now()
      try {
        return await ask(program, deadline.options())
      } catch (error) {
        throw late(DecreeError.from(error))
      } finally {
        responseMs = performance.now() - askedAtMs
      }
    }
    const attempt = new Attempt(request)
    try {
      if (turn !== undefined) await deadline.wait(() => turn?.come, late)
      const value = await deadline.wait(() => work(attempt), late)
      attempt.end()
      if (await attempt.commit()) return value
    } catch (error) {
      // If `work` read stale values, ignore its error and retry.
      if (!attempt.hasConflict) throw error
    } finally {
      attempt.end()
      turn?.end()
    }
    conflicts += 1
    if (!(await deadline.backOff(deadline.backoffMs(conflicts, responseMs)))) throw conflictError(conflicts, deadline)
    turn = turns.take(attempt.reads.changedAt)
  }
}

function conflictError(conflicts: number, { timeoutMs }: Deadline, cause?: DecreeError): DecreeError {
  const times = conflicts === 1 ? 'once' : `${conflicts} times`
  const message = `the transaction conflicted with other writes ${times} within ${timeoutMs} ms; it had no effect`
  return new DecreeError('conflict', message, { cause })
}

/**
 * Reads a consistent snapshot of the keys. If the values do not fit in one response, they are read individually in a
 * transaction.
 */
export async function getMany(
  entries: Entries,
  transact: <T>(work: (tx: Transaction) => Promise<T>) => Promise<T>,
  keys: readonly string[],
  options: CallOptions | undefined,
): Promise<ReadonlyMap<string, Value>> {
  try {
    return await entries.getMany(keys, options)
  } catch (error) {
    if (!isTooLarge(error) || keys.length < 2) throw error
  }
  const sorted = [...new Set(keys)].sort(compareKeys)
  return transact(async (tx) => {
    const pairs = await Promise.all(sorted.map(async (key) => [key, await tx.get(key)] as const))
    return new Map(pairs.filter(([, value]) => value !== null))
  })
}

/**
 * Named queues that run conflicting tasks one at a time.
 *
 * A task might wait for another task that is queued behind it, which would deadlock. So the queue moves on after
 * `turnMsMax`, even if the task has not finished.
 */
export class ConflictQueues {
  /** Maps each queue name to a promise that resolves when the last task in the queue has had its turn. */
  readonly #tails = new Map<string, Promise<void>>()

  /**
   * Joins the named queue, and returns `{ come, end }`. `come` is a promise that resolves when it is your turn. Call
   * `end` when you are done, or to leave the queue early. Calling `end` twice is harmless.
   */
  take(name: string) {
    const come = this.#tails.get(name) ?? Promise.resolve()
    let end = (): void => undefined
    const ended = new Promise<void>((resolve) => {
      end = resolve
    })
    const over = come.then(async () => void (await within(LIMITS.turnMsMax, ended)))
    this.#tails.set(name, over)
    over.then(() => {
      if (this.#tails.get(name) === over) this.#tails.delete(name)
    })
    return { come, end }
  }
}
