import { describeArgument, invalid } from '../arguments.ts'
import type { CallOptions } from '../session/call.ts'

/** Options for reads that can target an earlier revision. */
export interface ReadOptions extends CallOptions {
  /**
   * Reads the state as of this revision. A large scan or count takes several requests, and by default each request
   * reads the current state. With `'now'`, they all read the state that was current when the first request arrived.
   *
   * The call fails with `compacted` if the revision is no longer in the node's history, with `future_revision` if it
   * does not exist yet, and with `version_mismatch` if the server keeps no history.
   */
  readonly at?: bigint | number | 'now' | undefined
}

/**
 * Parses the `at` option into a revision. Returns undefined if it is omitted or `'now'`, and throws `invalid_argument`
 * if it is invalid.
 */
export function parseAt(at: unknown): number | undefined {
  if (at === undefined || at === 'now') return undefined
  const isNumber = typeof at === 'bigint' || typeof at === 'number'
  if (isNumber && at >= 0 && Number.isSafeInteger(Number(at))) return Number(at)
  throw invalid(`at is ${describeArgument(at)}; it must be a revision, which is a non-negative integer, or "now"`)
}

/**
 * Throws `invalid_argument` if the options contain `at`. If the option were ignored, the caller would mistake the
 * current state for an earlier state.
 */
export function rejectAt(options: unknown, operation: string): void {
  // Check only own properties. A method used as a `map` callback can receive the array as its options, and arrays
  // inherit an `at` method.
  if (!Object.hasOwn(options ?? {}, 'at') || (options as ReadOptions).at === undefined) return
  throw invalid(
    `${operation} cannot read at a revision; only get, scan and count support the "at" option, and only outside transact`,
  )
}
