import { BinaryReader, BinaryWriter } from '@bufbuild/protobuf/wire'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { WireReader } from './reader.ts'

/**
 * Drops the last `cut` bytes of the input, and runs `read` on the rest. Returns the result and the number of bytes
 * consumed, or 'refused' if `read` throws. The reader is given a view into a larger buffer, to expose out-of-bounds
 * reads.
 */
function outcome<R extends BinaryReader>(
  Reader: new (bytes: Uint8Array) => R,
  bytes: Uint8Array,
  cut: number,
  read: (reader: R) => unknown,
) {
  const reader = new Reader(Uint8Array.from([7, ...bytes, 7]).subarray(1, Math.max(1, 1 + bytes.length - cut)))
  try {
    return { value: read(reader), pos: reader.pos }
  } catch {
    return 'refused'
  }
}

const cuts = fc.constantFrom(0, 0, 0, 1, 2)

test('count() matches the base class, but rejects unsafe integers', () => {
  const powers = fc.tuple(fc.bigInt(0n, 63n), fc.bigInt(-1n, 1n)).map(([bits, more]) => 2n ** bits + more)
  fc.assert(
    fc.property(fc.oneof(powers, fc.bigInt(0n, 2n ** 50n)), cuts, (value, cut) => {
      const bytes = new BinaryWriter().uint64(value).finish()
      const expected = outcome(BinaryReader, bytes, cut, (reader) => Number(reader.uint64()))
      expect(outcome(WireReader, bytes, cut, (reader) => reader.count())).toEqual(
        value > Number.MAX_SAFE_INTEGER ? 'refused' : expected,
      )
    }),
    { numRuns: 2_000 },
  )
})

test('string() matches the base class, even for invalid UTF-8', () => {
  const text = fc.string({ unit: 'binary', maxLength: 100, size: 'max' })
  const contents = fc.oneof(
    text.map((each) => Buffer.from(each)),
    text.map((each) => Buffer.from(`\ufeff${each}`)),
    fc.uint8Array({ maxLength: 200, size: 'max' }),
  )
  fc.assert(
    fc.property(contents, cuts, fc.boolean(), (content, cut, strict) => {
      const bytes = new BinaryWriter().bytes(content).finish()
      const read = (reader: BinaryReader) => reader.string(strict)
      expect(outcome(WireReader, bytes, cut, read)).toEqual(outcome(BinaryReader, bytes, cut, read))
    }),
    { numRuns: 2_000 },
  )
})
