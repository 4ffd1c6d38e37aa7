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

/** Writes with `ttl keep`, or without it if the access token may only write, and so cannot read a key's expiry. */
export function writePreservingExpiry<T>(write: (keepsExpiry: boolean) => Promise<T>): Promise<T> {
  return write(true).catch((error: unknown) => {
    // Try again only if the first program definitely had no effect. Otherwise the write could be applied twice.
    if (!(error instanceof DecreeError) || error.code !== 'not_allowed' || error.outcome !== 'none') throw error
    return write(false)
  })
}
