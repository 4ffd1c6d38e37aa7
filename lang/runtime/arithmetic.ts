import { readNumber } from '../builtins/number-text.ts'
import { exceeded, TokenError } from '../errors.ts'
import { limits } from '../limits.ts'
import { opened, type Value } from '../value.ts'
import { isList, type Spend, spendBytes, typeName } from '../value-operations.ts'

/**
 * Implements a binary operator. `at` is the operator's token index, which is reported in any TokenError. The function
 * calls `spend` to charge for work that grows with the operand size.
 */
export type Operation = (left: Value, right: Value, at: number, spend: Spend) => Value

/**
 * `left + right`: adds numbers, or concatenates strings, bytes or lists. Adding an int and a float produces a float. If
 * one operand is null, returns the other. Throws a TokenError at `at` if the types do not match or the result is too
 * large.
 */
export function add(left: Value, right: Value, at: number, spend: Spend): Value {
  if (left === null) return right
  if (right === null) return left
  switch (typeof left) {
    case 'string':
      if (typeof right === 'string') return joinStrings(left, right, at, spend)
      break
    case 'bigint':
      if (typeof right === 'bigint') return checkedInt(left + right, left, '+', right, at)
      if (typeof right === 'number') return checkedFloat(Number(left) + right, left, '+', right, at)
      break
    case 'number':
      if (isNumber(right)) return checkedFloat(left + Number(right), left, '+', right, at)
      break
    case 'object': {
      const first = opened(left)
      const second = opened(right)
      if (first instanceof Uint8Array && second instanceof Uint8Array) return joinBytes(first, second, at, spend)
      if (isList(first) && isList(second)) return joinLists(first, second, at, spend)
      break
    }
    case 'boolean':
      break
    default:
      left satisfies never
  }
  throw new TokenError(
    'type_error',
    `cannot add ${typeName(left)} and ${typeName(right)}${adviceToAdd(left, right)}`,
    at,
  )
}

/** `left - right`, for numbers. */
export function subtract(left: Value, right: Value, at: number): Value {
  if (typeof left === 'bigint' && typeof right === 'bigint') return checkedInt(left - right, left, '-', right, at)
  if (isNumber(left) && isNumber(right)) return checkedFloat(Number(left) - Number(right), left, '-', right, at)
  throw nonNumericError(`cannot subtract ${typeName(right)} from ${typeName(left)}`, left, right, at)
}

/** `left * right`, for numbers. */
export function multiply(left: Value, right: Value, at: number): Value {
  if (typeof left === 'bigint' && typeof right === 'bigint') return checkedInt(left * right, left, '*', right, at)
  if (isNumber(left) && isNumber(right)) return checkedFloat(Number(left) * Number(right), left, '*', right, at)
  throw nonNumericError(`cannot multiply ${typeName(left)} by ${typeName(right)}`, left, right, at)
}

/** `left / right`, for numbers. The quotient of two ints is truncated toward zero. */
export function divide(left: Value, right: Value, at: number): Value {
  if (!isNumber(left) || !isNumber(right)) {
    throw nonNumericError(`cannot divide ${typeName(left)} by ${typeName(right)}`, left, right, at)
  }
  if (Number(right) === 0) throw new TokenError('division_by_zero', `cannot divide ${left} by zero`, at)
  if (typeof left === 'bigint' && typeof right === 'bigint') return checkedInt(left / right, left, '/', right, at)
  return checkedFloat(Number(left) / Number(right), left, '/', right, at)
}

/** `left % right`, for numbers: the remainder of the truncated division, with the sign of `left`. */
export function remainder(left: Value, right: Value, at: number): Value {
  if (!isNumber(left) || !isNumber(right)) {
    const sentence = `cannot take the remainder of ${typeName(left)} by ${typeName(right)}`
    if (typeof left === 'string' && left.includes('%')) {
      throw new TokenError('type_error', `${sentence}; write + and str(n) to build a string`, at)
    }
    throw nonNumericError(sentence, left, right, at)
  }
  if (Number(right) === 0) throw new TokenError('division_by_zero', `cannot take the remainder of ${left} by zero`, at)
  if (typeof left === 'bigint' && typeof right === 'bigint') return left % right
  return checkedFloat(Number(left) % Number(right), left, '%', right, at)
}

/** `-value`, for a number. */
export function negate(value: Value, at: number): Value {
  if (typeof value === 'bigint') {
    const negated = -value
    if (BigInt.asIntN(64, negated) === negated) return negated
    throw new TokenError('overflow', `-(${value}) is beyond the range of a 64-bit int`, at)
  }
  // Adding zero turns negative zero into zero.
  if (typeof value === 'number') return -value + 0
  throw nonNumericError(`cannot negate ${typeName(value)}`, value, value, at)
}

export function isNumber(value: Value): value is bigint | number {
  return typeof value === 'bigint' || typeof value === 'number'
}

function joinStrings(left: string, right: string, at: number, spend: Spend): string {
  // Skip the size check and the size-based cost for short strings. The factor 3 is the maximum number of UTF-8 bytes
  // per UTF-16 code unit.
  if ((left.length + right.length) * 3 < SMALL_BYTES) return left + right
  const bytes = Buffer.byteLength(left) + Buffer.byteLength(right)
  checkValueSize(bytes, at)
  spendBytes(bytes, spend)
  return left + right
}

function joinBytes(left: Uint8Array, right: Uint8Array, at: number, spend: Spend): Uint8Array {
  const bytes = left.byteLength + right.byteLength
  checkValueSize(bytes, at)
  spendBytes(bytes, spend)
  const joined = new Uint8Array(bytes)
  joined.set(left)
  joined.set(right, left.byteLength)
  return joined
}

/** `left + right`, for lists. `mayChange` means that `left` is unshared, so it can be mutated and returned. */
export function joinLists(
  left: readonly Value[],
  right: readonly Value[],
  at: number,
  spend: Spend,
  mayChange = false,
): readonly Value[] {
  const length = left.length + right.length
  if (length > limits.elementsMax) throw exceeded('elementsMax', `a list of ${length} elements`, length, at)
  spendBytes((mayChange ? right.length : length) * REFERENCE_BYTES, spend)
  if (!mayChange) return left.concat(right)
  for (const element of right) (left as Value[]).push(element)
  return left
}

function checkedInt(result: bigint, left: bigint, operator: string, right: bigint, at: number): bigint {
  if (BigInt.asIntN(64, result) === result) return result
  throw new TokenError('overflow', `${left} ${operator} ${right} is beyond the range of a 64-bit int`, at)
}

function checkedFloat(
  result: number,
  left: bigint | number,
  operator: string,
  right: bigint | number,
  at: number,
): number {
  // Adding zero turns negative zero into zero.
  if (Number.isFinite(result)) return result + 0
  throw new TokenError('overflow', `${left} ${operator} ${right} is beyond the range of float`, at)
}

function checkValueSize(bytes: number, at: number): void {
  if (bytes > limits.valueBytesMax) throw exceeded('valueBytesMax', `a value of ${bytes} bytes`, bytes, at)
}

function adviceToAdd(left: Value, right: Value): string {
  const types = [left, right].map(typeName)
  if (types.every((type) => type === 'map')) return '; write merge(a, b)'
  if (!types.includes('string')) return types.includes('list') ? '; write append(list, x) to add one element' : ''
  if (isNumber(left) || isNumber(right)) return `; write str(n) to join${adviceToConvert(left, right)}`
  if (types.includes('bool')) return '; write str(b) to join'
  if (types.includes('bytes')) return '; write bytes(s) or str(b) to join'
  return ''
}

/** If the string operand looks like a number, as in `"5" + 1`, returns a hint to use `int(s)` or `float(s)`. */
function adviceToConvert(left: Value, right: Value): string {
  const text = typeof left === 'string' ? left : right
  if (typeof text !== 'string' || text.length > NUMBER_UNITS_MAX) return ''
  const number = readNumber(text)
  return number === undefined ? '' : `, or ${typeof number === 'number' ? 'float' : 'int'}(s) to add`
}

function nonNumericError(sentence: string, left: Value, right: Value, at: number): TokenError {
  return new TokenError('type_error', `${sentence}${adviceOnNumbers(left, right)}`, at)
}

/** Returns the hint to append to the error message when an operand is not a number. */
function adviceOnNumbers(left: Value, right: Value): string {
  if (left === null || right === null) return '; write a ?? 0 where a may be absent'
  if (typeof left === 'string' || typeof right === 'string')
    return '; write int(s) or float(s) to convert a string to a number'
  return '; the operands must be numbers'
}

/** String concatenation takes a fast path if the worst-case size of the result is below this threshold. */
const SMALL_BYTES = 256
const REFERENCE_BYTES = 10
/** The maximum length of a string that `adviceToConvert` tries to parse as a number. */
const NUMBER_UNITS_MAX = 30
