import fc from 'fast-check'
import { builtins } from '../builtins/index.ts'
import { TokenError } from '../errors.ts'
import type { Value } from '../index.ts'
import { compareKeys } from '../value-operations.ts'

/** Calls a built-in function. Throws `CostExceededError` if it costs more than `costMax`. */
export function call(name: string, args: readonly Value[], costMax: number = Number.POSITIVE_INFINITY): Value {
  return callWithCost(name, args, costMax).value
}

/** Calls a built-in function and returns the cost of the call. */
export function costOf(name: string, args: readonly Value[]): number {
  return callWithCost(name, args, Number.POSITIVE_INFINITY).cost
}

/** Returns the TokenError that a call throws. The test fails if it throws anything else or nothing. */
export function faultOf(name: string, args: readonly Value[]): TokenError {
  try {
    call(name, args)
  } catch (error) {
    if (error instanceof TokenError) return error
    throw error
  }
  throw new Error('nothing was thrown')
}

/** Thrown when a call exceeds its maximum cost. */
export class CostExceededError extends Error {}

function callWithCost(
  name: string,
  args: readonly Value[],
  costMax: number,
): { readonly value: Value; readonly cost: number } {
  const builtin = builtins.get(name)
  if (builtin === undefined) throw new Error(`there is no ${name}`)
  let cost = 0
  const spend = (units: number): void => {
    if (!Number.isInteger(units) || units < 0) throw new Error(`${units} units cannot be spent`)
    cost += units
    if (cost > costMax) throw new CostExceededError()
  }
  const value = builtin.call(
    args,
    {
      spend,
      nowMs: 1_700_000_000_000,
      uuid: () => 'an-id',
      transaction: { entry: (key) => key, keysOwnedBy: (key) => [key] },
    },
    7,
  )
  return { value, cost }
}

/** Creates a map whose entries are sorted by key. */
export function mapOf(entries: Iterable<readonly [string, Value]>): ReadonlyMap<string, Value> {
  return new Map([...new Map(entries)].sort(([a], [b]) => compareKeys(a, b)))
}

export const anyInt = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n })
export const anyFloat = fc.double({ noNaN: true, noDefaultInfinity: true }).map((float) => float + 0)
/**
 * Generates strings that include Unicode edge cases: combining marks, and characters next to the surrogate range or at
 * plane boundaries.
 */
export const anyText = fc.string({
  unit: fc.oneof(
    fc.constantFrom('a', 'b', '"', '\\', '\u0301', '\ud7ff', '\ue000', '\uffff', '𐀀', '😀'),
    fc.string({ unit: 'binary', minLength: 1, maxLength: 1 }),
  ),
})
/** Generates strings from a small alphabet, so that one string is often a substring of another. */
export const smallText = fc.string({ unit: fc.constantFrom('a', 'b', '😀', '😁'), maxLength: 12 })
export const anyBytes = fc.uint8Array({ maxLength: 20 })
export const anyValue: fc.Arbitrary<Value> = fc.letrec<{ value: Value }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 3 },
    fc.constant(null),
    fc.boolean(),
    anyInt,
    anyFloat,
    anyText,
    anyBytes,
    fc.array(tie('value'), { maxLength: 6 }),
    fc
      .array(fc.tuple(fc.oneof(anyText, fc.constantFrom('__proto__', '$bytes')), tie('value')), { maxLength: 6 })
      .map(mapOf),
  ),
})).value
