import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { encodeValue, float, type Input } from '../value.ts'
import { formatValue, parseValue } from './value.ts'

function compact(value: Input): string {
  return formatValue(encodeValue(value, '$x'), 'compact')
}

describe('JSON conversion of values', () => {
  test.each<[Input, string]>([
    [null, 'null'],
    [true, 'true'],
    [9223372036854775807n, '9223372036854775807'],
    [float(4), '4.0'],
    [float(1e20), '100000000000000000000.0'],
    [1e21, '1e+21'],
    [0.1, '0.1'],
    ['a"\n', '"a\\"\\n"'],
    [new Uint8Array([1, 2]), '{"$bytes":"AQI="}'],
    [{ $bytes: 'AQI=' }, '{"\\u0024bytes":"AQI="}'],
    [[{ $bytes: '$"' }], '[{"\\u0024bytes":"$\\""}]'],
    [[1, [2.5]], '[1,[2.5]]'],
    [{ b: 1, a: '' }, '{"a":"","b":1}'],
  ])('%s is written as %s and read back', (value, json) => {
    expect(compact(value)).toBe(json)
    expect(compact(parseValue(json))).toBe(json)
    expect(encodeValue(parseValue(json), '$x')).toEqual(encodeValue(value, '$x'))
  })

  test('the spaced format adds a space after commas and colons', () => {
    expect(formatValue(encodeValue({ a: [1, 2], b: {} }, '$x'), 'spaced')).toBe('{"a": [1, 2], "b": {}}')
  })

  test('JSON without floats parses as it does with JSON.parse, including __proto__', () => {
    const key = fc.oneof(fc.string(), fc.constantFrom('__proto__', 'a"b', 'n1', 's'))
    const json = fc.letrec((tie) => ({
      value: fc.oneof(
        { maxDepth: 4 },
        fc.constantFrom(null, true, false, '', '-1', 'n1', '"'),
        fc.string({ unit: 'binary' }),
        fc.maxSafeInteger().map((number) => number + 0),
        fc.array(tie('value')),
        fc.dictionary(key, tie('value')),
      ),
    })).value
    fc.assert(
      fc.property(json, fc.constantFrom(0, 2), (value, indent) => {
        const text = JSON.stringify(value, null, indent)
        expect(compact(parseValue(text))).toBe(compact(JSON.parse(text)))
      }),
    )
  })

  test('invalid JSON throws a SyntaxError', () => {
    for (const text of ['', 'AAA', '01', '1.', '"a', '{a:1}', '1 2', "'a'"])
      expect(() => parseValue(text)).toThrow(SyntaxError)
  })

  test.each([
    ['{"$bytes":"AQI"}', '"$bytes" must be followed by base64'],
    ['{"$bytes":"AR=="}', '"$bytes" must be followed by base64'],
    ['[{"$bytes":" AQI="}]', '"$bytes" must be followed by base64'],
    ['{"$bytes":"_-8="}', '"$bytes" must be followed by base64'],
    ['{"a":1,"b":2,"a":1}', 'the key "a" appears twice in an object'],
    ['{"a": 1, "\\u0061" : 2}', 'the key "a" appears twice in an object'],
    ['[{"__proto__":1,"__proto__":2}]', 'the key "__proto__" appears twice in an object'],
    ['{"$bytes":"AQI=","$bytes":"AQI="}', 'the key "$bytes" appears twice in an object'],
    [`{"${'x'.repeat(99)}":1,"${'x'.repeat(99)}":2}`, `the key "${'x'.repeat(30)}…" appears twice in an object`],
    [`1${'0'.repeat(400)}.5`, `1${'0'.repeat(29)}… is beyond the range of floats, whose maximum is 1.8e308`],
  ])('%s is rejected', (json, message) => {
    expect(() => parseValue(json)).toThrow(expect.objectContaining({ code: 'invalid_argument', message }))
  })

  test.each(['{"$bytes":1}', '{"$bytes":"?","a":1}', '[{"a":1},{"a":{"a":1}}]', '{"":1,"1:":2,":1":3}'])(
    '%s round-trips as an ordinary value',
    (json) => {
      expect(compact(parseValue(json))).toBe(json)
    },
  )

  test('multi-megabyte strings parse, even if they are full of escapes', () => {
    for (const text of [['x', '\\"', '":', '😀'].join('').repeat(200_000), '"'.repeat(8_000_000)]) {
      expect(parseValue(JSON.stringify(text)) === text).toBe(true)
    }
  })
})
