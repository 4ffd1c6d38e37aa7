import { expect, it } from 'vitest'
import { appendChecksum, verifyChecksum } from './checksum.ts'

const KEY = Buffer.from('key')

it('computes the same checksum for an empty value whether or not its buffer was accessed', () => {
  const value = new Uint8Array()
  const before = appendChecksum('entries', KEY, value)
  expect(value.buffer.byteLength).toBe(0)
  expect(appendChecksum('entries', KEY, value)).toEqual(before)
  expect(verifyChecksum('entries', KEY, before)).toHaveLength(0)
})

it('accepts the checksum 0 that older versions stored for empty values, but no other wrong checksum', () => {
  const sealed = appendChecksum('entries', KEY, new Uint8Array())
  expect(verifyChecksum('entries', KEY, Buffer.concat([sealed.subarray(0, 2), Buffer.alloc(4)]))).toHaveLength(0)
  expect(verifyChecksum('entries', KEY, Buffer.concat([sealed.subarray(0, 2), Buffer.alloc(4, 1)]))).toBeNull()
  const filled = Buffer.concat([Buffer.from('x'), sealed.subarray(0, 2), Buffer.alloc(4)])
  expect(verifyChecksum('entries', KEY, filled)).toBeNull()
})
