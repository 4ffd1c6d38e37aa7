import { compareStrings } from '../runtime/compare.ts'
import type { Value } from '../value.ts'
import { typeName } from '../value-operations.ts'
import type { BuiltinCall } from './call.ts'
import { type Meter, weights } from './weights.ts'

/** A comparator. Returns a negative number if `a < b`, zero if they are equal, and a positive number if `a > b`. */
export type Order = (a: Value, b: Value) => number

/**
 * Returns a comparator for `values`. Each comparison adds to the program's cost. Throws a TokenError unless the values
 * are all numbers, all strings or all bytes. `what` names the values in the error message.
 */
export function comparatorFor(values: readonly Value[], what: string, call: BuiltinCall): Order {
  const [first = 0n] = values
  const type = orderedType(first)
  for (const value of values) {
    const other = orderedType(value)
    if (other === undefined) throw call.wrongType(what, 'numbers, strings or bytes', value)
    if (other !== type) {
      throw call.typeError(`${what} must be of one ordered type, not ${typeName(first)} and ${typeName(value)}`)
    }
  }
  const meter = call.meter()
  const weigh = (weight: number) => meter.add(weight)
  switch (type) {
    case 'string':
      return (a, b) => compareStrings(String(a), String(b), weigh)
    case 'bytes':
      return (a, b) => compareBytes(a as Uint8Array, b as Uint8Array, meter)
    default:
      return (a, b) => compareNumbers(a as bigint | number, b as bigint | number, meter)
  }
}

/** Returns a copy of the map, sorted by key. */
export function inKeyOrder(map: ReadonlyMap<string, Value>, meter: Meter): ReadonlyMap<string, Value> {
  return new Map([...map].sort(([a], [b]) => compareStrings(a, b, (weight) => meter.add(weight))))
}

function orderedType(value: Value): 'number' | 'string' | 'bytes' | undefined {
  if (typeof value === 'bigint' || typeof value === 'number') return 'number'
  if (typeof value === 'string') return 'string'
  return value instanceof Uint8Array ? 'bytes' : undefined
}

/**
 * Compares two numbers. Ints and floats can be mixed, because JavaScript compares a bigint with a number without
 * rounding.
 */
function compareNumbers(a: bigint | number, b: bigint | number, meter: Meter): number {
  meter.add(weights.comparison)
  return a < b ? -1 : a > b ? 1 : 0
}

function compareBytes(a: Uint8Array, b: Uint8Array, meter: Meter): number {
  // Charge only an eighth of the usual cost per byte, because native code compares several bytes at a time.
  meter.add(weights.call + Math.min(a.byteLength, b.byteLength) / 8)
  return Buffer.compare(a, b)
}
