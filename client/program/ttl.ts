import type { WireValue } from '../../proto/wire/wire-value.ts'
import { describeArgument, invalid } from '../arguments.ts'
import { DecreeError } from '../errors.ts'
import type { CallOptions } from '../session/call.ts'
import { isNull } from '../wire/parts.ts'

/** Options of `Database.put`. */
export interface PutOptions extends CallOptions {
  /** Milliseconds until the key expires. A later `put` replaces or clears the expiry. Default: no expiry. */
  readonly ttlMs?: number | undefined
  /** The key that owns this one. When the owner is deleted or expires, this key is deleted in the same transaction. */
  readonly owner?: string | undefined
}

/** The expiry of a key written by a transaction. */
export interface TtlOption {
  /**
   * Milliseconds until the key expires, or null for no expiry. By default, an existing key keeps its expiry and a new
   * key does not expire.
   */
  readonly ttlMs?: number | null | undefined
}

export type Ttl = TtlOption['ttlMs']

/** Options of `Database.change`. */
export interface ChangeOptions extends CallOptions, TtlOption {}

/** Throws `invalid_argument` unless `ttlMs` is an integer of at least `min`. */
export function checkTtl(ttlMs: unknown, min = 1): void {
  if (Number.isSafeInteger(ttlMs) && Number(ttlMs) >= min) return
  const message = `ttlMs is ${describeArgument(ttlMs)}; it must be a whole number of milliseconds, at least ${min}`
  throw invalid(message)
}

/**
 * Returns the operand for a `put` statement's `ttl` clause: the TTL, the owner key, or undefined if neither is set.
 * Throws `invalid_argument` if the options are invalid.
 */
export function ttlFor({ ttlMs, owner }: Pick<PutOptions, 'ttlMs' | 'owner'> = {}): number | string | undefined {
  if (ttlMs !== undefined) checkTtl(ttlMs)
  if (owner === undefined) return ttlMs
  if (ttlMs !== undefined) throw invalid('a key with an owner cannot have a ttlMs: it is deleted with its owner')
  if (typeof owner !== 'string') throw invalid(`owner is ${describeArgument(owner)}; it must be a key`)
  return owner
}

/** Throws `invalid_argument` for an invalid `ttlMs`. */
export function checkTtlOption({ ttlMs }: TtlOption = {}): void {
  if (ttlMs !== undefined && ttlMs !== null) checkTtl(ttlMs)
}

/**
 * Returns a key's TTL after a write. `last` is the previous TTL, and `ttlMs` is the TTL specified by the write, if any.
 */
export function nextTtl(last: Ttl, value: WireValue, ttlMs: Ttl): Ttl {
  // A delete clears the TTL, so that a later write recreates the key without its old expiry.
  if (isNull(value)) return null
  return ttlMs === undefined ? last : ttlMs
}

/**
 * Returns two alternative statements that write an entry without changing its expiry. Prefer the first, which also
 * keeps the entry's owner. The second is for older servers, which do not support owners. `key` names a variable or
 * parameter of the program.
 */
export function expiryPreservingPuts(key: string, value: string): readonly string[] {
  // An expired key exists until the cluster deletes it, so the remaining TTL can be zero or negative. Use at least
  // 1 ms, so that the key still expires after this write.
  const kept = `put ${key} ${value} ttl max(1, expires ${key} - now());`
  return [`put ${key} ${value} ttl keep;`, `if expires ${key} == null { put ${key} ${value}; } else { ${kept} }`]
}

/**
 * Tries each expiry-preserving program in `texts` until the server accepts one. If all are rejected, runs `plain`,
 * which writes the keys without preserving their expiry.
 *
 * The fallback is needed for older servers, which do not support expiry. It is also needed for write-only access
 * tokens, which cannot read a key's current expiry.
 */
export async function writePreservingExpiry<T>(
  texts: readonly string[],
  plain: string,
  request: (text: string) => Promise<T>,
): Promise<T> {
  for (const text of texts) {
    try {
      return await request(text)
    } catch (error) {
      // Try the next program only if this one definitely had no effect. Otherwise the write could be applied twice.
      if (!(error instanceof DecreeError) || !FALLBACK_CODES.has(error.code) || error.outcome !== 'none') throw error
    }
  }
  return request(plain)
}

const FALLBACK_CODES: ReadonlySet<string> = new Set(['syntax_error', 'unknown_name', 'version_mismatch', 'not_allowed'])
