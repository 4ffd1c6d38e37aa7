import { BinaryWriter } from '@bufbuild/protobuf/wire'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { encodedBy, encodeToSharedBuffer } from './encode.ts'
import { WireWriter } from './writer.ts'

type Write = (writer: BinaryWriter) => unknown

const uint32 = fc.nat({ max: 2 ** 32 - 1 })
const signed = fc.oneof(
  fc.integer(),
  fc.maxSafeInteger(),
  fc.bigInt(-300n, 300n),
  fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n),
)
const unsigned = fc.oneof(fc.nat(), fc.maxSafeNat(), fc.bigInt(0n, 2n ** 64n - 1n))
const text = fc.oneof(
  fc.string({ maxLength: 200, size: 'max' }),
  fc.string({ unit: 'binary', maxLength: 100, size: 'max' }),
  fc.constantFrom('\ud800', 'a\udc00b'.repeat(30)),
)
const bytes = fc.oneof(
  fc.uint8Array(),
  fc.nat(40_000).map((length) => new Uint8Array(length).fill(length)),
)

function field<T>(values: fc.Arbitrary<T>, write: (writer: BinaryWriter, value: T) => unknown): fc.Arbitrary<Write> {
  return values.map((value) => (writer) => write(writer, value))
}

const { message } = fc.letrec<{ message: Write; field: Write }>((tie) => ({
  message: field(fc.array(tie('field'), { maxLength: 5 }), (writer, fields) => fields.map((write) => write(writer))),
  field: fc.oneof(
    { maxDepth: 4 },
    field(uint32, (writer, value) => writer.uint32(value).fixed32(value)),
    field(fc.integer(), (writer, value) => writer.int32(value).sint32(value).sfixed32(value)),
    field(unsigned, (writer, value) => writer.uint64(value).fixed64(value)),
    field(signed, (writer, value) => writer.int64(value).sint64(value).sfixed64(value)),
    field(fc.float({ noNaN: true }), (writer, value) => writer.float(value).double(value / 3)),
    field(fc.boolean(), (writer, value) => writer.tag(7, 0).bool(value)),
    field(text, (writer, value) => writer.string(value)),
    field(bytes, (writer, value) => writer.bytes(value)),
    { weight: 3, arbitrary: field(tie('message'), (writer, write) => [write(writer.fork()), writer.join()]) },
  ),
}))

test('writes the same bytes as BinaryWriter, and never overwrites earlier messages', () => {
  fc.assert(
    fc.property(fc.array(fc.tuple(message, fc.boolean())), (messages) => {
      const writer = new WireWriter()
      const written = messages.map(([write, isShared]) => {
        const plain = new BinaryWriter()
        write(plain)
        write(writer)
        return [isShared ? writer.finishShared() : writer.finish(), plain.finish()] as const
      })
      for (const [own, plain] of written) expect(Buffer.compare(own, plain)).toBe(0)
    }),
    { numRuns: 300 },
  )
})

test.each<Write>([
  (writer) => writer.uint32(-1),
  (writer) => writer.uint32(2 ** 32),
  (writer) => writer.uint64(-1),
  (writer) => writer.uint64(0.5),
  (writer) => writer.sint64(2n ** 63n),
])('rejects a number that does not fit, and discards the partial message: %s', (write) => {
  for (const encode of [encodedBy, encodeToSharedBuffer]) {
    expect(() => encode((writer) => write(writer.uint32(10).fork()))).toThrow()
    expect(encode((writer) => writer.bool(true))).toEqual(Uint8Array.of(1))
  }
})
