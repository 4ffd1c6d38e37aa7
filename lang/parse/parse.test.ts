import { expect, test } from 'vitest'
import { parseDirectly } from '../testing/parse.ts'
import { parseShape, parseStatements } from './parse.ts'
import { scan } from './scan.ts'

const times = (count: number, text: (n: number) => string) => Array.from({ length: count }, (_, n) => text(n)).join('')

test.each([
  ['assignments', (n: number) => `a${n}.b${n}[${n}] += f${n}($p${n}, "${n}");`],
  ['maps', (n: number) => `put k${n} {m${n}: ${n}, get: $ttl, ttl: _${n}} ttl ${n};`],
  ['loops', (n: number) => `for k${n}, v${n} in $_${n} { put k${n} ${n}.5 }`],
])('statements that differ only in names and literals are parsed once: %s', (_, statement) => {
  const text = times(20, statement)
  expect(parseStatements(scan(text).shape, scan(statement(0)).tokens)).toEqual(parseDirectly(text))
})

test('the token limit applies to all distinct statements together', () => {
  const { shape } = scan('get "a"; put "a" 1; get "b";')
  expect(parseStatements(shape, 7)).toMatchObject({ type: 'tree' })
  expect(parseStatements(shape, 6)).toBeNull()
})

test.each([
  ['no semicolon after a map', 'get k; x = {a: 1} get k;'],
  ['no semicolon after a map that is valid at the end', 'x = {a: 1} get k; x = {a: 1}'],
  ['an else without an if', 'if x { } get k; else { }'],
  ['a semicolon in a list', 'get k; x = [1; 2]; get k;'],
  ['a wrong closing bracket', 'get k; x = [1, 2}; get k;'],
  ['an extra closing bracket', 'get k; } get k; { get k;'],
  ['an empty statement', 'get k;; get k;'],
])('splitting neither hides nor moves a syntax error: %s', (_, text) => {
  const { shape } = scan(text)
  expect(parseStatements(shape)).toBeNull()
  expect(parseShape({ type: 'parse', shape })).toEqual({ ...parseDirectly(text), type: 'fault' })
})
