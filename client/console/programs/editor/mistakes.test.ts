import { expect, test } from 'vitest'
import { errorOf } from '../../../../lang/testing/errors.ts'
import { explain } from '../../../../lang/tools/explain.ts'
import type { WrittenError } from '../../language/worker.ts'
import { markOf } from './mistakes.ts'

function marked(text: string): string {
  const [mark] = markOf(text, errorOf(() => explain(text)) as WrittenError)
  return text.slice(mark?.from, mark?.to)
}

test('the whole word or string with an error is marked', () => {
  expect(marked('get "a";\nput "a" 1 "b";')).toBe('"b"')
  expect(marked('x = lenn("a");')).toBe('lenn')
  expect(marked('x = 1 § 2;')).toBe('§')
})

test('an error in a stored program is not marked in the text that calls it', () => {
  expect(markOf('call bank.transfer', { message: 'failed', position: { line: 1, column: 7 } })).toEqual([])
})

test('if something is missing at the end, the last word is marked', () => {
  expect(marked('put "a"')).toBe('"a"')
})

test('the message is the one of the language, without the place', () => {
  const [mark] = markOf('x = lenn("a");', errorOf(() => explain('x = lenn("a");')) as WrittenError)
  expect(mark?.message).toContain('lenn')
  expect(mark?.message).not.toMatch(/line 1|\n/)
})
