import { expect, test } from 'vitest'
import { languageError } from './diagnostics/blame.ts'
import { TokenError } from './errors.ts'
import { withoutPosition, withPreviousLine } from './source.ts'

test.each([false, true])('only the position of an error is removed or moved (with an excerpt: %s)', (withExcerpt) => {
  const sentence = 'the key "a (line 2, column 1)" is invalid'
  const { message } = languageError(new TokenError('invalid_key', sentence, 1), 'return\nx;', withExcerpt)
  const [, ...excerpt] = message.split('\n')
  expect(withoutPosition(message).split('\n')).toEqual([sentence, ...excerpt])
  expect(withPreviousLine(message).split('\n')).toEqual([`${sentence} (line 1, column 1)`, ...excerpt])
  expect(withoutPosition(sentence)).toBe(sentence)
})

test('moves the positions of an error and of its notes', () => {
  const textAt = (line: number) => `error: a (line ${line}, column 3)\nnote: b (line ${line}, column 5)`
  expect(withPreviousLine(textAt(2))).toBe(textAt(1))
})
