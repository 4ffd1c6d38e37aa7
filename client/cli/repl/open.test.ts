import { expect, test } from 'vitest'
import { findUnclosedConstruct } from './open.ts'

test.each([
  ['put "a', 'the string of line 1'],
  ['get "a";\nput "a" "b\n\n', 'the string of line 2'],
  ['put "a\\"', 'the string of line 1'],
  ['/* a "b" {', 'the comment of line 1'],
  [`put 'a"`, 'the string of line 1'],
  ['x = $"a{b', 'the template of line 1'],
  ['x = $"a{b}c{d} e', 'the string of line 1'],
  ['x = [$"{a}{{",', '[ of line 1'],
  ['module bank;', 'the module'],
  ['module bank; program helper() {}', 'the module'],
  ['/*/', 'the comment of line 1'],
  ['if a {\n  put "a" 1;', '{ of line 1'],
  ['x = [1,\n  f(2), (', '( of line 2'],
])('%j needs more input: %s is unclosed', (text, what) => {
  expect(findUnclosedConstruct(text)).toBe(what)
})

test.each([
  'get "a";',
  'get "a"',
  'if a { put "}" "{"; } // {',
  '/* { */',
  `x = $'{a}{ {b: "'"}.b }{{';`,
  'module bank; export program a() {}',
  'call bank.transfer',
  '// "',
  // No further input could turn the following cases into valid programs.
  'if # {',
  'x = $"{a)',
  'if a ) {',
  'f([)',
  `if a { ${'x = 1; '.repeat(3_000)}`,
])('%j needs no more input', (text) => {
  expect(findUnclosedConstruct(text)).toBeUndefined()
})
