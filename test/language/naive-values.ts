import type { Value } from '../../lang/value.ts'
import { NaiveFault } from './naive-fault.ts'

export type Kind = 'null' | 'bool' | 'int' | 'float' | 'string' | 'bytes' | 'list' | 'map'
export type List = readonly Value[]
export type Mapping = ReadonlyMap<string, Value>

export function kindOf(value: Value): Kind {
  if (value === null) return 'null'
  if (value === true || value === false) return 'bool'
  if (typeof value === 'bigint') return 'int'
  if (typeof value === 'number') return 'float'
  if (typeof value === 'string') return 'string'
  if (value instanceof Uint8Array) return 'bytes'
  return value instanceof Map ? 'map' : 'list'
}

export function isNumber(value: Value): value is bigint | number {
  return typeof value === 'bigint' || typeof value === 'number'
}

export function codePoints(text: string): number[] {
  return [...text].map((character) => character.codePointAt(0) as number)
}

/**
 * Compares two sequences lexicographically, so `[1]` sorts before `[1, 2]`. The result is negative if `a` sorts first,
 * positive if `b` sorts first, and zero if they are equal.
 */
export function compareSequences(a: ArrayLike<number>, b: ArrayLike<number>): number {
  for (let index = 0; index < a.length && index < b.length; index += 1) {
    const difference = (a[index] as number) - (b[index] as number)
    if (difference !== 0) return difference
  }
  return a.length - b.length
}

export function compareStrings(a: string, b: string): number {
  return compareSequences(codePoints(a), codePoints(b))
}

/**
 * Compares two values, returning a negative, zero or positive number. Throws `type_error` if they are not comparable.
 */
export function compare(a: Value, b: Value, at: number): number {
  // JavaScript compares a bigint with a number exactly.
  if (isNumber(a) && isNumber(b)) return a < b ? -1 : a > b ? 1 : 0
  if (typeof a === 'string' && typeof b === 'string') return compareStrings(a, b)
  if (a instanceof Uint8Array && b instanceof Uint8Array) return compareSequences(a, b)
  throw new NaiveFault('type_error', at)
}

/** Tests two values for deep equality. Unless `isStrict` is set, null equals the empty string. */
export function areEqual(a: Value, b: Value, isStrict: boolean): boolean {
  if (!isStrict && isAbsent(a) && isAbsent(b)) return true
  if (isNumber(a) && isNumber(b)) return !(a < b) && !(a > b)
  const kind = kindOf(a)
  if (kind !== kindOf(b)) return false
  if (kind === 'bytes') return compareSequences(a as Uint8Array, b as Uint8Array) === 0
  if (kind === 'list') return areListsEqual(a as List, b as List, isStrict)
  if (kind === 'map') return areMapsEqual(a as Mapping, b as Mapping, isStrict)
  return a === b
}

/** Whether the value is null or the empty string. In non-strict comparisons, both stand for a missing key. */
function isAbsent(value: Value): boolean {
  return value === null || value === ''
}

function areListsEqual(a: List, b: List, isStrict: boolean): boolean {
  return a.length === b.length && a.every((item, index) => areEqual(item, b[index] as Value, isStrict))
}

function areMapsEqual(a: Mapping, b: Mapping, isStrict: boolean): boolean {
  return (
    a.size === b.size && [...a].every(([key, value]) => b.has(key) && areEqual(value, b.get(key) as Value, isStrict))
  )
}

/** Builds a map in key order. For duplicate keys, the last entry wins. */
export function mapOf(entries: Iterable<readonly [string, Value]>): Mapping {
  const last = new Map(entries)
  return new Map([...last].sort(([a], [b]) => compareStrings(a, b)))
}

/** Returns `value` if it fits in a signed 64-bit int, and throws `overflow` otherwise. */
export function int(value: bigint, at: number): bigint {
  if (value < -(2n ** 63n) || value >= 2n ** 63n) throw new NaiveFault('overflow', at)
  return value
}

/** Returns `value`, with -0 normalized to 0. Throws `overflow` if it is NaN or infinite. */
export function float(value: number, at: number): number {
  if (Number.isNaN(value) || value === Number.POSITIVE_INFINITY || value === Number.NEGATIVE_INFINITY) {
    throw new NaiveFault('overflow', at)
  }
  return value === 0 ? 0 : value
}

export function isKey(value: Value): value is string {
  return typeof value === 'string' && value !== '' && isPrefix(value)
}

export function isPrefix(value: Value): value is string {
  return typeof value === 'string' && Buffer.byteLength(value) <= 1024 && !value.includes('\0')
}
