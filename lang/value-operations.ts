import { exceeded, type TokenError } from './errors.ts'
import { costs, limits } from './limits.ts'
import { Encoded, Lazy, type Opened, opened, type TypeName, type Value } from './value.ts'

export type { TypeName }

export function typeName(value: Value): TypeName {
  if (value === null) return 'null'
  if (typeof value === 'bigint') return 'int'
  if (typeof value === 'string') return 'string'
  if (typeof value === 'boolean') return 'bool'
  if (typeof value === 'number') return 'float'
  if (value instanceof Lazy) return value.type
  return value instanceof Uint8Array ? 'bytes' : isList(value) ? 'list' : 'map'
}

export function isList(value: Opened): value is readonly Value[] {
  return Array.isArray(value)
}

export function isMap(value: Opened): value is ReadonlyMap<string, Value> {
  return value instanceof Map
}

/**
 * Compares keys and strings by code point, which matches the order of their UTF-8 bytes. The result is negative if `a`
 * sorts first, positive if `b` sorts first, and zero if they are equal.
 *
 * JavaScript's `<` compares UTF-16 code units instead, so it sorts the range U+E000 to U+FFFF after all higher code
 * points.
 */
export function compareKeys(a: string, b: string): number {
  if (a === b) return 0
  const length = Math.min(a.length, b.length)
  // `<` is much faster for all but the shortest strings. It can get the order wrong only if both strings contain a code unit of U+D800
  // or above.
  if (length > SHORT_UNITS && sortsByCodeUnit(a.length === length ? a : b)) return a < b ? -1 : 1
  // Bisect to find the first difference. Comparing slices for equality is much faster than looping over code units.
  let from = 0
  let to = length
  while (to - from > BISECTED_UNITS_MIN) {
    const middle = (from + to) >>> 1
    if (a.slice(from, middle) === b.slice(from, middle)) from = middle
    else to = middle
  }
  for (let index = from; index < to; index++) {
    const unitA = a.charCodeAt(index)
    const unitB = b.charCodeAt(index)
    if (unitA !== unitB) return rank(unitA) - rank(unitB)
  }
  return a.length - b.length
}

/** Whether `<` agrees with `compareKeys` for this string and any other. */
export function sortsByCodeUnit(text: string): boolean {
  return !HIGH_CODE_UNIT.test(text)
}

/**
 * Returns the sort rank of a UTF-16 code unit. Surrogates rank above all other code units, because they encode the
 * highest code points.
 */
function rank(unit: number): number {
  return unit >= 0xd800 && unit <= 0xdfff ? unit + 0x10000 : unit
}

/**
 * A callback that charges for work whose cost depends on the data size. We charge up front, so the callback can prevent
 * the work by throwing.
 */
export type Spend = (units: number) => void

/**
 * Whether two values are equal. Ints and floats are compared by their exact numeric values.
 *
 * Unless `isStrict` is set, null equals `""`, even inside lists and maps. Reading an absent key returns null, so this
 * rule lets programs treat a missing value as an empty string.
 *
 * Throws a TokenError at token index `at` if the values are nested too deeply.
 */
export function equalValues(a: Value, b: Value, spend: Spend = FREE, at?: number, isStrict = false): boolean {
  return areEqual(a, b, 0, spend, at, isStrict)
}

function areEqual(a: Value, b: Value, depth: number, spend: Spend, at: number | undefined, isStrict: boolean): boolean {
  if (a === null || b === null) return a === b || (!isStrict && (a ?? b) === '')
  switch (typeof a) {
    case 'string':
      if (typeof b !== 'string' || a.length !== b.length) return false
      spendBytes(a.length, spend)
      return a === b
    case 'boolean':
      return a === b
    case 'bigint':
    case 'number':
      // `==` compares a bigint and a number exactly.
      // biome-ignore lint/suspicious/noDoubleEquals: === is always false for a bigint and a number.
      return (typeof b === 'bigint' || typeof b === 'number') && a == b
    default:
      return a === b || (typeof b === 'object' && areContentsEqual(a, b, depth, spend, at, isStrict))
  }
}

function areContentsEqual(
  left: Value & object,
  right: Value & object,
  depth: number,
  spend: Spend,
  at: number | undefined,
  isStrict: boolean,
): boolean {
  if (left instanceof Encoded && right instanceof Encoded && left.isSameAs(right)) return true
  const a = opened(left)
  const b = opened(right)
  if (a === b) return true
  if (a instanceof Uint8Array) {
    if (!(b instanceof Uint8Array) || a.byteLength !== b.byteLength) return false
    spendBytes(a.byteLength, spend)
    return Buffer.compare(a, b) === 0
  }
  // Limit the recursion depth to avoid a stack overflow.
  if (depth >= limits.valueNestingMax && !isEmpty(a)) throw tooDeep('a value that is compared', at)
  if (isList(a)) {
    if (!isList(b) || a.length !== b.length) return false
    for (let index = 0; index < a.length; index++) {
      spend(costs.step)
      if (!areEqual(a[index] ?? null, b[index] ?? null, depth + 1, spend, at, isStrict)) return false
    }
    return true
  }
  if (!isMap(a) || !isMap(b) || a.size !== b.size) return false
  for (const [key, value] of a) {
    // A list element costs one step. A map entry costs three, because it also needs a lookup, which is slow in a large
    // map.
    spend(3 * costs.step)
    spendBytes(key.length, spend)
    const other = b.get(key)
    if (other === undefined || !areEqual(value, other, depth + 1, spend, at, isStrict)) return false
  }
  return true
}

/** The error for a value with more than `valueNestingMax` levels; `what` describes the value. */
export function tooDeep(what: string, at: number | undefined): TokenError {
  const levels = limits.valueNestingMax + 1
  // The real depth may be greater than `levels`, because counting stops at the limit.
  return exceeded('valueNestingMax', `the nesting of ${what}, ${levels} levels or more,`, levels, at)
}

/** Whether the value is a list or map without elements. */
export function isEmpty(value: Opened): boolean {
  return isList(value) ? value.length === 0 : isMap(value) && value.size === 0
}

/** Charges for building, writing or comparing this many bytes. */
export function spendBytes(bytes: number, spend: Spend): void {
  if (bytes >= costs.bytesPerUnit) spend(Math.floor(bytes / costs.bytesPerUnit))
}

function FREE(): void {}

/** Up to this length, looping over code units is as fast as the native string comparison. */
const SHORT_UNITS = 12
const BISECTED_UNITS_MIN = 64
/** Matches code units from U+D800 upwards. For a Latin-1 string, V8 rules out a match in constant time. */
const HIGH_CODE_UNIT = /[\ud800-\uffff]/

/** Describes a value in the place of an int. A whole number beyond 64 bits arrives from JSON as a float. */
export function describeNonInt(value: Value): string {
  return typeof value === 'number' && Math.abs(value) >= 2 ** 63 ? 'a number beyond 64 bits' : typeName(value)
}
