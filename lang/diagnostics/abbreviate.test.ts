import { expect, test } from 'vitest'
import { abbreviate, formatElementCount, formatNames } from './abbreviate.ts'

test('abbreviate truncates long text without splitting a character', () => {
  expect(abbreviate('x'.repeat(30))).toBe('x'.repeat(30))
  expect(abbreviate('x'.repeat(31))).toBe(`${'x'.repeat(30)}…`)
  expect(abbreviate('😀'.repeat(40))).toBe(`${'😀'.repeat(30)}…`)
  expect(abbreviate('😀'.repeat(20))).toBe('😀'.repeat(20))
})

test('a list of names shows those that fit and counts the rest', () => {
  expect(formatNames(['a'])).toBe('a')
  expect(formatNames(['a', 'b'])).toBe('a and b')
  expect(formatNames(['a', 'b', 'c'])).toBe('a, b and c')
  expect(formatNames(['x'.repeat(5_000), 'b', 'c'])).toBe(`${'x'.repeat(30)}… and 2 more`)
  expect(formatNames(['a', 'x'.repeat(5_000), 'c'])).toBe('a and 2 more')
})

test('element counts are pluralized correctly', () => {
  expect([0, 1, 2].map(formatElementCount)).toEqual(['0 elements', '1 element', '2 elements'])
})
