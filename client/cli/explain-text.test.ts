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
