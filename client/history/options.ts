import { describeArgument, invalid } from '../arguments.ts'
import type { CallOptions } from '../session/call.ts'

/** Options for reads that can target an earlier revision. */
export interface ReadOptions extends CallOptions {
  /**
   * The revision at which to read. A large scan or count takes several requests, and by default the data can change
   * between them. With `'now'`, every request reads the state that was current when the first request arrived.
   *
   * The call can fail with these errors:
   *
   * - `compacted` if the revision is no longer in the node's history.
   * - `future_revision` if the revision does not exist yet.
   * - `version_mismatch` if the server keeps no history.
   */
  readonly at?: bigint | number | 'now' | undefined
}

/**
 * Converts the `at` option to a revision. Returns undefined if `at` is omitted or is `'now'`. Throws `invalid_argument`
 * if `at` is invalid.
 */
export function parseAt(at: unknown): number | undefined {
  if (at === undefined || at === 'now') return undefined
  const isNumber = typeof at === 'bigint' || typeof at === 'number'
  if (isNumber && at >= 0 && Number.isSafeInteger(Number(at))) return Number(at)
  throw invalid(`at is ${describeArgument(at)}; it must be a revision, which is a non-negative integer, or "now"`)
}
