import { expect, test } from 'vitest'
import { PROGRAMS_MAX, searchHistory, withProgram } from './past.ts'

test('keeps the most recent programs, without duplicates', () => {
  expect(withProgram(['a', 'b', 'c'], 'b')).toEqual(['b', 'a', 'c'])
  const many = Array.from({ length: PROGRAMS_MAX }, (_, index) => String(index))
  expect(withProgram(many, 'new')).toEqual(['new', ...many.slice(0, -1)])
})

test('evicts the oldest programs when the history grows too large', () => {
  const large = 'x'.repeat(400_000)
  expect(withProgram([large, 'old'], 'y'.repeat(99_999))).toEqual(['y'.repeat(99_999), large])
})

test('finds the programs that contain all search words', () => {
  const programs = ['put "user/1" 1;', 'get "user/1";']
  expect(searchHistory(programs, 'USER put')).toEqual(['put "user/1" 1;'])
  expect(searchHistory(programs, ' ')).toEqual(programs)
})
