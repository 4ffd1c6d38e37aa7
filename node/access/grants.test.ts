import { expect, it } from 'vitest'
import { isGrant } from './grants.ts'

it('a grant names one program, or all programs of one module', () => {
  const invalid = ['', '*', '*.*', 'bank', 'bank.', 'bank.t*', 'a.b.c', '1a.b', 'a.b\n', `${'a'.repeat(65)}.b`]
  expect(['bank.transfer', 'bank.*', ...invalid].filter(isGrant)).toEqual(['bank.transfer', 'bank.*'])
})
