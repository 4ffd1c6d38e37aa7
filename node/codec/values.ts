import type { Value } from '../../lang/index.ts'
import { limits } from '../../lang/limits.ts'
import { compareKeys } from '../../lang/values.ts'

/**
 * Throws an Error if `depth` exceeds the nesting limit. `depth` is the number of lists and maps that enclose a value.
 */
export function checkDepth(depth: number): void {
  if (depth > limits.valueNestingMax)
    throw new Error(`a value nested deeper than ${limits.valueNestingMax} lists and maps`)
}

/** Sorts the pairs by key, with a fast path for already sorted input. Throws an Error on a duplicate key. */
export function inKeyOrder(pairs: [string, Value][]): [string, Value][] {
  for (let index = 1; index < pairs.length; index++) {
    if (compareKeys(keyAt(pairs, index - 1), keyAt(pairs, index)) < 0) continue
    pairs.sort(([a], [b]) => compareKeys(a, b))
    for (let second = 1; second < pairs.length; second++) {
      const key = keyAt(pairs, second)
      if (keyAt(pairs, second - 1) === key) throw new Error(`a map with the key ${JSON.stringify(key)} twice`)
    }
    break
  }
  return pairs
}

function keyAt(pairs: readonly [string, Value][], index: number): string {
  return pairs[index]?.[0] ?? ''
}

/** Throws an Error if the number is not finite. */
export function checkFinite(value: number): number {
  if (!Number.isFinite(value)) throw new Error(`a float that is not finite: ${value}`)
  return value
}
