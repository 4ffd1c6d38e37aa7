import type { BinaryWriter } from '@bufbuild/protobuf/wire'
import { WireWriter } from './writer.ts'

/** The encoder of a message type in the generated code. */
interface Codec<T> {
  encode(message: T, writer: BinaryWriter): BinaryWriter
}

type Write = (writer: BinaryWriter) => unknown

/**
 * Encodes a message. All calls share one writer, because creating one takes longer than encoding a small message. Its
 * buffer keeps the size of the largest message so far.
 */
export function encoded<T>(codec: Codec<T>, message: T): Uint8Array {
  return encodedBy((writer) => codec.encode(message, writer))
}

/** Like `encoded`, for data that `write` writes. `write` must not call any of these functions. */
export function encodedBy(write: Write): Uint8Array {
  return written(OWN, write).finish()
}

/**
 * Like `encodedBy`, but quicker, for a message that is soon sent, written or copied. It is a view of memory that it shares with
 * others. So do not keep it for long, and do not transfer it to another thread.
 */
export function encodedBriefly(write: Write): Uint8Array {
  return written(SHARED, write).finishShared()
}

/** The bytes in memory of their own: a copy if they share theirs with others. */
export function unshared(bytes: Uint8Array): Uint8Array {
  return bytes.length < bytes.buffer.byteLength ? new Uint8Array(bytes) : bytes
}

function written(writer: WireWriter, write: Write): WireWriter {
  try {
    write(writer)
    return writer
  } catch (error) {
    writer.discard()
    throw error
  }
}

const OWN = new WireWriter()
const SHARED = new WireWriter()
