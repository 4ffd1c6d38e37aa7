import type { BinaryWriter } from '@bufbuild/protobuf/wire'
import { WireWriter } from './writer.ts'

/** A generated protobuf encoder for messages of type `T`. */
interface Codec<T> {
  encode(message: T, writer: BinaryWriter): BinaryWriter
}

type Write = (writer: BinaryWriter) => unknown

/**
 * Encodes a message. All calls share one writer, because creating a writer takes longer than encoding a small message.
 * The trade-off is that the writer permanently keeps a buffer big enough for the largest message so far.
 */
export function encoded<T>(codec: Codec<T>, message: T): Uint8Array {
  return encodedBy((writer) => codec.encode(message, writer))
}

/**
 * Passes the shared writer to `write`, and returns a copy of the bytes written. `write` must not call this module's
 * encoding functions, because the writer is already in use.
 */
export function encodedBy(write: Write): Uint8Array {
  return writeOrDiscard(COPYING_WRITER, write).finish()
}

/**
 * Like `encodedBy`, but faster. The result is a view of a buffer shared with other messages. Use the result promptly,
 * and do not retain it or transfer it to another thread.
 */
export function encodeToSharedBuffer(write: Write): Uint8Array {
  return writeOrDiscard(SHARED_WRITER, write).finishShared()
}

/** Returns a copy if `bytes` is a view into a larger buffer. Otherwise returns `bytes` itself. */
export function unshared(bytes: Uint8Array): Uint8Array {
  return bytes.length < bytes.buffer.byteLength ? new Uint8Array(bytes) : bytes
}

function writeOrDiscard(writer: WireWriter, write: Write): WireWriter {
  try {
    write(writer)
    return writer
  } catch (error) {
    writer.discard()
    throw error
  }
}

const COPYING_WRITER = new WireWriter()
const SHARED_WRITER = new WireWriter()
