import { expect, it } from 'vitest'
import { withPreviousLine } from './source.ts'

it('moves the positions of an error and of its notes', () => {
  const textAt = (line: number) => `error: a (line ${line}, column 3)\nnote: b (line ${line}, column 5)`
  expect(withPreviousLine(textAt(2))).toBe(textAt(1))
})
