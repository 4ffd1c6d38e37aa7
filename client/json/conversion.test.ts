import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { writeJson } from '../../lang/json/write.ts'
import { limits } from '../../lang/limits.ts'
import { escapeInvisible } from '../../lang/tools/visible.ts'
import { rounds } from '../../test/support/rounds.ts'
import { anyInput, SEEDED } from '../testing/any-value.ts'
import { fromWire } from '../testing/wire.ts'
import { encodeValue } from '../value.ts'
import { EncodedValue } from '../wire/encoded-value.ts'
import { formatValue, parseEncoding, parseValue } from './value.ts'

test("formatValue matches the language's writeJson, with invisible characters escaped", () => {
  const property = fc.property(anyInput, (value) => {
    const wire = encodeValue(value, '$x')
    expect(formatValue(wire, 'compact')).toBe(escapeInvisible(writeJson(fromWire(wire))))
  })
  fc.assert(property, SEEDED)
})

/** Runs `parse` and returns its encoded result in hex, or a description of the error if parsing or encoding fails. */
function outcomeOf(parse: () => unknown): string {
  try {
    return Buffer.from(encodeValue(parse(), '$x')).toString('hex')
  } catch (error) {
    const { name, code, message } = error as Error & { readonly code?: string }
    return `${name} ${code}: ${message}`
  }
}

/**
 * Asserts that `parseEncoding` produces the same bytes or error as `parseValue` followed by `encodeValue`. If `text` is
 * an array or object that encodes without error, `parseEncoding` must also take its fast path, which returns an
 * `EncodedValue`.
 */
function expectSameOutcome(text: string): void {
  const expected = outcomeOf(() => parseValue(text))
  expect(outcomeOf(() => parseEncoding(text, 0))).toBe(expected)
  if (/^[0-9a-f]+$/.test(expected) && /^\s*[[{]/.test(text)) expect(parseEncoding(text, 0)).toBeInstanceOf(EncodedValue)
}

const NUMBERS = `0 -0 -0.0 7 -7 1.0 1e2 1E+2 0.1e-400 1e309 999999999999999 -999999999999999 9007199254740993
  9223372036854775807 9223372036854775808 -9223372036854775808 -9223372036854775809 01 -01 1. 1e - +1 .5`.split(/\s+/)
const STRINGS = String.raw`"" "a" "\u0061" "ab" "b" "é" "😀" "\uffff" "\ud83d\ude00" "\ud83d" "\n\/" "\x" "__proto__"
  "$bytes" "\u0024bytes" "AQI=" "AQI" "\u0041QI="`.split(/\s+/)

/** Generates JSON text that is usually valid, with object keys in arbitrary order. */
const anyJson = fc.letrec<{ value: string }>((tie) => {
  const space = fc.constantFrom('', '', ' ', '\r\n\t')
  const quoted = fc.string({ unit: 'binary', maxLength: 50, size: 'max' }).map((text) => JSON.stringify(text))
  const text = fc.oneof(fc.constantFrom(...STRINGS), quoted)
  const spaced = (part: fc.Arbitrary<string>) => fc.tuple(space, part, space).map((parts) => parts.join(''))
  const object = (key: fc.Arbitrary<string>, value: fc.Arbitrary<string>) =>
    fc.array(fc.tuple(spaced(key), spaced(value)), { maxLength: 3 }).map((all) => `{${all.map((m) => m.join(':'))}}`)
  return {
    value: fc.oneof(
      { maxDepth: 3 },
      fc.oneof(text, fc.constantFrom('true', 'false', 'null', ...NUMBERS)),
      fc.array(spaced(tie('value')), { maxLength: 3 }).map((items) => `[${items}]`),
      object(text, tie('value')),
      object(fc.constantFrom('"$bytes"', '"a"'), fc.constantFrom('"AQI="', '"AQI"', '""', '1')),
    ),
  }
}).value

describe('encoding JSON directly to the wire format', () => {
  test('produces the same bytes or error as parsing it first', () => {
    fc.assert(fc.property(anyJson, expectSameOutcome), { ...SEEDED, numRuns: rounds(2_000, 400) })
  })

  test('matches parsing first when one character is corrupted', () => {
    const property = fc.property(anyJson, fc.nat(), fc.constantFrom('', ...'[]{}",:\\0e\n'), (text, index, sign) => {
      const at = index % text.length
      expectSameOutcome(text.slice(0, at) + sign + text.slice(at + 1))
    })
    fc.assert(property, { ...SEEDED, numRuns: rounds(2_000, 400) })
  })

  test('sorts maps of any size by key', () => {
    const members = fc.array(fc.tuple(fc.string({ unit: 'binary', minLength: 1 }), anyInput), {
      maxLength: 24,
      size: 'max',
    })
    const property = fc.property(members, fc.option(fc.nat(30)), (all, repeated) => {
      const texts = all.map(
        ([key, value]) => `${JSON.stringify(key)}:${formatValue(encodeValue(value, key), 'spaced')}`,
      )
      expectSameOutcome(`{${[...texts, ...(repeated === null ? [] : texts.slice(repeated, repeated + 1))]}}`)
    })
    fc.assert(property, { ...SEEDED, numRuns: rounds(60, 12) })
  })

  test.each([...NUMBERS, ...STRINGS, `"${'x'.repeat(1_022)}"`, `"${'x'.repeat(1_023)}"`])(
    'handles token %# as a list element and as a key',
    (token) => {
      expectSameOutcome(`[${token}]`)
      expectSameOutcome(`{"z":1,${token}:2,"":3}`)
    },
  )

  test.each(['1', '[]', '{}', '{"$bytes":"AQI="}', '{"a":1}'])('enforces the same nesting limit around %s', (inner) => {
    for (const depth of [limits.valueNestingMax, limits.valueNestingMax + 1]) {
      expectSameOutcome('['.repeat(depth) + inner + ']'.repeat(depth))
    }
  })

  test('applies only at the given depth', () => {
    expect(parseEncoding('{"a": {"b": [1], "c": 2}}', 2)).toEqual({
      a: { b: new EncodedValue(encodeValue([1], 'b')), c: 2n },
    })
  })
})
