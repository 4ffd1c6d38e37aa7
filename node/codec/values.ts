import type { Value } from '../../lang/index.ts'
import { limits } from '../../lang/limits.ts'
import { compareKeys } from '../../lang/values.ts'
import { Value as ValueTree } from '../../proto/gen/decree/v1/value.ts'
import type { WireValue } from '../../proto/wire-value.ts'

/**
 * Decodes a wire value. Bytes are copied; maps are in code point order.
 *
 * Throws an Error for a value without a kind, a float that is not finite, and a duplicate key in a map.
 */
export function decodeValue(wire: WireValue): Value {
  return fromTree(ValueTree.decode(wire))
}

function fromTree({ kind }: ValueTree): Value {
  if (kind === undefined) throw new Error('a value without a kind')
  switch (kind.$case) {
    case 'null':
      return null
    case 'bool':
    case 'int':
    case 'string':
      return kind.value
    case 'float':
      // Adding zero turns negative zero into zero.
      return finite(kind.value) + 0
    case 'bytes':
      return new Uint8Array(kind.value.buffer, kind.value.byteOffset, kind.value.byteLength)
    case 'list':
      return kind.value.items.map(fromTree)
    case 'map': {
      const pairs: [string, Value][] = kind.value.pairs.map(({ key, value }) => {
        if (value === undefined) throw new Error(`a map without a value for the key ${JSON.stringify(key)}`)
        return [key, fromTree(value)]
      })
      return new Map(inKeyOrder(pairs))
    }
    default:
      return kind satisfies never
  }
}

/**
 * `depth`: number of lists and maps around the value. Throws an Error if the value is nested too deeply to be decoded.
 */
export function checkDepth(depth: number): void {
  if (depth > limits.valueNestingMax)
    throw new Error(`a value nested deeper than ${limits.valueNestingMax} lists and maps`)
}

/**
 * Sorts the pairs by key, unless they are sorted already, as they usually are. Throws an Error if a key occurs twice.
 */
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
export function finite(value: number): number {
  if (!Number.isFinite(value)) throw new Error(`a float that is not finite: ${value}`)
  return value
}
