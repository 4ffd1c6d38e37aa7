import { expect, it } from 'vitest'
import { describeConnectError } from './connect-errors.ts'

it('explains a connection failure for which grpc-js reports no cause', () => {
  const detailsOf = (error: unknown) => `No connection established. Last error: ${error}. Resolution note: `
  for (const cause of [null, undefined, ''])
    expect(describeConnectError(detailsOf(cause))).toBe('the connection closed before the server responded')
  expect(describeConnectError(detailsOf('Error: odd'))).toBe('odd')
})
