import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { ChangedRecord } from '../../lang/changed-record.ts'
import { limits, type Value, valueBytes } from '../../lang/index.ts'
import { DECODED_RATIO_MAX } from '../../lang/size.ts'
import { Encoded } from '../../lang/value.ts'
import { typeName } from '../../lang/value-operations.ts'
import { WireReader } from '../../proto/wire/reader.ts'
import { rounds } from '../../test/support/rounds.ts'
import { canonicalSize, isDeeperThan } from './canonical.ts'
import { longLivedValueReader, readUntrusted, toEncoded, trustedValue } from './encoded-value.ts'
import { anyValue } from './testing/any-value.ts'
import { decodeValue, encodeValue } from './testing/wire-value.ts'
import { ValueReader } from './value-reader.ts'

const longText = fc.string({ unit: 'binary', minLength: 130, maxLength: 200 })
const anyBytes = anyValue(longText, fc.bigInt({ min: -200n, max: 200n })).map(encodeValue)

/** An encoded value in which some bytes are replaced. */
const damagedBytes = fc
  .tuple(
    anyBytes,
    fc.array(fc.tuple(fc.nat(), fc.oneof(fc.nat(255), fc.constantFrom(0, 1, 0x80, 0xff))), {
      minLength: 1,
      maxLength: 2,
    }),
  )
  .map(([bytes, changes]) => {
    const damaged = Uint8Array.from(bytes)
    for (const [at, byte] of changes) damaged[at % damaged.length] = byte
    return damaged
  })

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')

/** Returns the canonical encoding of `bytes` in hex, or null if decoding fails. */
function reencode(
  bytes: Uint8Array,
  read = (reader: WireReader) => new ValueReader(reader).value(bytes.length),
): string | null {
  try {
    return hex(encodeValue(read(new WireReader(bytes))))
  } catch {
    return null
  }
}

function levelsOf(value: Value): number {
  const parts = value instanceof Map ? [...value.values()] : Array.isArray(value) ? value : []
  return parts.length === 0 ? 0 : 1 + Math.max(...parts.map(levelsOf))
}

const nested = (levels: number, inner: Value = 1n): Value => (levels === 0 ? inner : [nested(levels - 1, inner)])

describe('canonicalSize', () => {
  it('returns the decoded size, which is at most a small multiple of the encoded size', () => {
    fc.assert(
      fc.property(anyBytes, (bytes) => {
        expect(canonicalSize(bytes)).toBe(valueBytes(decodeValue(bytes)))
        if (trustedValue(bytes) instanceof Encoded)
          expect(canonicalSize(bytes)).toBeLessThanOrEqual(DECODED_RATIO_MAX * bytes.length)
      }),
      {
        numRuns: rounds(1_000, 200),
        examples: [[encodeValue(new Map([['', 1n]]))], [encodeValue(new Array(100).fill(1n))]],
      },
    )
  })

  it('accepts exactly the encodings that the writer produces', () => {
    let canonical = 0
    fc.assert(
      fc.property(damagedBytes, (bytes) => {
        const isCanonical = reencode(bytes) === hex(bytes)
        expect(!Number.isNaN(canonicalSize(bytes))).toBe(isCanonical)
        if (isCanonical) canonical += 1
      }),
      { numRuns: rounds(10_000, 2_000) },
    )
    expect(canonical).toBeGreaterThan(500)
    expect(canonical).toBeLessThan(9_000)
  })

  it.each([
    ['negative zero', '3a0b0a09210000000000000080'],
    ['an int with a redundant byte', '3a050a03188200'],
    ['a length with a redundant byte', '3a050a82001802'],
    ['an unknown field', '3a060a0418024801'],
    ['a field for the empty key', '42080a060a0012021802'],
    ['keys out of order', '42120a070a0162120218020a070a016112021802'],
    ['invalid UTF-8', '3a050a032a01ff'],
  ])('returns NaN for %s, and the value is stored in canonical form', (_, text) => {
    const bytes = Buffer.from(text, 'hex')
    expect(canonicalSize(bytes)).toBeNaN()
    const stored = encodeValue(readUntrusted(new WireReader(bytes), bytes.length))
    expect(hex(stored)).toBe(hex(encodeValue(decodeValue(bytes))))
    expect(canonicalSize(stored)).toBeGreaterThan(0)
  })

  it('returns NaN for a value that exceeds the limits', () => {
    const wrapped = (bytes: Uint8Array) => Buffer.from([58, bytes.length + 2, 10, bytes.length, ...bytes])
    const deepest = encodeValue(nested(limits.valueNestingMax, 1n))
    expect(canonicalSize(deepest)).toBeGreaterThan(0)
    expect(deepest.length + 2).toBeLessThan(0x81)
    expect(canonicalSize(wrapped(encodeValue(nested(3))))).toBeGreaterThan(0)
    expect(canonicalSize(Buffer.from([58, 0x80, 1, 10, deepest.length, ...deepest]))).toBeNaN()
    expect(canonicalSize(encodeValue(new Array(limits.elementsMax).fill(null)))).toBeGreaterThan(0)
    expect(canonicalSize(encodeValue(new Array(limits.elementsMax + 1).fill(null)))).toBeNaN()
  })
})

describe('an encoded value', () => {
  it('is accepted from a client if and only if the full decoder accepts it', () => {
    fc.assert(
      fc.property(damagedBytes, (bytes) => {
        expect(reencode(bytes, (reader) => readUntrusted(reader, bytes.length))).toBe(reencode(bytes))
      }),
      { numRuns: rounds(3_000, 600) },
    )
  })

  it('decodes to the original value', () => {
    fc.assert(
      fc.property(anyBytes, (bytes) => {
        expect(trustedValue(bytes)).toEqual(decodeValue(bytes))
      }),
      { numRuns: rounds(1_000, 200) },
    )
  })

  it('reports the fields and types that decoding finds, and copies the unchanged fields', () => {
    let records = 0
    fc.assert(
      fc.property(
        fc.array(fc.tuple(fc.string({ unit: 'binary', maxLength: 3 }), anyValue(longText)), { minLength: 2 }),
        (pairs) => {
          const [name, value] = pairs[0]!
          const map = decodeValue(encodeValue(new Map(pairs.slice(1)))) as Map<string, Value>
          const types = [...map.values()].map(typeName)
          const length = new Set(types).size === 1 ? map.size : undefined
          expect((toEncoded([...map.values()]) as Encoded).lengthIfAll(types[0]!)).toBe(length)
          const record = ChangedRecord.copyOf(toEncoded(map))
          expect(record === undefined).toBe(map.has(''))
          if (record === undefined) return
          records += 1
          expect(record.names.map((each, at) => [each, record.valueAt(at)])).toEqual([...map])
          expect(record.shape.types).toEqual(types)
          record.trySet(name, value)
          expect(hex(encodeValue(record))).toBe(hex(encodeValue(map.set(name, value))))
        },
      ),
      { numRuns: rounds(3_000, 300) },
    )
    expect(records).toBeGreaterThan(50)
  })

  it('finishes reading the fields of damaged bytes, and fails only if they are not canonical', () => {
    fc.assert(
      fc.property(damagedBytes, (bytes) => {
        try {
          const value = trustedValue(bytes)
          if (value instanceof Encoded) value.lengthIfAll('int')
          const record = ChangedRecord.copyOf(value)
          for (const at of record?.names.keys() ?? [])
            expect(typeName(record!.valueAt(at))).toBe(record!.shape.types[at])
        } catch {
          expect(canonicalSize(bytes)).toBeNaN()
        }
      }),
      { numRuns: rounds(20_000, 2_000) },
    )
  })

  it('does not read its bytes again for a depth at which it did not fit', () => {
    const bytes = encodeValue(nested(limits.valueNestingMax))
    const value = trustedValue(bytes) as Encoded
    expect(value.fitsAt(1)).toBe(false)
    bytes.fill(0)
    expect([0, 1, 2].map((depth) => value.fitsAt(depth))).toEqual([true, false, false])
  })

  it('distinguishes records whose layouts have the same hash', () => {
    for (const name of ['ax', 'bx', 'ax'])
      for (let use = 0; use < 10; use += 1)
        expect((toEncoded(new Map([[name, 1n]])) as Encoded).fields()?.shape.names).toEqual([name])
  })

  it('keeps records apart whose shapes share an array', () => {
    const types = ['int']
    for (const name of ['a', 'z']) {
      const encoded = toEncoded(new Map([[name, 1n]])) as Encoded
      Object.assign(encoded.fields()!.shape, { types })
      const record = ChangedRecord.copyOf(encoded)!
      record.trySet('m', 2n)
      expect(Object.fromEntries(record.open())).toEqual({ [name]: 1n, m: 2n })
    }
  })

  it('rejects a change to a record that has been opened', () => {
    const record = ChangedRecord.copyOf(toEncoded(new Map([['a', 1n]])))!
    record.open()
    expect(() => record.trySet('a', 2n)).toThrow('after it had been opened')
  })

  it('reads and changes similar records like the generated decoder', () => {
    const field = fc.tuple(
      fc.constantFrom('aa', 'aab', 'aac', 'ab', 'b'.repeat(20), 'é'),
      fc.constantFrom<Value>(null, 1n, 2n ** 40n, 'x', 'x'.repeat(200)),
    )
    fc.assert(
      fc.property(fc.array(field, { minLength: 1, maxLength: 4 }), fc.array(field), (fields, changes) => {
        const bytes = encodeValue(new Map(fields))
        const original = ChangedRecord.copyOf(trustedValue(bytes))!
        const record = ChangedRecord.copyOf(original)!
        record.trySetAll(changes)
        const expected = encodeValue(new Map([...fields, ...changes]))
        expect(hex(encodeValue(record))).toBe(hex(expected))
        expect(record.shape.types).toEqual([...record.open().values()].map(typeName))
        expect([original.open(), record.open()]).toEqual([bytes, expected].map(decodeValue))
      }),
      { seed: 1, numRuns: rounds(10_000, 2_000) },
    )
  })

  it('can be checked against a maximum nesting depth', () => {
    fc.assert(
      fc.property(anyValue(), fc.nat(4), fc.nat(9), (inner, around, levels) => {
        const value = nested(around, inner)
        expect(isDeeperThan(levels, encodeValue(value))).toBe(levelsOf(value) > levels)
      }),
      { numRuns: rounds(2_000, 400) },
    )
  })

  it('is stored and copied without being decoded', () => {
    const garbage = Uint8Array.of(58, 3, 0xff, 0xff, 0xff)
    const value = toEncoded(trustedValue(garbage))
    expect(hex(encodeValue(value))).toBe(hex(garbage))
    expect(() => (value as Encoded).open()).toThrow()
  })

  it('shares memory only with values from the same source if it is long-lived', () => {
    const bytes = encodeValue([1n])
    const kept = longLivedValueReader()(new WireReader(bytes), bytes.length) as Encoded
    expect(kept.bytes.buffer.byteLength).toBe(bytes.length)
    bytes.fill(0)
    expect(kept).toEqual([1n])
  })

  it('does not keep its enclosing value in memory', () => {
    const whole = trustedValue(encodeValue([[1n], 'x'.repeat(100_000)])) as Encoded
    const [part = null] = whole.open() as readonly Value[]
    expect((toEncoded(part) as Encoded).bytes.buffer.byteLength).toBeLessThan(20_000)
  })
})
