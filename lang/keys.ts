import { TokenError } from './errors.ts'
import { limits } from './limits.ts'
import type { Value } from './value.ts'
import { compareKeys, typeName } from './value-operations.ts'

/**
 * The lowest key that programs can access. All lower keys begin with U+0000 and hold internal data, such as access
 * tokens. Internal keys never appear in watches, in exports, or in a program's scans.
 */
export const FIRST_USER_KEY = '\u0001'

/** Returns why a value is not a valid key, such as "must not be empty", or undefined if it is valid. */
export function keyProblem(value: Value): string | undefined {
  return value === '' ? 'must not be empty' : prefixProblem(value)
}

/** Returns the greater of two keys. */
export function maxKey(one: string, other: string): string {
  return compareKeys(one, other) < 0 ? other : one
}

/**
 * Returns the upper bound of a scan: `to` or the end of the prefix's range, whichever comes first. An empty `to` is
 * ignored. The result need not be a valid key.
 */
export function endOfScan(prefix: string, to: string): string {
  const end = prefix + AFTER_ALL_KEYS
  return to === '' || compareKeys(end, to) < 0 ? end : to
}

/**
 * A string that sorts after every valid key. It is longer than any key, and consists entirely of the highest code point
 * (four bytes in UTF-8).
 */
const AFTER_ALL_KEYS = '\u{10ffff}'.repeat(limits.keyBytesMax / 4 + 1)

/** Like `keyProblem`, but allows the empty string. Used to validate a scan's prefix and bounds. */
export function prefixProblem(value: Value): string | undefined {
  if (typeof value !== 'string') return `must be a string, not ${typeName(value)}`
  // Compute the byte length only if the key could exceed the limit. Each UTF-16 code unit takes at most three bytes in
  // UTF-8.
  if (value.length * 3 > limits.keyBytesMax) {
    const bytes = Buffer.byteLength(value)
    if (bytes > limits.keyBytesMax) return `must not exceed keyBytesMax, ${limits.keyBytesMax} bytes; it has ${bytes}`
  }
  return value.includes('\0') ? 'must not contain U+0000' : undefined
}

/**
 * Returns `value`, or throws `invalid_key` if the validator `problemOf` rejects it. The error message begins with
 * `role`, e.g. "a key".
 */
export function checkedKey(
  value: Value,
  problemOf: (value: Value) => string | undefined,
  role: string,
  at: number,
): string {
  const problem = problemOf(value)
  if (problem === undefined && typeof value === 'string') return value
  throw new TokenError('invalid_key', `${role} ${problem}${adviceOnKey(value)}`, at)
}

function adviceOnKey(value: Value): string {
  if (typeName(value) === 'map') return '; write (x.name) to use a field of a map as the key'
  return typeName(value) === 'list' ? '; iterate over a scan with for key, value in scan prefix' : ''
}

/**
 * The placeholder reported as a key's owner when the access token is not allowed to read the real owner. The
 * placeholder is not itself a valid key.
 */
export const HIDDEN_OWNER = '\0'

/**
 * A special expiry time that marks a key as being deleted. A key that owns many others, such as a lease, takes several
 * transactions to delete (see `node/exec/expiry/owner-deletion.ts`).
 *
 * The mark is part of the entry, so it survives leader changes, snapshots and backups. The value 1 puts marked keys at
 * the front of the expiry index.
 */
export const BEING_DELETED_EXPIRY = 1

/** What decides when an entry is deleted. */
export type Lifecycle = 'permanent' | 'expiring' | 'beingDeleted' | 'owned' | 'ownerHidden'

/** Decodes an entry's expiry time and owner. Use this function instead of comparing them with their special values. */
export function lifecycleOf({
  expiresMs,
  owner,
}: {
  readonly expiresMs?: number | null | undefined
  readonly owner?: string | null | undefined
}): Lifecycle {
  if (expiresMs) return expiresMs === BEING_DELETED_EXPIRY ? 'beingDeleted' : 'expiring'
  if (owner) return owner === HIDDEN_OWNER ? 'ownerHidden' : 'owned'
  return 'permanent'
}
