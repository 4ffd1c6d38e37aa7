import { weights } from '../builtins/weights.ts'
import { TokenError } from '../errors.ts'
import type { Value } from '../value.ts'
import { compareKeys, type Spend, spendBytes, typeName } from '../value-operations.ts'
import { isNumber } from './arithmetic.ts'

/**
 * Compares two values. Returns a negative number, zero or a positive number if `left` is less than, equal to or greater
 * than `right`. Numeric comparison is exact, even between an int and a float. Strings are compared by code point, and
 * byte strings byte by byte. Throws a TokenError for any other combination of types.
 */
export function compareValues(left: Value, right: Value, at: number, spend: Spend): number {
  if (isNumber(left) && isNumber(right)) return left < right ? -1 : left > right ? 1 : 0
  if (typeof left === 'string' && typeof right === 'string')
    return compareStrings(left, right, (weight) => spendBytes(weight, spend))
  if (left instanceof Uint8Array && right instanceof Uint8Array) {
    spendBytes(Math.min(left.byteLength, right.byteLength), spend)
    return Buffer.compare(left, right)
  }
  throw new TokenError('type_error', `cannot order ${typeName(left)} and ${typeName(right)}${advice(left, right)}`, at)
}

/**
 * Compares two strings by code point. The `weigh` callback receives the cost in bytes, and may throw to stop the
 * program.
 *
 * We compare a short prefix first, so that the cost stays low when long strings differ near the start. If the prefixes
 * match, we charge for the full comparison before we run it.
 */
export function compareStrings(left: string, right: string, weigh: (weight: number) => void): number {
  const shorter = Math.min(left.length, right.length)
  const beginning = Math.min(shorter, PREFIX_CODE_UNITS)
  let unit = 0
  while (unit < beginning && left.charCodeAt(unit) === right.charCodeAt(unit)) unit += 1
  weigh(weights.comparison + unit * 2)
  if (unit < beginning) return compareKeys(left.charAt(unit), right.charAt(unit))
  if (unit < PREFIX_CODE_UNITS) return left.length - right.length
  weigh(shorter)
  return compareKeys(left, right)
}

function advice(left: Value, right: Value): string {
  if (left === null || right === null) return '; write a ?? 0 where a may be absent'
  const hasString = typeof left === 'string' || typeof right === 'string'
  if (hasString && (isNumber(left) || isNumber(right)))
    return '; write int(s) or float(s) to convert a string to a number'
  return '; both operands must be numbers, strings or bytes'
}

const PREFIX_CODE_UNITS = 32
