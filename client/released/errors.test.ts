import { expect, test } from 'vitest'
import { legacySubject } from './errors.ts'

test.each([
  ['limit_exceeded', 'a key of 2000 bytes exceeds keyBytesMax, which is 1024', 'keyBytesMax'],
  ['limit_exceeded', 'the disk is full', undefined],
  ['unknown_parameter', 'the program names no parameter $b; it names $a', 'b'],
  ['not_allowed', 'this cluster can only be used with an access token', 'token'],
  ['not_allowed', 'the access token is not valid: it was revoked, has expired, or never existed', 'token'],
  ['not_allowed', 'the access token may not read "the access token is not valid"', undefined],
  ['not_allowed', 'This node hears no leader, and does not know the access token.', 'token'],
] as const)('an older node\'s %s error "%s" has the subject %s', (code, message, subject) => {
  expect(legacySubject(code, message)).toBe(subject)
})
