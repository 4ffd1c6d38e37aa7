import { expect, it } from 'vitest'
import { countFittingColumns, truncate, visible } from './view.ts'

it('escapes terminal control characters', () => {
  expect(visible('a\x1b[31m\n\u202eb — ü')).toBe('a\\u{1b}[31m\\u{a}\\u{202e}b — ü')
})

it.each([
  ['abcd', 4, 'abcd'],
  ['abcde', 4, 'abc…'],
  ['abcde', 1, '…'],
  ['漢字', 4, '漢字'],
  ['漢字', 3, '漢…'],
  ['漢字a', 4, '漢…'],
  ['', 0, ''],
])('truncates %j to %d columns', (text, columns, shown) => {
  expect(truncate(text, columns)).toBe(shown)
})

it('counts the table columns that fit', () => {
  const rows = [{ mark: '*', cells: ['12345', '1'], remark: '' }]
  expect([1, 7, 10, 11, 80].map((columns) => countFittingColumns(['a', 'bc'], rows, columns))).toEqual([1, 1, 1, 2, 2])
})
