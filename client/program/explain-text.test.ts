import { expect, test } from 'vitest'
import { explain } from '../../lang/tools/explain.ts'
import { describeExplanation, explanationRows } from './explain-text.ts'

test('prints a paragraph for each exported program of a module', () => {
  const text = describeExplanation(explain('module m; export program a() {} export program b(n: int) { put "k" n; }'))
  expect(text).toMatch(/^module: +m\n/)
  expect(text).toContain('\n\nprogram:    a()\nkind:       only reads\n')
  expect(text).toContain('\n\nprogram:    b(n: int)\nkind:       can write\nwrites:     "k"\n')
  expect(text).not.toContain('$n')
})

test('no keys or costs are shown for a stored program', () => {
  expect(explanationRows(explain('call bank.transfer'))).toEqual([['kind', 'calls the stored program bank.transfer']])
})

test('names the indexes that a program reads, and says that their upkeep is extra', () => {
  const text = describeExplanation(
    explain(`module m; key k("k", id: int): {a: int}; index byA of k(a);
      program drop() { delete scan byA(1); } export program p() { drop(); }`),
  )
  expect(text).toContain('indexes:    byA; needs read access')
  expect(text).toContain('; the upkeep of indexes is extra')
})
