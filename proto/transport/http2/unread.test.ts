import fc from 'fast-check'
import { expect, it } from 'vitest'
import { Unread } from './unread.ts'

it('returns the bytes in order, without overwriting the source buffers or earlier reads', () => {
  const steps = fc.array(fc.record({ piece: fc.uint8Array({ maxLength: 30 }), read: fc.nat(40) }), { maxLength: 30 })
  fc.assert(
    fc.property(steps, (given) => {
      const unread = new Unread()
      const reads: Buffer[] = []
      const framed = (piece: Uint8Array) => Buffer.concat([Buffer.of(1), piece, Buffer.alloc(50, 2)])
      const sources = given.map(({ piece, read }) => {
        const source = framed(piece)
        unread.add(source, 1, 1 + piece.length)
        const count = Math.min(read, unread.length)
        reads.push(unread.bytes.subarray(unread.start, unread.start + count))
        unread.skip(count)
        return source
      })
      const all = Buffer.concat([...reads, unread.bytes.subarray(unread.start, unread.end)])
      expect(all).toEqual(Buffer.concat(given.map(({ piece }) => piece)))
      expect(sources).toEqual(given.map(({ piece }) => framed(piece)))
    }),
  )
})
