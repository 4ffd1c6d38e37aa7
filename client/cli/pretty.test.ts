import { expect, test } from 'vitest'
import { encodeValue, type Input } from '../value.ts'
import { prettyResponse } from './pretty.ts'

function lines(value: Input, text = 'return x;'): readonly string[] {
  const reads = [{ key: 'k', value: encodeValue(1, 'read') }]
  const result = { revision: 1, complete: true, reads, value: encodeValue(value, 'value') }
  return prettyResponse({ $case: 'committed', value: result }, text, { columns: 30, hasColours: false }).split('\n')
}

test.each([
  ['return get "k";', 'null'],
  ['get "k"; if x { return } return /* nothing */;', 'result: {"k": 1}'],
  ['x = {return: get "k"}.return + "return 1"; // return 2', 'result: {"k": 1}'],
  ['call bank.ping', 'committed'],
])('%s without a value prints %s', (text, shown) => {
  expect(lines(null, text)).toEqual([shown])
})

test('shows similar maps as a table, with aligned numbers and truncated values', () => {
  expect(
    lines([
      { a: '日本', n: 5, z: 'x'.repeat(50) },
      { a: '', n: 100 },
    ]),
  ).toEqual([
    'a         n  z',
    '──────  ───  ─────────────────',
    '"日本"    5  "xxxxxxxxxxxxxxx…',
    '""      100',
    '(2 rows)',
  ])
})

test("shows a scan's keys in full, and uses a single value column if the fields do not fit", () => {
  const key = 'k'.repeat(28)
  expect(lines([[key, { a: 1, b: 2 }]])[2]).toBe(`${key}  {"a": 1, …`)
})

test('escapes control characters in keys, field names and values', () => {
  expect(
    lines([['\x1b', { '\x1b': '\x1b' }]])
      .join()
      .match(/\\u001b/g),
  ).toHaveLength(3)
})

test('shows other lists as JSON', () => {
  expect(lines([])).toEqual(['[]'])
  expect(lines([{}, {}])).toEqual(['[{}, {}]'])
  expect(lines([{ a: 1 }, { b: 2 }])).toEqual(['[{"a": 1}, {"b": 2}]'])
})
