import type { BinaryReader, BinaryWriter } from '@bufbuild/protobuf/wire'

/**
 * An encoded `decree.v1.Value`. All generated messages hold values in this form, so that a value is only decoded by the
 * code that needs its contents. Decoding a message does not validate its values.
 *
 * A value in a decoded message is a view of the message's buffer. Copy the value (see `unshared`) if you keep it for a
 * long time or if the buffer will be reused.
 */
export type WireValue = Uint8Array

export type Value = WireValue

/** Generated code imports this in place of the codec for `decree/v1/value.proto`; see `scripts/protos.mjs`. */
export const Value = {
  encode(value: WireValue, writer: BinaryWriter): BinaryWriter {
    return writer.raw(value)
  },

  decode(reader: BinaryReader, length: number): WireValue {
    const start = reader.pos
    if (start + length > reader.len) throw new RangeError('premature EOF')
    reader.pos += length
    // biome-ignore lint/complexity/useLiteralKeys: the reader has no public way to take bytes whose length it has already read.
    const source: Uint8Array = reader['buf']
    return source.subarray(start, reader.pos)
  },
}
