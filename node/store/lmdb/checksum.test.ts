import { expect, it } from 'vitest'
import { appendChecksum, verifyChecksum } from './checksum.ts'

const KEY = Buffer.from('key')

it('the seal of an empty value is the same, whether or not its buffer was read', () => {
  const value = new Uint8Array()
  const before = appendChecksum('entries', KEY, value)
  expect(value.buffer.byteLength).toBe(0)
  expect(appendChecksum('entries', KEY, value)).toEqual(before)
  expect(verifyChecksum('entries', KEY, before)).toHaveLength(0)
})

it('an empty value with the sum 0, as earlier versions may have stored it, is accepted; other wrong sums are not', () => {
  const sealed = appendChecksum('entries', KEY, new Uint8Array())
  expect(verifyChecksum('entries', KEY, Buffer.concat([sealed.subarray(0, 2), Buffer.alloc(4)]))).toHaveLength(0)
  expect(verifyChecksum('entries', KEY, Buffer.concat([sealed.subarray(0, 2), Buffer.alloc(4, 1)]))).toBeNull()
  const filled = Buffer.concat([Buffer.from('x'), sealed.subarray(0, 2), Buffer.alloc(4)])
  expect(verifyChecksum('entries', KEY, filled)).toBeNull()
})
