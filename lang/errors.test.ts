import { describe, expect, test } from 'vitest'
import { compile } from './index.ts'
import { excerptAt, offsetAt, positionAt } from './source.ts'
import { errorOf } from './testing/errors.ts'
import { Memory } from './testing/memory.ts'

const firstLine = (text: string): string => errorOf(() => compile(text)).message.split('\n')[0] ?? ''

describe('a compile error', () => {
  test('includes the position, the expected tokens, the source line and a caret', () => {
    const error = errorOf(() => compile('get "a";\n\tput "😀" ;\nget "b";'))
    expect(error).toMatchObject({ code: 'syntax_error', position: { line: 2, column: 10 } })
    expect(error.message).toBe('expected an expression, found ";" (line 2, column 10)\n\tput "😀" ;\n\t        ^')
  })

  test.each([
    [
      'put "a" "b" get "c"',
      'expected ";" or an operator, found "get"; the previous statement needs a semicolon (line 1, column 13)',
    ],
    ['if true { break }', 'break is only allowed inside a for loop (line 1, column 11)'],
    [
      'put "a" "b" "c";',
      'expected ";" or an operator, found a string; see docs/tour.md for the syntax (line 1, column 13)',
    ],
    ['delete "n".x;', 'expected ";", found "."; a computed key needs parentheses (line 1, column 11)'],
    [
      'delete n.x;',
      'expected ";", found "."; a computed key needs parentheses; to remove a field from a map, use unset(map, k) (line 1, column 9)',
    ],
    [
      'get "a" + "b";',
      'expected ";", found "+"; a get statement takes only a key; use parentheses for a computed key, and return for a value (line 1, column 9)',
    ],
    [
      'get get "a";',
      'expected a key, found "get", which is a reserved word; see docs/tour.md for the syntax (line 1, column 5)',
    ],
    [
      'x == "a";',
      'this statement cannot continue with "=="; the assignment operators are =, += and -= (line 1, column 3)',
    ],
    ['foo', '"foo" is not a statement; see docs/tour.md for the syntax (line 1, column 1)'],
    [
      'version = "a";',
      'expected a statement, found "version", which is a reserved word; choose another name (line 1, column 1)',
    ],
    [
      'scan "a";',
      'expected a statement, found "scan", which is a reserved word; assign or return the value (line 1, column 1)',
    ],
    ['if true { ', 'expected "}" or a statement, found the end of the program (line 1, column 11)'],
    ['if get "a" = "b" { }', 'expected "{" or an operator, found "="; to compare, write == (line 1, column 12)'],
    [
      'x = true == true == true;',
      'comparisons do not chain; put one in parentheses, or join them with && (line 1, column 18)',
    ],
    ['x = "a', 'this string has no closing quote (line 1, column 5)'],
    ['get "a"; /*', 'this comment has no closing */ (line 1, column 10)'],
    ['x = “a”;', 'strings need straight quotes (line 1, column 5)'],
    ['x = "\\ud83d";', 'this string contains half of a surrogate pair, which is not a character (line 1, column 5)'],
    [
      'put "a" b;',
      'the variable "b" is never assigned in the program; a string needs quotes, and a parameter begins with $ (line 1, column 9)',
    ],
    ['put "" "b";', 'a key must not be empty (line 1, column 5)'],
  ])('describes the problem in %j', (text, message) => {
    expect(firstLine(text)).toBe(message)
  })

  test.each([
    ['exists "a";', 'assign or return the value'],
    ['if true { version "a"; }', 'assign or return the value'],
    ['null;', 'assign or return the value'],
    ['$key;', 'assign or return the value'],
    ['$key = 1;', 'a parameter cannot be assigned'],
    ['get user:1;', 'a literal key needs quotes'],
    ['put user/1 "x";', 'a literal key needs quotes'],
    ['put name: "x";', 'write put key value, with nothing between them'],
    ['if get a: { }', 'the body needs braces'],
    ['return {a: 1, "b"};', 'a field is written name: value'],
    ['-- a comment', 'a comment begins with //'],
    ['return 1 }', 'there is no block to close'],
  ])('suggests a fix for %j', (text, advice) => {
    expect(firstLine(text)).toContain(`${advice} (line 1`)
  })

  test('trims a long source line to the text around the error', () => {
    const { message } = errorOf(() => compile(`put "${'x'.repeat(200)}" ; // ${'y'.repeat(200)}`))
    const [, line = '', caret = ''] = message.split('\n')
    expect(line).toMatch(/^…x+" ; \/\/ y+…$/)
    expect(line.charAt(caret.indexOf('^'))).toBe(';')
    expect(line.length).toBeLessThan(110)
  })
})

test.each([
  'WORD = 1; x = WORDx;',
  'x = WORD + WORD;',
  'WORD',
  'WORD *= 1;',
  'WORD(1);',
  'WORD.a *= 1;',
  'x = WORD(1);',
  'x = [1].WORD;',
  'x = null; x = x.WORD;',
  'x = WORD.a(1);',
  'x = 1 WORD 2;',
  'x = not WORD;',
  'put WORD 1;',
  'get WORD.a;',
  'x = {WORD: 1, WORD: 2};',
  'x = {(1): 1, WORD 2};',
  'x = 1WORD;',
  'x = "\\WORD";',
  'for WORD of [1] { }',
  'x = $WORD;',
  'x = -"WORD";',
  'x = 1 + "WORD";',
  'x = int("WORD");',
  'x = json("WORD");',
  'x = json("[\\"WORD\\" 1]");',
  'x = json("{\\"WORD\\": 1, \\"WORD\\": 1}");',
  'put "WORD" 1;',
  'x = "a" + "WORD"; get x;',
  'x = 1111WORD;',
])('the error for %s stays short even if WORD is very long', (template) => {
  const text = template.replaceAll('WORD', 'word'.repeat(500))
  const [line = ''] = errorOf(() => new Memory().run(text)).message.split('\n')
  expect(line.length).toBeLessThan(200)
})

describe('a run-time error', () => {
  test('includes the position and the operand types, but no source excerpt', () => {
    const error = errorOf(() => new Memory().run('n = $n;\nput "k" "a" + n;', { n: 1n }))
    expect(error).toMatchObject({ code: 'type_error', position: { line: 2, column: 13 } })
    expect(error.message).toBe('cannot add string and int; write str(n) to join (line 2, column 13)')
  })

  test.each([
    ['if $p { }', 'the condition of if must be a bool, not int; compare it, as in n != 0 (line 1, column 4)'],
    ['x = true && $p;', 'an operand of && must be a bool, not int; compare it, as in n != 0 (line 1, column 13)'],
    ['x = !$p;', 'the operand of ! must be a bool, not int; compare it, as in n == 0 (line 1, column 6)'],
    ['x = "😀" + "😀" + $p;', 'cannot add string and int; write str(n) to join (line 1, column 15)'],
    ['x = $p; get x;', 'a key must be a string, not int (line 1, column 13)'],
    ['get $p;', 'the parameter $p is a key, which must be a string, not int (line 1, column 5)'],
    ['x = $p;\n  x = $q;', 'the parameter $q is missing (line 2, column 7)'],
  ])('describes the problem in %j', (text, message) => {
    expect(errorOf(() => new Memory().run(text, { p: 1n })).message).toBe(message)
  })

  test('names the exceeded limit, its value and the requested amount', () => {
    const error = errorOf(() => new Memory().run('get "a"; get "b";', {}, { costMax: 30 }))
    const advice =
      'the program does too much (--profile shows where); split it into several transactions; see docs/recipes.md#pagination'
    expect(error.message).toBe(`a cost of 52 exceeds costMax, which is 30: ${advice} (line 1, column 10)`)
    expect(error.limit).toEqual({ name: 'costMax', bound: 30, asked: 52 })
  })

  test('suggests paging if a scan reads too much', () => {
    const memory = new Memory()
    memory.run('for n in ["a", "b", "c"] { put n n; }')
    const advice = 'read fewer entries at a time, with scan prefix after key limit n'
    expect(errorOf(() => memory.run('return scan "";', {}, { costMax: 60 })).message).toContain(advice)
  })
})

test('offsetAt is the inverse of positionAt', () => {
  const text = 'a😀b\r\n\nc'
  for (const offset of [0, 1, 3, 4, 6, 7, text.length]) expect(offsetAt(text, positionAt(text, offset))).toBe(offset)
  expect(offsetAt(text, { line: 4, column: 1 })).toBeUndefined()
  expect(offsetAt(text, { line: 3, column: 99 })).toBe(text.length)
})

test('a lone carriage return terminates both a line and a comment', () => {
  const text = '// why\rput "a" 1;\r\rget'
  expect(positionAt(text, text.length)).toEqual({ line: 4, column: 4 })
  expect(offsetAt(text, { line: 4, column: 4 })).toBe(text.length)
  expect(errorOf(() => compile(text)).message).toMatch(/ \(line 4, column 4\)\nget\n {3}\^$/)
})

test('columns count code points, and line feeds separate lines', () => {
  const text = 'a😀b\r\n\nc'
  expect(positionAt(text, 3)).toEqual({ line: 1, column: 3 })
  expect(positionAt(text, 6)).toEqual({ line: 2, column: 1 })
  expect(positionAt(text, 7)).toEqual({ line: 3, column: 1 })
  expect(positionAt(text, text.length)).toEqual({ line: 3, column: 2 })
  expect(excerptAt(text, 3)).toBe('a😀b\n  ^')
  expect(excerptAt(text, text.length)).toBe('c\n ^')
  expect(excerptAt('a\u001b[31m\ud800;', 7)).toBe('a\ufffd[31m\ufffd;\n       ^')
})
