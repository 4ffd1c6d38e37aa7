import { describe, expect, test } from 'vitest'
import { SourceTextError } from '../errors.ts'
import { scan } from '../parse/scan.ts'

/** Tokenizes `text` and returns the message and offset of the resulting error. */
function scanError(text: string): readonly [string, number | undefined] {
  try {
    scan(text)
  } catch (error) {
    if (error instanceof SourceTextError) return [error.message, error.offset]
    throw error
  }
  return ['nothing', undefined]
}

describe('an unterminated string', () => {
  test('is reported at its opening quote', () => {
    expect(scanError('put "a" "x;')).toEqual(['this string has no closing quote', 8])
    expect(scanError('put "a" "x\\')).toEqual(['this string has no closing quote', 8])
    expect(scanError('put "a" "x\\"')).toEqual(['this string has no closing quote', 8])
  })

  test('mentions an earlier multi-line string as a possible cause', () => {
    const sentence = 'this string has no closing quote; or the string that begins in line 2 was meant to end there'
    expect(scanError('get "a";\nput "name" "ann;\nput "age" 40;')).toEqual([sentence, 34])
    const text = 'get "a";\nput "b" "c;\nput "d" "e";\nput "f" "g";'
    expect(scanError(text)).toEqual([sentence, text.lastIndexOf('"')])
    expect(scanError('/* "\n" */ put "a;')[0]).toBe('this string has no closing quote')
  })
})

describe('an invalid escape sequence', () => {
  const list = '(the escapes are \\" \\\' \\\\ \\/ \\b \\f \\n \\r \\t and \\u with four digits)'

  test.each([
    ['"C:\\dir"', `\\d is not a valid escape; for a backslash write \\\\ ${list}`, 3],
    ['"\\😀"', `\\😀 is not a valid escape; for a backslash write \\\\ ${list}`, 1],
    ['"\\\n"', `this is not a valid escape; for a backslash write \\\\ ${list}`, 1],
    ['"\\u12g4"', '\\u needs four hexadecimal digits', 1],
    ['"\\u123"', '\\u needs four hexadecimal digits', 1],
    ['"\\u12', '\\u needs four hexadecimal digits', 1],
    ['"\\U0041"', `\\U is not a valid escape; for a backslash write \\\\ ${list}`, 1],
  ])('%j is reported as: %s', (text, sentence, offset) => {
    expect(scanError(text)).toEqual([sentence, offset])
  })
})

describe('an invalid number is quoted in the message and reported at its first digit', () => {
  const general = 'a number consists of digits, with a decimal point or an exponent for a float'

  test.each([
    ['x = 1a;', `1a is not a valid number: ${general}`],
    ['x = 0x1F;', `0x1F is not a valid number: ${general}`],
    ['x = 1__000;', '1__000 is not a valid number: an underscore must be between two digits'],
    ['x = 1.5x;', `1.5x is not a valid number: ${general}`],
    ['x = 1e+;', `1e is not a valid number: ${general}`],
    ['x = 1.5e;', `1.5e is not a valid number: ${general}`],
    ['x = 007;', '007 is not a valid number: it begins with 0'],
    ['x = 00.5;', '00.5 is not a valid number: it begins with 0'],
    ['x = 01e5;', '01e5 is not a valid number: it begins with 0'],
    [`x = 1${'a'.repeat(5_000)};`, `1${'a'.repeat(29)}… is not a valid number: ${general}`],
  ])('%s', (text, sentence) => {
    expect(scanError(text)).toEqual([sentence, 4])
  })
})

test.each([
  ['#', 'the character # (U+0023) is allowed only in strings and comments; a comment begins with //'],
  ['é', 'the character é (U+00E9) is allowed only in strings and comments; names are made of A-Z, a-z, 0-9 and _'],
  ['\u0301', 'the character U+0301 is allowed only in strings and comments; names are made of A-Z, a-z, 0-9 and _'],
  ['\u00a0', 'a special space (U+00A0) is allowed only in strings and comments; write an ordinary one'],
  ['\u2028', 'a special space (U+2028) is allowed only in strings and comments; write an ordinary one'],
  ['\u200b', 'the invisible character U+200B is allowed only in strings and comments; delete it'],
  ['\ufeff', 'the invisible character U+FEFF is allowed only in strings and comments; delete it'],
  ['@', 'the character @ (U+0040) is allowed only in strings and comments'],
  ['😀', 'the character 😀 (U+1F600) is allowed only in strings and comments'],
  ['\u000b', 'the character U+000B is allowed only in strings and comments'],
  ['“', 'strings need straight quotes'],
  ['\ud83d', 'the program contains half of a surrogate pair, which is not a character'],
])('the invalid character %j is reported as: %s', (character, sentence) => {
  expect(scanError(`x = ${character}1;`)).toEqual([sentence, 4])
})
