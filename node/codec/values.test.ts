import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { compareKeys, type Value } from '../../lang/index.ts'
import { limits } from '../../lang/limits.ts'
import { Value as WireValue } from '../../proto/gen/decree/v1/value.ts'
import { WireReader } from '../../proto/wire/reader.ts'
import { readUntrusted } from './encoded-value.ts'
import { anyText, anyValue } from './testing/any-value.ts'
import { decodeValue as decodeGenerated, encodeValue } from './testing/wire-value.ts'

function decodeValue(bytes: Uint8Array): Value {
  return decodeGenerated(encodeValue(readUntrusted(new WireReader(bytes), bytes.length)))
}

/** Round-trips a value through the encoder and decoder. */
function roundTrip(value: Value): Value {
  return decodeValue(encodeValue(value))
}

function decodeTree(tree: WireValue): Value {
  return decodeValue(WireValue.encode(tree).finish())
}

/**
 * Replaces negative zero with zero, as the store does. Maps need no sorting, because the equality check ignores key
 * order.
 */
function normalize(value: Value): Value {
  if (typeof value === 'number') return value + 0
  if (Array.isArray(value)) return value.map(normalize)
  if (!(value instanceof Map)) return value
  return new Map(Array.from(value, ([key, item]) => [key, normalize(item)]))
}

describe('a value', () => {
  it('round-trips through the wire format', () => {
    fc.assert(
      fc.property(anyValue(), (value) => {
        expect(roundTrip(value)).toEqual(normalize(value))
      }),
    )
  })

  it('has its maps sorted by code point by both the encoder and the decoder', () => {
    const unordered = new Map<string, Value>([
      ['\u{1F600}', 1n],
      ['\uFFFD', 2n],
      ['a', 3n],
    ])
    expect([...(roundTrip(unordered) as Map<string, Value>).keys()]).toEqual(['a', '\uFFFD', '\u{1F600}'])
    const wire = WireValue.decode(encodeValue(unordered))
    if (wire.kind?.$case === 'map') wire.kind.value.pairs.reverse()
    expect([...(decodeTree(wire) as Map<string, Value>).keys()]).toEqual(['a', '\uFFFD', '\u{1F600}'])
  })

  it('is rejected if it has no kind, even when nested', () => {
    expect(() => decodeTree({ kind: undefined })).toThrow('a value without a kind')
    expect(() => decodeTree({ kind: { $case: 'list', value: { items: [{ kind: undefined }] } } })).toThrow('a kind')
    const pairs = [{ key: 'k', value: undefined }]
    expect(() => decodeTree({ kind: { $case: 'map', value: { pairs } } })).toThrow('the key "k"')
  })

  it('is rejected if it has a duplicate key', () => {
    const value = WireValue.decode(encodeValue(true))
    const pairs = ['b', 'a', 'b'].map((key) => ({ key, value }))
    expect(() => decodeTree({ kind: { $case: 'map', value: { pairs } } })).toThrow('the key "b" twice')
  })

  it('is rejected if the language cannot represent it', () => {
    for (const float of [Number.NaN, Number.POSITIVE_INFINITY]) {
      expect(() => encodeValue(float)).toThrow('not finite')
      expect(() => decodeTree({ kind: { $case: 'float', value: float } })).toThrow('not finite')
    }
    expect(() => encodeValue(2n ** 63n)).toThrow('beyond 64 bits')
    expect(Object.is(roundTrip(-0), 0)).toBe(true)
  })

  it('can be nested up to the limit, and no deeper', () => {
    const nested = (depth: number): Value => (depth === 0 ? 1n : new Map([['k', nested(depth - 1)]]))
    expect(roundTrip(nested(limits.valueNestingMax))).toEqual(nested(limits.valueNestingMax))
    expect(() => encodeValue(nested(limits.valueNestingMax + 1))).toThrow('nested deeper')
  })
})

describe('key order', () => {
  it('matches UTF-8 byte order', () => {
    fc.assert(
      fc.property(anyText, anyText, (a, b) => {
        expect(Math.sign(compareKeys(a, b))).toBe(Buffer.compare(Buffer.from(a), Buffer.from(b)))
      }),
    )
  })
})
