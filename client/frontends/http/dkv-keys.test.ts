import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { keyOfBytes } from './dkv.ts'

describe('a key of DKV', () => {
  it.each([
    ['hello', 'hello'],
    ['Zürich/1', 'Zürich/1'],
    ['\ufeffa', '\ufeffa'],
    ['$bytes:', '$bytes:JGJ5dGVzOg'],
    ['a\0', '$bytes:YQA'],
  ])('%j is %j in Decree', (text, key) => {
    expect(keyOfBytes(Buffer.from(text))).toBe(key)
  })

  it('that is no UTF-8 has a key, too', () => {
    expect(keyOfBytes(Buffer.from([0xff, 0xfe]))).toBe('$bytes:__4')
  })

  it('shares its key in Decree with no other', () => {
    const bytes = fc.oneof(
      fc.uint8Array({ maxLength: 4 }).map((array) => Buffer.from(array)),
      fc.uint8Array({ maxLength: 4 }).map((array) => Buffer.from(keyOfBytes(Buffer.from(array)))),
    )
    fc.assert(
      fc.property(bytes, bytes, (a, b) => {
        expect(keyOfBytes(a) === keyOfBytes(b)).toBe(a.equals(b))
      }),
    )
  })
})
