import type { Value } from '../../../lang/index.ts'
import { Value as ValueTree } from '../../../proto/gen/decree/v1/value.ts'
import { encodedBy } from '../../../proto/wire/encode.ts'
import type { WireValue } from '../../../proto/wire/wire-value.ts'
import { writeValue } from '../value-writer.ts'
import { checkFinite, inKeyOrder } from '../values.ts'

/**
 * Encodes a value as a `Buffer`. Decoded messages hold their values as `Buffer`s too, so tests can compare the two
 * directly.
 */
export function encodeValue(value: Value): WireValue {
  return Buffer.from(encodedBy((writer) => writeValue(writer, value)))
}

/**
 * Decodes a value with the generated protobuf code, as a reference for testing the hand-written readers. Byte strings
 * are copied, and map keys are sorted by code point.
 *
 * Throws an Error if a value has no kind, a float is not finite, or a map has a duplicate key.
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
      return checkFinite(kind.value) + 0
    case 'bytes':
      return new Uint8Array(kind.value.buffer, kind.value.byteOffset, kind.value.byteLength)
    case 'list':
      return kind.value.items.map(fromTree)
    case 'map': {
      const pairs: [string, Value][] = kind.value.pairs.map(({ key, value }) => {
        if (value === undefined) throw new Error(`a map without a value for the key ${JSON.stringify(key)}`)
        return [key, fromTree(value)]
      })
      const map = new Map<string, Value>()
      for (const [key, value] of pairs) {
        if (map.has(key)) throw new Error(`a map with the key ${JSON.stringify(key)} twice`)
        map.set(key, value)
      }
      return inKeyOrder(map)
    }
    default:
      return kind satisfies never
  }
}
