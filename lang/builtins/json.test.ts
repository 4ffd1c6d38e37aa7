import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { rounds } from '../../test/support/rounds.ts'
import { limits, type Value, valueBytes } from '../index.ts'
import { anyText, anyValue, call, faultOf } from '../testing/builtins.ts'

test.each<[string, Value]>([
  ['null', null],
  [' \t\r\n true ', true],
  ['0', 0n],
  ['-0', 0n],
  ['-0.0', 0],
  ['9223372036854775807', 2n ** 63n - 1n],
  ['-9223372036854775808', -(2n ** 63n)],
  ['1.0', 1],
  ['1E2', 100],
  ['1e-999', 0],
  ['"\\u00e9\\n\\/\\ud83d\\uDE00😀"', 'é\n/😀😀'],
  ['[]', []],
  ['[1, [2.5], null]', [1n, [2.5], null]],
  ['{}', new Map()],
  ['{"__proto__": {"constructor": 1}}', new Map([['__proto__', new Map([['constructor', 1n]])]])],
  ['{"$bytes":""}', new Uint8Array(0)],
  ['{"$bytes" : "AAE="}', new Uint8Array([0, 1])],
  ['{"\\u0024bytes":"AA=="}', new Map([['$bytes', 'AA==']])],
  ['{"$bytes":"\\u002b\\/8="}', new Uint8Array([251, 255])],
  ['{"$bytes":1}', new Map([['$bytes', 1n]])],
  [
    '{"$bytes":"AA==","a":1}',
    new Map<string, Value>([
      ['$bytes', 'AA=='],
      ['a', 1n],
    ]),
  ],
])('json(%j) is %o', (text, value) => {
  expect(call('json', [text])).toEqual(value)
})

test.each<[Value, string]>([
  [null, 'null'],
  [true, 'true'],
  [-(2n ** 63n), '-9223372036854775808'],
  [1, '1.0'],
  [1e21, '1e+21'],
  [-1.5e300, '-1.5e+300'],
  [10n ** 18n, '1000000000000000000'],
  ['\u2028"\\\u0001😀', '"\u2028\\"\\\\\\u0001😀"'],
  [new Uint8Array([255]), '{"$bytes":"/w=="}'],
  [new Map([['$bytes', '/w==']]), '{"\\u0024bytes":"/w=="}'],
  [new Map([['$bytes', 1n]]), '{"$bytes":1}'],
  [new Map([['$bytes', null]]), '{"$bytes":null}'],
  [[1n, [null, true], new Map()], '[1,[null,true],{}]'],
  [
    new Map<string, Value>([
      ['__proto__', ''],
      ['a', []],
    ]),
    '{"__proto__":"","a":[]}',
  ],
])('text(%o) is %j', (value, text) => {
  expect(call('text', [value])).toBe(text)
})

test.each<[string, string]>([
  ['', 'at offset 0, expected a value, found the end of the text'],
  ['  ', 'at offset 2, expected a value, found the end of the text'],
  ['nul', 'at offset 0, expected a value, found "n"'],
  ['[1,]', 'at offset 3, expected a value, found "]"'],
  ['[1 2]', 'at offset 3, expected "," or "]", found "2"'],
  ['{"a":1,}', 'at offset 7, expected a key in quotes, found "}"'],
  ['{a:1}', 'at offset 1, expected a key in quotes, found "a"'],
  ['{"a"}', 'at offset 4, expected ":", found "}"'],
  ['{"a":1 "b"', 'at offset 7, expected "," or "}", found "\\""'],
  ['1 1', 'at offset 2, expected the end of the text, found "1"'],
  ['01', 'at offset 1, expected the end of the text, found "1"'],
  ['1.', 'at offset 1, expected the end of the text, found "."'],
  ['+1', 'at offset 0, expected a value, found "+"'],
  ['-', 'at offset 0, expected a value, found "-"'],
  ['NaN', 'at offset 0, expected a value, found "N"'],
  ['\ufeff1', 'at offset 0, expected a value, found "\ufeff"'],
  ['"😀" 😁', 'at offset 4, expected the end of the text, found "😁"'],
  ['"a', 'at offset 2, expected a closing quote, found the end of the text'],
  ['"\n"', 'at offset 1, expected an escape, found "\\n"'],
  ['"\\', 'at offset 1, invalid JSON escape'],
  ['"\\x"', 'at offset 1, invalid JSON escape'],
  ['"\\u12G4"', 'at offset 1, invalid JSON escape'],
  ['"\\u123', 'at offset 1, invalid JSON escape'],
  ['[0,"\\ud800"]', 'at offset 3, an escape in this string is half of a surrogate pair, which is not a character'],
  ['"\\ude00\\ud83d"', 'at offset 0, an escape in this string is half of a surrogate pair, which is not a character'],
  ['{"\\udc00":1}', 'at offset 1, an escape in this string is half of a surrogate pair, which is not a character'],
  ['{"a":1,"\\u0061":2}', 'at offset 7, the key "a" appears twice in an object'],
  ['{"__proto__":1,"__proto__":1}', 'at offset 15, the key "__proto__" appears twice in an object'],
  ['[{"$bytes":"*"}]', 'at offset 1, "$bytes" must be followed by base64'],
  ['{"$bytes":"AA"}', 'at offset 0, "$bytes" must be followed by base64'],
  ['{"$bytes":"AB=="}', 'at offset 0, "$bytes" must be followed by base64'],
])('json(%j) fails: %s', (text, sentence) => {
  expect(faultOf('json', [text])).toMatchObject({ code: 'invalid_argument', message: `json(text): ${sentence}` })
})

test.each<[string, string]>([
  ['[9223372036854775808]', 'at offset 1, "9223372036854775808" is beyond the range of a 64-bit int'],
  ['-9223372036854775809', 'at offset 0, "-9223372036854775809" is beyond the range of a 64-bit int'],
  ['1e400', 'at offset 0, "1e400" is beyond the range of float'],
  ['9'.repeat(500_000), `at offset 0, "${'9'.repeat(30)}…" is beyond the range of a 64-bit int`],
])('a number out of range overflows', (text, sentence) => {
  expect(faultOf('json', [text])).toMatchObject({ code: 'overflow', message: `json(text): ${sentence}` })
})

test('values round-trip through text() and json()', () => {
  fc.assert(
    fc.property(anyValue, (value) => {
      expect(call('json', [call('text', [value])])).toEqual(value)
    }),
    { numRuns: rounds(1_000, 200) },
  )
})

test('json() accepts and rejects the same input as JSON.parse', () => {
  const fragment = fc.constantFrom(
    '[',
    ']',
    '{',
    '}',
    ',',
    ':',
    '"',
    '"a"',
    '"b":',
    '1',
    '-',
    '.',
    'e',
    '0',
    'true',
    'null',
    ' ',
    '\\',
    '\\u0041',
    '\t',
  )
  const texts = fc.oneof(
    fc.array(fragment).map((parts) => parts.join('')),
    fc.json(),
    fc.json().map((text) => ` ${text} `),
  )
  fc.assert(
    fc.property(texts, (text) => {
      let expected: unknown
      try {
        // Adding 0 turns -0 into 0, because Decree has no negative zero.
        expected = JSON.parse(text, (_, item) => (typeof item === 'number' ? item + 0 : item))
      } catch {
        expect(['invalid_argument', 'overflow']).toContain(faultOf('json', [text]).code)
        return
      }
      // `json()` is stricter than `JSON.parse`: for example, it rejects duplicate keys and lone surrogates. Ignore
      // those errors.
      try {
        expect(plain(call('json', [text]))).toEqual(expected)
      } catch (error) {
        if (!/twice|surrogate|base64|beyond the range|nesting/.test(String(error))) throw error
      }
    }),
    { numRuns: rounds(3_000, 600) },
  )
})

function plain(value: Value): unknown {
  if (typeof value === 'bigint') return Number(value)
  if (Array.isArray(value)) return value.map(plain)
  if (!(value instanceof Map)) return value
  const object: Record<string, unknown> = {}
  for (const [key, item] of value) Object.defineProperty(object, key, { value: plain(item), enumerable: true })
  return object
}

test('object keys are sorted by code point, regardless of their input order', () => {
  fc.assert(
    fc.property(fc.uniqueArray(anyText), (keys) => {
      const text = `{${keys.map((key) => `${JSON.stringify(key)}:null`).join(',')}}`
      const sorted = [...keys].sort((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)))
      expect(call('keys', [call('json', [text])])).toEqual(sorted)
    }),
  )
})

describe('limits', () => {
  const nested = (levels: number, inner: string): string => '['.repeat(levels) + inner + ']'.repeat(levels)
  const max = limits.valueNestingMax

  test.each([
    nested(max, '1'),
    nested(max, '[]'),
    nested(max, '{}'),
    nested(max, '{"$bytes":""}'),
    nested(max - 1, '{"a":1}'),
  ])('json() and text() accept the maximum nesting depth: %s', (text) => {
    const value = call('json', [text])
    expect(valueBytes(value)).toBeLessThan(Number.POSITIVE_INFINITY)
    expect(call('text', [value])).toBe(text)
  })

  test.each([
    nested(max + 1, '1'),
    nested(max + 1, '[]'),
    nested(max, '{"a":1}'),
    nested(max + 1, '{"$bytes":""}'),
    '['.repeat(1_000_000),
  ])('json() rejects nesting beyond the maximum depth', (text) => {
    expect(faultOf('json', [text])).toMatchObject({ code: 'limit_exceeded', limit: { name: 'valueNestingMax' } })
  })

  test('text() rejects values that are too deep, or too large once shared parts are expanded', () => {
    let deep: Value = 1n
    for (let level = 0; level < 10_000; level++) deep = [deep]
    expect(faultOf('text', [deep])).toMatchObject({ limit: { name: 'valueNestingMax' } })
    let wide: Value = new Map([['a', null]])
    for (let level = 0; level < max - 1; level++) wide = [wide, wide]
    expect(faultOf('text', [wide])).toMatchObject({ limit: { name: 'valueBytesMax' } })
  })

  test('the output of text() is limited to valueBytesMax', () => {
    expect(call('text', ['a'.repeat(limits.valueBytesMax - 2)])).toHaveLength(limits.valueBytesMax)
    for (const value of [
      'a'.repeat(limits.valueBytesMax - 1),
      '\u0001'.repeat(limits.valueBytesMax / 4),
      new Uint8Array(limits.valueBytesMax),
    ]) {
      expect(faultOf('text', [value])).toMatchObject({ code: 'limit_exceeded', limit: { name: 'valueBytesMax' } })
    }
  })

  test('a parsed list is limited to elementsMax elements', () => {
    const elements = '1,'.repeat(limits.elementsMax - 1)
    expect(call('json', [`[${elements}1]`])).toHaveLength(limits.elementsMax)
    expect(faultOf('json', [`[${elements}1,1]`])).toMatchObject({
      limit: { name: 'elementsMax', asked: limits.elementsMax + 1 },
    })
  })
})
