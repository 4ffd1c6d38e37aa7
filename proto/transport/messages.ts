import { status } from '@grpc/grpc-js'
import { Unread } from './http2/unread.ts'

// The framing of gRPC messages within the data of an HTTP/2 stream.

/** Each message is preceded by a one-byte compression flag and a four-byte length. */
export const PREFIX_BYTES = 5

/**
 * Returns a new buffer that contains `reservedBytes` uninitialized bytes, then the gRPC prefix, and then the message.
 * The caller must fill in the reserved bytes.
 */
export function frameMessage(message: Uint8Array, reservedBytes = 0): Buffer {
  const framed = Buffer.allocUnsafe(reservedBytes + PREFIX_BYTES + message.length)
  framed[reservedBytes] = 0
  framed.writeUInt32BE(message.length, reservedBytes + 1)
  framed.set(message, reservedBytes + PREFIX_BYTES)
  return framed
}

/** Returns the gRPC prefix for a message of this length. */
export function messagePrefix(length: number): Buffer {
  const prefix = Buffer.alloc(PREFIX_BYTES)
  prefix.writeUInt32BE(length, 1)
  return prefix
}

/** The status for a message that is compressed (INTERNAL) or too large (RESOURCE_EXHAUSTED). */
export class InvalidMessage {
  readonly code: status
  readonly details: string

  constructor(code: status, details: string) {
    this.code = code
    this.details = details
  }
}

/**
 * Splits a byte stream into messages, in linear time. Callers may keep a returned message, because the reader never
 * reuses that memory.
 */
export class MessageReader {
  readonly #messageBytesMax: number
  readonly #unread = new Unread()

  constructor(messageBytesMax = Number.POSITIVE_INFINITY) {
    this.#messageBytesMax = messageBytesMax
  }

  get unreadBytes(): number {
    return this.#unread.length
  }

  /** Appends the bytes of `source` from `start` to `end`. */
  add(source: Buffer, start = 0, end = source.length): void {
    this.#unread.add(source, start, end)
  }

  /**
   * Removes and returns the next message, or returns null if it is incomplete. If the message's prefix is invalid,
   * returns an `InvalidMessage` without consuming any bytes.
   */
  next(): Buffer | InvalidMessage | null {
    const { bytes, start, length } = this.#unread
    if (length < PREFIX_BYTES) return null
    if (bytes[start] !== 0) return new InvalidMessage(status.INTERNAL, 'Received a compressed message')
    const size = bytes.readUInt32BE(start + 1)
    if (size > this.#messageBytesMax) {
      const details = `Received message larger than max (${size} vs ${this.#messageBytesMax})`
      return new InvalidMessage(status.RESOURCE_EXHAUSTED, details)
    }
    if (length < PREFIX_BYTES + size) return null
    this.#unread.skip(PREFIX_BYTES + size)
    return bytes.subarray(start + PREFIX_BYTES, start + PREFIX_BYTES + size)
  }

  /** Removes and returns all unread bytes, or returns null if there are none. */
  rest(): Buffer | null {
    const { bytes, start, end } = this.#unread
    this.clear()
    return start === end ? null : bytes.subarray(start, end)
  }

  /** Discards all unread bytes. */
  clear(): void {
    this.#unread.skip(this.#unread.length)
  }
}
