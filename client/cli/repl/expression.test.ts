import { expect, test } from 'vitest'
import { isExpression } from './expression.ts'

test.each(['1 + 1', 'get "a"', 'get "a" + 1;', 'scan "a"; // all', 'now();', '{a:\n1}'])(
  '%j is an expression',
  (text) => {
    expect(isExpression(text)).toBe(true)
  },
)

test.each(['get "a";', 'put "a" 1', 'x = 1', '1 +', '"open', '// note', '1; delete "a"', '('.repeat(100)])(
  '%j is not an expression',
  (text) => expect(isExpression(text)).toBe(false),
)

test('log(…) begins a program', () => {
  expect(isExpression('log(1);')).toBe(false)
})
