import { expect, it } from 'vitest'
import { diffLines } from './diff.ts'

const SIGNS = { same: '', gap: '', removed: '-', added: '+' }

it.each([
  ['abc', 'abc', ''],
  ['a', 'b', '-a +b'],
  ['ab', 'abc', '… b +c'],
  ['abc', 'bc', '-a b …'],
  ['abcdefgh', 'aXcdefh', 'a -b +X c … f -g h'],
])('compares the lines %s and %s', (before, after, expected) => {
  const lines = diffLines([...before].join('\n'), [...after].join('\n'))
  expect(lines.map(({ type, text }) => SIGNS[type] + text).join(' ')).toBe(expected)
})

it('finds changes at both ends of a long text', () => {
  const middle = Array.from({ length: 20_000 }, (_, line) => line).join('\n')
  const lines = diffLines(`a\n${middle}\nb`, `${middle}\nc`)
  expect(lines.map(({ text }) => text)).toEqual(['a', '0', '…', '19999', 'b', 'c'])
})
