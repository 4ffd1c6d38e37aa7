import fc from 'fast-check'
import { expect, it } from 'vitest'
import { Unread } from './unread.ts'

it('returns the bytes in order, without overwriting the source buffers or earlier reads', () => {
  const steps = fc.array(fc.record({ chunk: fc.uint8Array({ maxLength: 30 }), read: fc.nat(40) }), { maxLength: 30 })
  fc.assert(
    fc.property(steps, (given) => {
      const unread = new Unread()
      const reads: Buffer[] = []
      const framed = (chunk: Uint8Array) => Buffer.concat([Buffer.of(1), chunk, Buffer.alloc(50, 2)])
      const sources = given.map(({ chunk, read }) => {
        const source = framed(chunk)
        unread.add(source, 1, 1 + chunk.length)
        const count = Math.min(read, unread.length)
        reads.push(unread.bytes.subarray(unread.start, unread.start + count))
        unread.skip(count)
        return source
      })
      const all = Buffer.concat([...reads, unread.bytes.subarray(unread.start, unread.end)])
      expect(all).toEqual(Buffer.concat(given.map(({ chunk }) => chunk)))
      expect(sources).toEqual(given.map(({ chunk }) => framed(chunk)))
    }),
  )
})
