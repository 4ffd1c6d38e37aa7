import { expect, test } from 'vitest'
import { compileModule } from '../../../lang/module/module.ts'
import { breakingChanges } from './breaking-changes.ts'

const exported = (signature: string) => compileModule(`module m; export program ${signature} { abort 1; }`).programs

test.each([
  ['f(a: int, b: {x: int, y: bool})', 'f(b: {y: bool, x: int}, a: int)'],
  ['f(a: int)', 'f(a: int?, b: string?)'],
  ['f(a: [{x: int}])', 'f(a: [{x: int, y: int?}])'],
  ['f(): {x: int}?', 'f(): {x: int, y: int}'],
  ['f()', 'f(): int'],
  ['f(a: "x" | "y"): string', 'f(a: "z" | "y" | "x"): "x" | "y"'],
  ['f(a: "x" | "y"): "x" | "y" | "z"', 'f(a: string): "x" | "y"'],
  ['f(a: int?, b: {x: int})', 'f(a: int = 1, b: {x: int = 0, y: int = 0}, c: int = 2)'],
  ['f(): {x: int = 0}', 'f(): {x: int, y: int = 1}'],
  ['f(a: {k: "a"})', 'f(a: {k: "b", n: int} | {k: "a"})'],
  ['f(a: {n: int})', 'f(a: {k: "b"} | {k: "a" = "a", n: int})'],
  ['f(): {k: "a"} | {k: "b"} | {k: "c"}', 'f(): {k: "b", n: int} | {k: "a"}'],
])('%s can become %s', (before, after) => {
  expect(breakingChanges(exported(before), exported(after))).toEqual([])
})

test.each([
  ['f(a: int = 1)', 'f(a: int)', 'the parameter a changes'],
  ['f(a: {x: int = 1})', 'f(a: {x: int})', 'the parameter a changes'],
  ['f(): {x: int}', 'f(): {y: int = 1}', 'the result changes'],
  ['f(): {k: "a"} | {k: "b"}', 'f(): {k: "a"} | {k: "b"} | {k: "c"}', 'the result changes'],
  ['f(): {k: "a", n: int} | {k: "b"}', 'f(): {k: "a"} | {k: "b", n: int}', 'the result changes'],
  ['f(a: {k: "a"} | {k: "b"})', 'f(a: {k: "a"})', 'the parameter a changes'],
  ['f()', 'g()', 'the program is removed'],
  ['f(a: int?)', 'f()', 'the parameter a is removed'],
  ['f()', 'f(a: int)', 'the new parameter a is required'],
  ['f(a: int?)', 'f(a: int)', 'the parameter a changes from int? to int'],
  ['f(a: [int])', 'f(a: [float])', 'the parameter a changes from [int] to [float]'],
  ['f(a: [int])', 'f(a: {[string]: int})', 'the parameter a changes'],
  ['f(a: {x: int, y: int?})', 'f(a: {x: int})', 'the parameter a changes'],
  ['f(a: {x: int})', 'f(a: {x: int, y: int})', 'the parameter a changes'],
  ['f(): int', 'f(): int?', 'the result changes from int to int?'],
  ['f(): {x: int, y: int}', 'f(): {x: int}', 'the result changes'],
  ['f(): {x: int, y: int?}', 'f(): {x: int}', 'the result changes'],
  ['f(): [{x: {y: int?}}]?', 'f(): [{x: {z: int?}}]?', 'the result changes'],
  ['f(a: string)', 'f(a: "x" | "y")', 'the parameter a changes'],
  ['f(a: "x" | "y")', 'f(a: "x" | "z")', 'the parameter a changes'],
  ['f(): "x" | "y"', 'f(): "x" | "y" | "z"', 'the result changes'],
  ['f(): int', 'f()', 'the result is removed'],
])('%s cannot become %s', (before, after, reason) => {
  expect(breakingChanges(exported(before), exported(after))).toEqual([expect.stringContaining(`f: ${reason}`)])
})
