import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { keyOfBytes } from './dkv.ts'

describe('DKV key mapping', () => {
  it.each([
    ['hello', 'hello'],
    ['Zürich/1', 'Zürich/1'],
    ['\ufeffa', '\ufeffa'],
    ['$bytes:', '$bytes:JGJ5dGVzOg'],
    ['a\0', '$bytes:YQA'],
  ])('maps %j to %j', (text, key) => {
    expect(keyOfBytes(Buffer.from(text))).toBe(key)
  })

  it('encodes a key that is not valid UTF-8', () => {
    expect(keyOfBytes(Buffer.from([0xff, 0xfe]))).toBe('$bytes:__4')
  })

  it('never maps distinct keys to the same Decree key', () => {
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
