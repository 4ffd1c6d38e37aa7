import { DecreeError, isProgramError } from '../errors.ts'
import { encodeValue } from '../value.ts'
import { violatesIndex } from './requests.ts'

export const REPLACING = '$replacing'

/**
 * A temporary value that frees a record's unique values, because it has no indexed fields. Deleting the record instead
 * would also delete the keys that it owns.
 */
export const PLACEHOLDER = encodeValue({ [REPLACING]: true }, 'the placeholder')

/**
 * Whether a program exceeded a limit and wrote nothing, so that a smaller one may succeed. A full disk cannot be
 * excluded, because it looks like the limits that have no `subject`, such as the size of a decree.
 */
export function isTooLarge(error: unknown): boolean {
  const { code, outcome } = DecreeError.from(error)
  return code === 'limit_exceeded' && outcome === 'none' && !violatesIndex(error)
}

/** Whether a batch wrote nothing, because of its size or because an index rejected one of its records. */
export function isRejected(error: unknown): boolean {
  return isTooLarge(error) || (violatesIndex(error) && error.outcome === 'none')
}

/** Whether a program failed for any reason that lies in its text or its data, and wrote nothing. */
export function isProgramFailure(error: unknown): error is DecreeError {
  return error instanceof DecreeError && isProgramError(error.code) && error.outcome === 'none'
}

/** Calls `run` with `most`, and then with ever smaller counts for as long as its error satisfies `shrinks`. */
export async function withinLimits<T>(
  most: number,
  run: (count: number) => Promise<T>,
  shrinks = isTooLarge,
): Promise<[result: T, count: number]> {
  for (let count = most; ; count = Math.ceil(count / 4)) {
    try {
      return [await run(count), count]
    } catch (error) {
      if (count === 1 || !shrinks(error)) throw error
    }
  }
}

interface BatchOptions<T, R> {
  /** The maximum number of items in a batch. Default: all. */
  readonly size?: number
  /** Whether an error calls for smaller batches. Default: `isRejected`. */
  readonly splits?: (error: unknown) => boolean
  /** Supplies the result for an item that fails with such an error on its own. By default, the error is thrown. */
  readonly onRejected?: (item: T, error: DecreeError) => R
}

/**
 * Sends items in order, one batch at a time, and returns the result of each batch. A rejected batch is bisected, so
 * every item has the same outcome as if the items were sent one by one.
 */
export async function inBatches<T, R>(
  items: readonly T[],
  send: (batch: readonly T[]) => Promise<R>,
  options: BatchOptions<T, R> = {},
): Promise<R[]> {
  const { size = items.length, splits = isRejected, onRejected } = options
  const results: R[] = []
  for (let from = 0; from < items.length; from += size) {
    const batch = items.slice(from, from + size)
    try {
      results.push(await send(batch))
    } catch (error) {
      if (!splits(error)) throw error
      const half = Math.ceil(batch.length / 2)
      if (batch.length > 1) results.push(...(await inBatches(batch, send, { ...options, size: half })))
      else if (onRejected === undefined) throw error
      else results.push(onRejected(batch[0] as T, DecreeError.from(error)))
    }
  }
  return results
}
