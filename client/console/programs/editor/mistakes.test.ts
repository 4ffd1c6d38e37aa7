import { expect, test } from 'vitest'
import { errorOf } from '../../../../lang/testing/errors.ts'
import { explain } from '../../../../lang/tools/explain.ts'
import type { SourceError } from '../../language/worker.ts'
import { toDiagnostics } from './mistakes.ts'

function marked(text: string): string {
  const [mark] = toDiagnostics(text, errorOf(() => explain(text)) as SourceError)
  return text.slice(mark?.from, mark?.to)
}

test('marks the whole word or string that contains the error', () => {
  expect(marked('get "a";\nput "a" 1 "b";')).toBe('"b"')
  expect(marked('x = lenn("a");')).toBe('lenn')
  expect(marked('x = 1 § 2;')).toBe('§')
})

test('does not mark an error from a stored program in the calling text', () => {
  expect(toDiagnostics('call bank.transfer', { message: 'failed', position: { line: 1, column: 7 } })).toEqual([])
})

test('marks the last token if the input ends unexpectedly', () => {
  expect(marked('put "a"')).toBe('"a"')
})

test("uses the compiler's message without the position", () => {
  const [mark] = toDiagnostics('x = lenn("a");', errorOf(() => explain('x = lenn("a");')) as SourceError)
  expect(mark?.message).toContain('lenn')
  expect(mark?.message).not.toMatch(/line 1|\n/)
})
