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
])('%s can become %s', (before, after) => {
  expect(breakingChanges(exported(before), exported(after))).toEqual([])
})

test.each([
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
