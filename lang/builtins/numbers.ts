import { abbreviate } from '../diagnostics/abbreviate.ts'
import { opened, type Value } from '../value.ts'
import { isList } from '../value-operations.ts'
import { type BuiltinCall, define } from './call.ts'
import { readFloat, readNumber, toInt } from './number-text.ts'
import { comparatorFor } from './order.ts'
import { weights } from './weights.ts'

const int = define(
  'int(x)',
  'number|string -> int',
  'a float or numeric string as an int, truncated toward zero',
  ([x = null], call) => {
    const number = numberOf(x, call)
    return typeof number === 'bigint' ? number : floatToInt(Math.trunc(number), call)
  },
)

const float = define(
  'float(x)',
  'number|string -> float',
  'an int or numeric string as the nearest float',
  ([x = null], call) =>
    // Always parse strings as floats. A string such as "99999999999999999999" would overflow if parsed as an int.
    Number(typeof x === 'string' ? parseNumber(x, readFloat, 'float', call) : numberOf(x, call)),
)

const floor = define('floor(x)', 'number -> int', 'the greatest int that is not above x', ([x = null], call) =>
  rounded(x, Math.floor, call),
)

const ceil = define('ceil(x)', 'number -> int', 'the least int that is not below x', ([x = null], call) =>
  rounded(x, Math.ceil, call),
)

const round = define(
  'round(x, digits?)',
  'number, int -> *',
  'the nearest int, or the nearest number with this many decimal places; halves round away from zero',
  ([x = null, digits], call) => {
    if (digits === undefined) return rounded(x, nearest, call)
    const number = call.number(x, 'x')
    const places = call.int(digits, 'digits')
    if (places < 0n || places > 15n) throw call.invalid(`digits must be between 0 and 15, not ${places}`)
    if (typeof number === 'bigint') return number
    call.weigh(weights.decimal)
    return roundDecimal(number, Number(places))
  },
)

const abs = define('abs(x)', 'number -> *', 'the absolute value of x', ([x = null], call) => {
  const number = call.number(x, 'x')
  if (typeof number === 'number') return Math.abs(number)
  return checkIntRange(number < 0n ? -number : number, call)
})

const min = define('min(a, b, ...)', 'any -> *', 'the smallest of the arguments, or of one list', (args, call) =>
  extreme(args, -1, call),
)

const max = define('max(a, b, ...)', 'any -> *', 'the largest of the arguments, or of one list', (args, call) =>
  extreme(args, 1, call),
)

const sum = define(
  'sum(list)',
  '[number|null] -> *',
  'the sum of a list of numbers; 0 for an empty one',
  ([list = null], call) => {
    const total = totalOf(call.list(list, 'list'), call)
    return typeof total === 'bigint' ? checkIntRange(total, call) : total
  },
)

/** `avg` rejects null elements, because it is unclear whether they should count as 0 or be skipped. */
const avg = define(
  'avg(list)',
  '[number] -> float',
  'the mean of a list of numbers, always a float',
  ([list = null], call) => {
    const numbers = call.list(list, 'list')
    if (numbers.length === 0) throw call.invalid('the list must not be empty')
    if (numbers.includes(null)) throw call.wrongType('the elements', 'numbers', null, '0')
    return Number(totalOf(numbers, call)) / numbers.length
  },
)

export const numbers = [int, float, floor, ceil, round, abs, min, max, sum, avg]

/**
 * Adds up the numbers in list order. Null counts as 0, as with `+`.
 *
 * Ints are added with arbitrary precision, so an intermediate sum of ints cannot overflow. From the first float onward,
 * the sum is a float.
 */
function totalOf(numbers: readonly Value[], call: BuiltinCall): bigint | number {
  call.weigh(numbers.length * weights.visit)
  let total: bigint | number = 0n
  for (const number of numbers) {
    if (number === null) continue
    if (typeof number !== 'bigint' && typeof number !== 'number') {
      throw call.wrongType('the elements', 'numbers', number)
    }
    if (typeof total === 'bigint' && typeof number === 'bigint') total += number
    else total = Number(total) + Number(number)
  }
  if (typeof total === 'bigint') return total
  if (Number.isFinite(total)) return total + 0
  throw call.overflow('the sum is beyond the range of float')
}

/** Returns `x` as a number, parsing it if it is a string. */
function numberOf(x: Value, call: BuiltinCall): bigint | number {
  if (typeof x === 'bigint' || typeof x === 'number') return x
  if (typeof x !== 'string') throw call.wrongType('x', 'a number or numeric string', x, '0')
  return parseNumber(x, readNumber, /[.eE]/.test(x) ? 'float' : 'a 64-bit int', call)
}

/** Parses `text` by calling `read`. `range` is the type name to show in an overflow error, such as "a 64-bit int". */
function parseNumber(text: string, read: typeof readNumber, range: string, call: BuiltinCall): bigint | number {
  call.weigh(text.length * 4)
  const number = read(text)
  if (number === undefined) throw call.invalid(`${JSON.stringify(abbreviate(text))} is not a number`)
  if (number === 'overflow') throw call.overflow(`${JSON.stringify(abbreviate(text))} is beyond the range of ${range}`)
  return number
}

function rounded(x: Value, toInteger: (float: number) => number, call: BuiltinCall): bigint {
  const number = call.number(x, 'x')
  return typeof number === 'bigint' ? number : floatToInt(toInteger(number), call)
}

/**
 * Rounds to the nearest integer, with ties away from zero. We avoid the usual trick of adding 0.5 and truncating,
 * because the addition can introduce a rounding error. Subtracting the integer part is always exact.
 */
function nearest(float: number): number {
  const whole = Math.trunc(float)
  return Math.abs(float - whole) >= 0.5 ? whole + Math.sign(float) : whole
}

/**
 * Rounds a float to `places` decimal places, working from the digits that would be printed. For example, 1.005 rounded
 * to two places is 1.01. `toFixed(2)` would return 1.00, because the binary value is slightly less than 1.005.
 */
function roundDecimal(float: number, places: number): number {
  const [mantissa = '', exponent] = Math.abs(float).toExponential().split('e')
  const digits = mantissa.replace('.', '')
  const kept = Number(exponent) + 1 + places
  if (kept >= digits.length) return float
  if (kept < 0) return 0
  const scaled = BigInt(digits.slice(0, kept)) + (digits.charAt(kept) >= '5' ? 1n : 0n)
  return Math.sign(float) * Number(`${scaled}e-${places}`) + 0
}

function floatToInt(float: number, call: BuiltinCall): bigint {
  return checkIntRange(BigInt(float), call, float)
}

/**
 * Returns the integer, or throws `overflow` if it does not fit in 64 bits. `written` is the number to show in the error
 * message.
 */
export function checkIntRange(integer: bigint, call: BuiltinCall, written: bigint | number = integer): bigint {
  const int = toInt(integer)
  if (int === 'overflow') throw call.overflow(`${written} is beyond the range of a 64-bit int`)
  return int
}

/** Returns the maximum if `sign` is 1, or the minimum if it is -1. The first value wins a tie. */
function extreme(args: readonly Value[], sign: 1 | -1, call: BuiltinCall): Value {
  const only = opened(args[0] ?? null)
  const isOne = args.length === 1
  if (isOne && !isList(only)) throw call.wrongType('one argument', 'a list', only)
  const values = isOne && isList(only) ? only : args
  call.weigh(values.length * weights.visit)
  const order = comparatorFor(values, isOne ? 'the elements' : 'the arguments', call)
  const [first] = values
  if (first === undefined) throw call.invalid('the list must not be empty')
  let found = first
  for (const value of values) if (order(value, found) * sign > 0) found = value
  return found
}
