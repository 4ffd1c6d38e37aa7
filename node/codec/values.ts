import type { Value } from '../../lang/index.ts'
import { limits } from '../../lang/limits.ts'
import { compareKeys } from '../../lang/value-operations.ts'

/**
 * Throws an Error if `depth` exceeds the nesting limit. `depth` is the number of lists and maps that enclose a value.
 */
export function checkDepth(depth: number): void {
  if (depth > limits.valueNestingMax)
    throw new Error(`a value nested deeper than ${limits.valueNestingMax} lists and maps`)
}

/** Returns the map itself if it is sorted by key, and otherwise a sorted copy. */
export function inKeyOrder(map: ReadonlyMap<string, Value>): ReadonlyMap<string, Value> {
  let previous = ''
  for (const key of map.keys()) {
    if (compareKeys(previous, key) > 0) return new Map([...map].sort(([a], [b]) => compareKeys(a, b)))
    previous = key
  }
  return map
}

/** Throws an Error if the number is not finite. */
export function checkFinite(value: number): number {
  if (!Number.isFinite(value)) throw new Error(`a float that is not finite: ${value}`)
  return value
}
