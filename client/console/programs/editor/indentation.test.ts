import { expect, test } from 'vitest'
import { levelAfter } from './indentation.ts'

test('indents a line according to the brackets that are still open', () => {
  const lines = ['if a {', 'put "{" f([', '1,', ']);', '}', 'get "a";']
  const levels = lines.map((line, index) => levelAfter(`${lines.slice(0, index).join('\n')}\n`, line))
  expect(levels).toEqual([0, 1, 2, 1, 0, 0])
})
