import { describe, expect, test } from 'vitest'
import { DecreeError } from '../errors.ts'
import { describeError } from './output.ts'

function errorLines(text: string, line: number, column: number): readonly string[] {
  return describeError(new DecreeError('type_error', 'no', { position: { line, column } }), text).split('\n')
}

describe('an error with a source position', () => {
  test('is followed by its line and a caret', () => {
    expect(errorLines('get "a";\r\n\tget "😀" - 1;', 2, 10)).toEqual(['error: no', '\tget "😀" - 1;', '\t        ^'])
  })

  test('shows only the part of a long line around the position', () => {
    const text = `x = "${'a'.repeat(30_000)}" - 1; // ${'b'.repeat(30_000)}`
    const [, line = '', caret = ''] = errorLines(text, 1, text.indexOf('-') + 1)
    expect(line.length).toBeLessThan(110)
    expect(line.charAt(caret.indexOf('^'))).toBe('-')
  })

  test('gets no excerpt if the line does not exist or the message already has one', () => {
    expect(errorLines('get "a";', 7, 1)).toEqual(['error: no'])
    const error = new DecreeError('syntax_error', 'no\nx\n^', { position: { line: 1, column: 1 } })
    expect(describeError(error, 'x')).toBe('error: no\nx\n^')
  })
})
