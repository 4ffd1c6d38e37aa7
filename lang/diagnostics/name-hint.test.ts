import { expect, test } from 'vitest'
import { builtins } from '../builtins/index.ts'
import { adviceOnConstant, adviceOnFunction } from './name-hint.ts'

test.each([
  ['length', '; write len(x)'],
  ['filter', '; write [value for x in list if condition]'],
  ['Len', '; did you mean len?'],
  ['splt', '; did you mean split?'],
  ['incr', '; see docs/reference/functions.md'],
])('the unknown function %s gets the hint %j', (name, advice) => {
  expect(adviceOnFunction(name)).toBe(advice)
})

test('the table of names from other languages contains no built-in function', () => {
  for (const name of builtins.keys()) expect(adviceOnFunction(name)).toBe(`; did you mean ${name}?`)
})

test.each([
  ['undefined', '; write null'],
  ['NULL', '; write null'],
  ['True', '; write true'],
  ['FALSE', '; write false'],
  ['x', ''],
])('the unknown variable %s gets the hint %j', (name, advice) => {
  expect(adviceOnConstant(name)).toBe(advice)
})
