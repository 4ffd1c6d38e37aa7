import { expect, test } from 'vitest'
import { compileModule } from '../index.ts'

test.each([
  ['a.cents += 1; return a;', true],
  ['return a.cents;', true],
  ['if a.cents < 1 { abort "poor"; } a.cents -= 1; return a;', true],
  ['check(a); return merge(a, {cents: 0});', true],
  ['if a.cents < 1 { abort "poor"; } return a;', false],
  ['check(a); return a.cents;', false],
  ['return get "a" ?? abort a.cents;', false],
  ['a.cents += 1; save(a); return a;', false],
  ['log(a);', false],
])('dropping the result of {%s} is reported: %s', (body, isReported) => {
  const { findings, errors } = compileModule(`module m; type A = {cents: int};
    program check(a: A) { if a.cents < 0 { abort "negative"; } }
    program save(a: A) { put "a" a; }
    program helper(a: A) { ${body} }
    export program f(a: A) { helper(a); }`)
  expect([findings.map(({ rule }) => rule), errors.length]).toEqual([isReported ? ['unused-result'] : [], 0])
})

test.each([
  ['return {cents: a.cents + 1};', true],
  ['b = a; b.cents += 1; return b;', true],
  ['return set(a, "cents", 1);', true],
  ['b = merge(a, {cents: 1}); return b;', true],
  ['return a;', false],
])('dropping a record of the type of a parameter after {%s} is reported: %s', (body, isReported) => {
  const { findings } = compileModule(`module m; type A = {cents: int};
    program helper(a: A): A { if a.cents < 0 { abort "negative"; } ${body} }
    export program f(a: A) { helper(a); }`)
  expect(findings.map(({ rule }) => rule)).toEqual(isReported ? ['unused-result'] : [])
})

test('a program that parses its argument is a validation', () => {
  const source = 'module m; program valid(t: string): int { return time(t); } export program f(t: string) { valid(t); }'
  expect(compileModule(source).findings).toEqual([])
})
