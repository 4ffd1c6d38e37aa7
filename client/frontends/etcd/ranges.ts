import { limits } from '../../../lang/limits.ts'
import { compareKeys } from '../../../lang/value-operations.ts'
import { spansFrom } from './byte-order.ts'
import { isPlain, keyOf, LEASE_KEY_PREFIX, textOf } from './keys.ts'
import { afterKey, afterPrefix, END, fitsKey, type Span, scanOf, subtract } from './spans.ts'

/** An etcd key range translated to Decree keys: either a single key or a list of `[from, to)` intervals. */
export type KeyRange = string | readonly Span[]

const LEASE_KEYS: readonly Span[] = [[LEASE_KEY_PREFIX, afterPrefix(LEASE_KEY_PREFIX)]]

/**
 * Converts the etcd range [`key`, `end`) to Decree keys. As in etcd, an empty `end` selects only `key`, and a single
 * zero byte means "no bound".
 *
 * Ranges exclude the keys in which Decree stores leases.
 */
export function rangeOf(key: Buffer, end: Buffer): KeyRange {
  if (end.length === 0) return keyOf(key)
  // Truncate each bound to the maximum key length plus one byte. Later bytes cannot affect a comparison with a key.
  const shorten = (bound: Buffer) => bound.subarray(0, limits.keyBytesMax + 1)
  return subtract(spansBetween(shorten(key), shorten(end)), LEASE_KEYS)
}

/** Converts a range to a list of spans. A single key becomes a span that contains only that key. */
export function spansOf(range: KeyRange): readonly Span[] {
  if (typeof range !== 'string') return range
  return fitsKey(range) ? [[range, afterKey(range)]] : []
}

/** Whether the range contains `key`, which must be a Decree key rather than a raw etcd key. */
export function isIn(range: KeyRange, key: string): boolean {
  if (typeof range === 'string') return key === range
  return range.some(([from, to]) => compareKeys(key, from) >= 0 && compareKeys(key, to) < 0)
}

/** A prefix shared by all keys in the range. */
export function prefixOf(range: KeyRange): string {
  if (typeof range === 'string') return range
  return scanOf([range[0]?.[0] ?? '', range.at(-1)?.[1] ?? END])[0]
}

function spansBetween(from: Buffer, to: Buffer): readonly Span[] {
  if (isZero(to)) return isZero(from) ? [['', END]] : spansFrom('', from)
  if (from.compare(to) >= 0) return []
  if (isPrefixRange(from, to)) {
    const prefix = textOf(from)
    return fitsKey(prefix) ? [[prefix, afterPrefix(prefix)]] : []
  }
  const common = commonLength(from, to)
  const prefix = textOf(from.subarray(0, common))
  return subtract(spansFrom(prefix, from.subarray(common)), spansFrom(prefix, to.subarray(common)))
}

/**
 * Whether we can read the range with a prefix scan. For example, the range from `a/` to `a0` contains exactly the keys
 * that start with `a/`.
 *
 * The prefix must not end in the middle of a UTF-8 character. The partial character would be escaped as invalid UTF-8,
 * and the escaped prefix would not match keys that contain the complete character.
 */
function isPrefixRange(from: Buffer, to: Buffer): boolean {
  const last = from.length - 1
  if (to.length !== from.length || to[last] !== (from[last] ?? 0) + 1) return false
  return from.compare(to, 0, last, 0, last) === 0 && ((from[last] ?? 0) < 0x80 || isPlain(from))
}

/** Returns the length of the common prefix in bytes. May round down to avoid splitting a UTF-8 character. */
function commonLength(one: Buffer, other: Buffer): number {
  let length = 0
  while (length < one.length && one[length] === other[length]) length += 1
  const lead = one.subarray(0, length).findLastIndex((byte) => byte >= 0xc0)
  return lead >= 0 && length - lead <= 3 ? lead : length
}

function isZero(bytes: Buffer): boolean {
  return bytes.length === 1 && bytes[0] === 0
}
