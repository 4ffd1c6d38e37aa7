import { expect, test } from 'vitest'
import { isReordering } from './inherit.ts'

test.each([
  [{ payer: 'source' }, false],
  [{ payer: 'payee', payee: 'payer' }, true],
  [{ payer: 'target', payee: 'source' }, true],
])('the stored parts %o may have changed places: %s', (names, expected) => {
  expect(isReordering(new Map(Object.entries(names)))).toBe(expected)
})
