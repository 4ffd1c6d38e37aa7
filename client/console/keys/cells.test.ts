import { expect, it } from 'vitest'
import { CELL_LENGTH, COLUMNS_MAX, cellText, columnsOf } from './cells.ts'

it.each([
  ['"say \\"a,b\\""', 'say "a,b"'],
  ['""', '""'],
  ['9007199254740993', '9007199254740993'],
  ['{"a":[1.0,"x"],"b":{"$bytes":"AQI="}}', '{a: [1.0, x], b: bytes}'],
  ['{"$bytes":"AQ', 'bytes'],
])('shows %s as %s', (json, text) => {
  expect(cellText(json)).toBe(text)
})

it.each(['', '\\', '\\u00'])('adds an ellipsis to a string truncated after "%s"', (end) => {
  const start = 'x'.repeat(CELL_LENGTH - 1 - end.length)
  expect(cellText(`"${start}${end}`)).toBe(`${start}…`)
})

it('creates a column for every field in any row, with nested values last', () => {
  const rows = [
    { a: '[1]', n: '1' },
    { b: '"1"', n: '1.5' },
  ].map((row) => ({ fields: Object.entries(row) }))
  expect(columnsOf(rows)).toMatchObject([
    { name: 'b', isNumeric: false },
    { name: 'n', isNumeric: true },
    { name: 'a' },
  ])
})

it('creates no columns if the rows have too many distinct fields', () => {
  const rows = Array.from({ length: COLUMNS_MAX + 1 }, (_, index) => ({ fields: [[`f${index}`, '1'] as const] }))
  expect(columnsOf(rows)).toEqual([])
})
