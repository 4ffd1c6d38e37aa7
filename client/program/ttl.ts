import type { WireValue } from '../../proto/wire/wire-value.ts'
import { invalid, shownArgument } from '../arguments.ts'
import { DecreeError } from '../errors.ts'
import type { CallOptions } from '../session/call.ts'
import { isNull } from '../wire/parts.ts'
import { needing } from './requests.ts'

/** Options of `Database.put`. */
export interface PutOptions extends CallOptions {
  /** Milliseconds until the key expires, unless it is put again before. Default: it does not expire. */
  readonly ttlMs?: number | undefined
  /** Another key, with which this one is deleted: in the same transaction, also if the other one expires. */
  readonly owner?: string | undefined
}

/** When a key expires that a transaction writes. */
export interface TtlOption {
  /**
   * Milliseconds until the key expires; null: it does not expire. Default: an existing key keeps its expiry, and a new one
   * does not expire.
   */
  readonly ttlMs?: number | null | undefined
}

export type Ttl = TtlOption['ttlMs']

/** Options of `Database.change`. */
export interface ChangeOptions extends CallOptions, TtlOption {}

/** Throws `invalid_argument` unless `ttlMs` is a whole number from `min`. */
export function checkTtl(ttlMs: unknown, min = 1): void {
  if (Number.isSafeInteger(ttlMs) && Number(ttlMs) >= min) return
  const message = `ttlMs is ${shownArgument(ttlMs)}; it must be a whole number of milliseconds from ${min}`
  throw invalid(message)
}

/** What stands behind `ttl` in a program; undefined: nothing. Throws `invalid_argument`. */
export function ttlFor({ ttlMs, owner }: Pick<PutOptions, 'ttlMs' | 'owner'> = {}): number | string | undefined {
  if (ttlMs !== undefined) checkTtl(ttlMs)
  if (owner === undefined) return ttlMs
  if (ttlMs !== undefined) throw invalid('a key with an owner has no ttlMs: it ends with its owner')
  if (typeof owner !== 'string') throw invalid(`owner is ${shownArgument(owner)}; it must be a key`)
  return owner
}

/** Throws `invalid_argument` for an invalid `ttlMs`. */
export function checkTtlOption({ ttlMs }: TtlOption = {}): void {
  if (ttlMs !== undefined && ttlMs !== null) checkTtl(ttlMs)
}

/** Waits for a program of this library that has `ttl`. */
export function needingTtl<T>(call: Promise<T>): Promise<T> {
  return needing('keys that expire, and for locks', call)
}

/** The `ttlMs` of a key after several writes: `last` after those before, `ttlMs` that of the next one. */
export function nextTtl(last: Ttl, value: WireValue, ttlMs: Ttl): Ttl {
  // A key that is deleted and created again does not expire.
  if (isNull(value)) return null
  return ttlMs === undefined ? last : ttlMs
}

/**
 * Writes of `key`, a name in a program, that keep the expiry and the owner of the entry that it replaces. Older servers know only
 * the second form; they have no owners.
 */
export function keepingPuts(key: string, value: string): readonly string[] {
  // A key whose time has passed exists until a decree deletes it. It must still expire.
  const kept = `put ${key} ${value} ttl max(1, expires ${key} - now());`
  return [`put ${key} ${value} ttl keep;`, `if expires ${key} == null { put ${key} ${value}; } else { ${kept} }`]
}

/**
 * Makes a request with the first of the texts, which keep the expiry of keys, that is not refused, or with `plain`, which
 * only writes them. Older servers have no keys that expire, and some access tokens may write the keys but not read them.
 */
export async function keepingExpiry<T>(
  texts: readonly string[],
  plain: string,
  request: (text: string) => Promise<T>,
): Promise<T> {
  for (const text of texts) {
    try {
      return await request(text)
    } catch (error) {
      // If the write may have taken effect, another one could do the same twice.
      if (!(error instanceof DecreeError) || !REFUSALS.has(error.code) || error.outcome !== 'none') throw error
    }
  }
  return request(plain)
}

const REFUSALS: ReadonlySet<string> = new Set(['syntax_error', 'unknown_name', 'version_mismatch', 'not_allowed'])
