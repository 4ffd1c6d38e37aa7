import { CALL_OPTIONS, checkOptions, invalid } from '../arguments.ts'
import { DecreeError } from '../errors.ts'
import { checkTtl } from '../program/ttl.ts'
import { checkText } from '../value.ts'

/** The default for `ttlMs`. */
const DEFAULT_TTL_MS = 10_000
/**
 * The minimum `ttlMs`. With a shorter TTL, renewals would keep the cluster busy, and any delay would let the lock
 * expire.
 */
const TTL_MS_MIN = 100

/** Options of `Database.lock`, `Database.tryLock` and `Database.elect`. */
export interface LockOptions {
  /**
   * The lock's time to live (TTL) in milliseconds. Default 10,000. The lock expires if it is not renewed within the
   * TTL, so the library renews it three times per TTL. A shorter TTL frees the lock sooner if the holder crashes.
   * However, the TTL must be long enough to outlast a leader change in the cluster.
   */
  readonly ttlMs?: number | undefined
  /**
   * How long to wait for the lock, in milliseconds, before failing with `timeout`. This does not limit how long the
   * lock is held. By default, `tryLock` times out like other calls, and the other methods wait indefinitely.
   */
  readonly timeoutMs?: number | undefined
  /**
   * A prefix for the lock's keys. Set this if the application's access token is restricted to certain keys. Callers
   * share a lock only if they use the same prefix and the same name. Default: empty.
   */
  readonly prefix?: string | undefined
  /** Cancels the wait, so that the call fails with `cancelled`. It does not release a lock that is already held. */
  readonly signal?: AbortSignal | undefined
}

/** `LockOptions` with defaults applied. */
export type ResolvedLockOptions = ReturnType<typeof resolveLockOptions>

/** Returns the options with defaults applied. Throws `invalid_argument` if the name or an option is invalid. */
export function resolveLockOptions(name: unknown, options: LockOptions = {}) {
  checkName(name)
  checkOptions(options, { ...CALL_OPTIONS, ttlMs: true, prefix: true })
  const { ttlMs = DEFAULT_TTL_MS, timeoutMs, signal } = options
  checkTtl(ttlMs, TTL_MS_MIN)
  return { ttlMs, timeoutMs, signal, prefix: prefixOf(options) }
}

/** Returns the `prefix` option, which is empty by default. Throws `invalid_argument` if the prefix is not a string. */
export function prefixOf({ prefix = '' }: Pick<LockOptions, 'prefix'>): string {
  if (typeof prefix !== 'string') throw invalid('the prefix must be a string')
  return checkText(prefix, 'the prefix')
}

/** Throws `invalid_argument` unless the name is a non-empty, well-formed Unicode string. */
export function checkName(name: unknown): void {
  if (typeof name !== 'string' || name === '')
    throw new DecreeError('invalid_argument', 'the name must be a non-empty string')
  checkText(name, 'the name')
}
