import { describeArgument, invalid } from '../arguments.ts'
import type { CallOptions } from '../session/call.ts'

/** Options of a read that can see an earlier state. */
export interface ReadOptions extends CallOptions {
  /**
   * Read the state after this revision. `'now'`: the state when the first request arrives, for all pages. The call fails with
   * `compacted` if the revision has left the node's history, with `future_revision` if it does not exist yet, and with
   * `version_mismatch` if the server keeps no history. Default: each request reads the current state.
   */
  readonly at?: bigint | number | 'now' | undefined
}

/** Returns the revision that `at` names, or undefined for `'now'` and for no value. Throws `invalid_argument`. */
export function parseAt(at: unknown): number | undefined {
  if (at === undefined || at === 'now') return undefined
  const isNumber = typeof at === 'bigint' || typeof at === 'number'
  if (isNumber && at >= 0 && Number.isSafeInteger(Number(at))) return Number(at)
  throw invalid(`at is ${describeArgument(at)}; it must be a revision, which is a non-negative integer, or "now"`)
}

/** Throws `invalid_argument` if the options contain `at`. Ignoring it would return the current state as an earlier one. */
export function rejectAt(options: unknown, operation: string): void {
  // Callbacks such as those of `map` receive arrays, which inherit a method `at`.
  if (!Object.hasOwn(options ?? {}, 'at') || (options as ReadOptions).at === undefined) return
  throw invalid(`${operation} cannot read at a revision; only get, scan and count outside transact have the option at`)
}
