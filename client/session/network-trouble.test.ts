import { expect, it } from 'vitest'
import { plainTrouble } from './network-trouble.ts'

it('explains a failed connection whose cause grpc-js does not know', () => {
  const detailsOf = (error: unknown) => `No connection established. Last error: ${error}. Resolution note: `
  for (const cause of [null, undefined, ''])
    expect(plainTrouble(detailsOf(cause))).toBe('the connection closed before the server responded')
  expect(plainTrouble(detailsOf('Error: odd'))).toBe('odd')
})
