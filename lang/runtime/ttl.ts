import type { Expression } from '../ast.ts'
import { TokenError } from '../errors.ts'
import { checkedKey, keyProblem } from '../keys.ts'
import type { Value } from '../value.ts'
import { typeName } from '../value-operations.ts'

/**
 * How long a written key lives:
 * - A number: the key expires after that many ms.
 * - `{ owner, at }`: the key is deleted together with the key `owner`. `at` is the token index for error messages.
 * - `'keep'`: the key keeps its current lifetime.
 * - Null: the key never expires.
 */
export type Lifetime = number | { readonly owner: string; readonly at: number } | 'keep' | null

/**
 * Whether a TTL expression is the word `keep`. `ttl keep` preserves the key's current expiry, unless the program
 * defines a variable named `keep`. In that case, the compiler uses the variable.
 */
export function isKeep(ttl: Expression): boolean {
  return ttl.type === 'variable' && ttl.name === 'keep'
}

/**
 * Converts the operand of `ttl` to a lifetime. Throws a TokenError unless the operand is a valid duration in ms, a
 * valid owner key, or null.
 */
export function ttlOf(value: Value, at: number): Exclude<Lifetime, 'keep'> {
  if (value === null) return null
  if (typeof value === 'string') return { owner: checkedKey(value, keyProblem, 'the key after ttl', at), at }
  if (typeof value !== 'bigint') {
    const advice = typeof value === 'number' ? '; write int(x)' : ''
    const what = 'a ttl must be a duration in ms, as an int, or the key of an owner'
    throw new TokenError('type_error', `${what}, not ${typeName(value)}${advice}`, at)
  }
  if (value < 1n) {
    const advice = '; ttl null keeps the key without expiry, and delete removes it'
    throw new TokenError('invalid_argument', `a ttl must be at least 1 ms, not ${value}${advice}`, at)
  }
  if (value > TTL_MS_MAX) {
    const advice = '; it counts from now(), and without ttl the key never expires'
    throw new TokenError(
      'invalid_argument',
      `a ttl must be at most 10 years, ${TTL_MS_MAX} ms, not ${value}${advice}`,
      at,
    )
  }
  return Number(value)
}

/** The maximum TTL, 10 years. A larger number is most likely a timestamp, or a duration in the wrong unit. */
export const TTL_MS_MAX = 315_576_000_000n
