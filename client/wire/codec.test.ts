import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { limits } from '../../lang/limits.ts'
import { valueBytes } from '../../lang/size.ts'
import { compareKeys } from '../../lang/value-operations.ts'
import type { Value as ValueTree } from '../../proto/gen/decree/v1/value.ts'
import { rounds } from '../../test/support/rounds.ts'
import { formatValue } from '../json/value.ts'
import { anyInput, SEEDED } from '../testing/any-value.ts'
import { fromWire, kindOf, wireOf } from '../testing/wire.ts'
import { decodeValue, encodeInPlaceOf, encodeValue, Float, float, type Input, type Value } from '../value.ts'
import { asList, asPairs, listValue, mapValue } from './parts.ts'
import { ValueReader } from './reader.ts'
import { countedBytes } from './size.ts'

type Kind = ValueTree['kind']

/**
 * A reference encoder, built on the generated codec. A whole number is encoded as a float if the value that it replaces
 * (`before`) was a float.
 */
function kindFor(value: Input, before?: Kind): Kind {
  if (value === null) return { $case: 'null', value: true }
  if (typeof value === 'boolean') return { $case: 'bool', value }
  if (typeof value === 'string') return { $case: 'string', value }
  if (typeof value === 'bigint') return { $case: 'int', value }
  if (typeof value === 'number') {
    const isInt = Number.isSafeInteger(value) && before?.$case !== 'float'
    return isInt ? { $case: 'int', value: BigInt(value) } : { $case: 'float', value }
  }
  if (value instanceof Float) return { $case: 'float', value: value.value + 0 }
  if (value instanceof Uint8Array) return { $case: 'bytes', value: Buffer.from(value) }
  if (Array.isArray(value)) {
    const old = before?.$case === 'list' ? before.value.items : []
    return { $case: 'list', value: { items: value.map((item, index) => ({ kind: kindFor(item, old[index]?.kind) })) } }
  }
  const old = before?.$case === 'map' ? before.value.pairs : []
  const pairs = Object.entries(value)
    .sort(([a], [b]) => compareKeys(a, b))
    .map(([key, item]) => ({ key, value: { kind: kindFor(item, old.find((pair) => pair.key === key)?.value?.kind) } }))
  return { $case: 'map', value: { pairs } }
}

/** A reference implementation of the decoder. */
function valueFor(kind: Kind): Value {
  if (kind === undefined) throw new Error('a value without a kind')
  switch (kind.$case) {
    case 'null':
      return null
    case 'int':
      return Number.isSafeInteger(Number(kind.value)) ? Number(kind.value) : kind.value
    case 'bytes':
      return Uint8Array.from(kind.value)
    case 'list':
      return kind.value.items.map((item) => valueFor(item.kind))
    case 'map':
      return Object.fromEntries(kind.value.pairs.map(({ key, value }) => [key, valueFor(value?.kind)]))
    default:
      return kind.value
  }
}

function attempt(act: () => unknown): unknown {
  try {
    return act()
  } catch (error) {
    return error
  }
}

const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString('hex')
const ofHex = (text: string) => Buffer.from(text.replaceAll(' ', ''), 'hex')
const encode = (value: unknown) => encodeValue(value, '$x')

describe('the encoder', () => {
  test('writes the same bytes as the generated codec', () => {
    const property = fc.property(anyInput, (value) => {
      expect(hex(encode(value))).toBe(hex(wireOf(kindFor(value))))
    })
    fc.assert(property, SEEDED)
  })

  test('preserves the float types of the value being replaced', () => {
    const similar = fc.letrec<{ value: Input }>((tie) => ({
      value: fc.oneof(
        { maxDepth: 2 },
        fc.constantFrom<Input>(1, 2n, 0.5, float(3), 'a'),
        fc.array(tie('value'), { maxLength: 3 }),
        fc.dictionary(fc.constantFrom('0', '1', 'a'), tie('value')),
      ),
    })).value
    const property = fc.property(similar, similar, (before, value) => {
      expect(hex(encodeInPlaceOf(encode(before), value, '$x'))).toBe(hex(wireOf(kindFor(value, kindFor(before)))))
    })
    fc.assert(property, { ...SEEDED, numRuns: rounds(3_000, 600) })
  })

  test('writes values that are larger than its buffer', () => {
    const value = { list: ['é'.repeat(1_100_000), new Uint8Array(70_000).fill(7)], next: 1 }
    expect(Buffer.compare(encode(value), wireOf(kindFor(value)))).toBe(0)
  })

  test('allows a getter to encode another value', () => {
    const value = {
      a: 'before',
      get b() {
        return encode(['inner'])
      },
    }
    expect(hex(encode(value))).toBe(hex(wireOf(kindFor(value))))
  })

  test('reports the first invalid member in key order, and encodes the next value correctly', () => {
    expect(() => encode({ b: Number.NaN, a: [{ ok: 1 }, Symbol()] })).toThrow('$x.a[1] is a symbol')
    expect(hex(encode(null))).toBe('0801')
  })

  test('accepts lists up to the nesting limit', () => {
    const nested = (depth: number): Input => (depth === 0 ? [] : [nested(depth - 1)])
    expect(decodeValue(encode(nested(limits.valueNestingMax)))).toEqual(nested(limits.valueNestingMax))
    expect(() => encode(nested(limits.valueNestingMax + 1))).toThrow('[0]: nested deeper than 31 lists and maps')
  })
})

describe('the decoder', () => {
  test('agrees with the generated codec', () => {
    const property = fc.property(anyInput, (value) => {
      const wire = wireOf(kindFor(value))
      expect(decodeValue(wire)).toStrictEqual(valueFor(kindOf(wire)))
    })
    fc.assert(property, SEEDED)
  })

  test('either decodes corrupted bytes correctly or throws protocol_error', () => {
    const property = fc.property(anyInput, fc.nat(), fc.integer({ min: 1, max: 255 }), (value, at, bits) => {
      const wire = wireOf(kindFor(value))
      wire[at % wire.length]! ^= bits
      const decoded = attempt(() => decodeValue(wire))
      if (decoded instanceof Error) expect(decoded).toMatchObject({ code: 'protocol_error' })
      // The generated decoder accepts some malformed input, such as a field that extends past the end of its message.
      // Use it as the reference only if decoding and re-encoding reproduces the input.
      const expected = attempt(() => (hex(wireOf(kindOf(wire))) === hex(wire) ? valueFor(kindOf(wire)) : undefined))
      if (expected !== undefined && !(expected instanceof Error)) expect(decoded).toEqual(expected)
    })
    fc.assert(property, SEEDED)
  })

  test('decodes lists of maps with similar keys', () => {
    const key = fc.constantFrom('', 'a', 'b', 'aa', 'ab', 'ba', 'é', '__proto__', 'toString', 'k'.repeat(120))
    const value = fc.oneof(fc.maxSafeInteger(), fc.constantFrom<Input>(null, { b: 1 }, [{ a: 1 }, { ab: 2 }]))
    const property = fc.property(fc.array(fc.array(fc.tuple(key, value), { maxLength: 4 })), (rows) => {
      const wire = listValue(rows.map((row) => mapValue(row.map(([key, item]) => ({ key, value: encode(item) })))))
      expect(JSON.stringify(decodeValue(wire))).toBe(JSON.stringify(rows.map((row) => Object.fromEntries(row))))
    })
    fc.assert(property, { ...SEEDED, numRuns: rounds(5_000, 500) })
  })

  test('finds the same entry with nextPair as with item and pair, even in corrupted bytes', () => {
    const size = fc.oneof(fc.nat(4), fc.integer({ min: 115, max: 130 }))
    const changes = fc.array(fc.tuple(fc.nat(10), fc.oneof(fc.nat(20), fc.nat(255))), { maxLength: 2 })
    const property = fc.property(size, size, changes, fc.nat(10), (keyBytes, textBytes, changed, cut) => {
      const map = new ValueReader(encode({ ['k'.repeat(keyBytes)]: 'v'.repeat(textBytes), z: 1 }))
      map.kind()
      const bytes = map.view()
      for (const [at, byte] of changed) bytes[at] = byte
      const actual = new ValueReader(bytes)
      const expected = new ValueReader(bytes)
      const inTwoSteps = attempt(() => {
        const next = expected.item(0, bytes.length - cut)
        if (next > 0) expected.pair()
        return [next, expected]
      })
      expect(attempt(() => [actual.nextPair(0, bytes.length - cut), actual])).toEqual(inTwoSteps)
    })
    fc.assert(property, { ...SEEDED, numRuns: rounds(10_000, 1_000) })
  })

  test.each<[string, string, Value, string]>([
    ['unknown fields', '4805 1802 f20101ff 4d00000000', 1, '1'],
    ['several kinds', '2a0161 1001', true, 'true'],
    ['an unknown field in a list', '3a06 1001 0a020801', [null], '[null]'],
    ['a value before its key', '4209 0a07 12021001 0a0161', { a: true }, '{"a":true}'],
    ['a length with padding', '2a8100 61', 'a', '"a"'],
    ['invalid UTF-8', '2a02 61c3', 'a\ufffd', '"a\ufffd"'],
  ])('accepts %s', (_name, bytes, value, json) => {
    expect(decodeValue(ofHex(bytes))).toEqual(value)
    expect(formatValue(ofHex(bytes), 'compact')).toBe(json)
  })

  test.each([
    ['only an unknown kind', '4805'],
    ['an item without a kind', '3a02 0a00'],
    ['a pair without a value', '4205 0a03 0a0161'],
    ['a string that is cut off', '2a05 61'],
    ['an int that is cut off', '1880'],
    ['an int of eleven bytes', `18${'80'.repeat(10)}01`],
    ['a float that is cut off', '21000000'],
    ['an item that is longer than its list', '3a03 0a02 08'],
  ])('rejects %s', (_name, bytes) => {
    const error = expect.objectContaining({ code: 'protocol_error' })
    expect(() => decodeValue(ofHex(bytes))).toThrow(error)
    expect(() => formatValue(ofHex(bytes), 'compact')).toThrow(error)
  })

  test('rejects nesting that would overflow the stack', () => {
    let wire = encode(null)
    for (let depth = 0; depth < 10_000; depth++) wire = listValue([wire])
    expect(() => decodeValue(wire)).toThrow(expect.objectContaining({ code: 'protocol_error' }))
  })

  test('decodes a map with more keys than the key cache holds', () => {
    const value = Object.fromEntries(Array.from({ length: 10_000 }, (_, index) => [`k${index}`, index]))
    expect(decodeValue(encode(value))).toEqual(value)
  })

  test('returns bytes that share no memory with the frame', () => {
    const wire = encode(Uint8Array.of(1, 2))
    const bytes = decodeValue(wire)
    wire.fill(0)
    expect(bytes).toStrictEqual(Uint8Array.of(1, 2))
  })
})

test('lists and maps can be built from encoded values and unpacked again', () => {
  const property = fc.property(fc.array(anyInput, { maxLength: 3 }), (values) => {
    const items = values.map(encode)
    const pairs = items.map((value, index) => ({ key: 'k'.repeat(index), value }))
    expect(hex(listValue(items))).toBe(hex(encode(values)))
    expect(asList(listValue(items))?.map(hex)).toEqual(items.map(hex))
    expect(asPairs(mapValue(pairs))?.map(({ key, value }) => [key, hex(value)])).toEqual(
      pairs.map(({ key, value }) => [key, hex(value)]),
    )
  })
  fc.assert(property, { ...SEEDED, numRuns: rounds(100, 20) })
})

test('countedBytes never underestimates the size that the server computes', () => {
  const property = fc.property(anyInput.map(encode), (wire) => countedBytes(wire) >= valueBytes(fromWire(wire)))
  fc.assert(property, SEEDED)
})
