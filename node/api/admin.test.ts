import { expect, test } from 'vitest'
import { failed } from '../exec/requests.ts'
import { NotAllowed, tokensResponse } from './admin.ts'

test('a caller that loses its rights during a call gets a permission error, not an invalid request error', async () => {
  const denied = tokensResponse('a:1', failed('not_allowed', 'this cluster can only be used with an access token'))
  await expect(denied).rejects.toThrow(NotAllowed)
  const rejected = await tokensResponse('a:1', failed('invalid_argument', 'there is no token x'))
  expect(rejected).toEqual({ leader: 'a:1', why: 'there is no token x', temporary: false, tokens: [] })
})
