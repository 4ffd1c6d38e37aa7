import { status } from '@grpc/grpc-js'
import { MESSAGE_BYTES_MAX } from './limits.ts'

/** Each gRPC message is preceded by a compression flag of one byte, and by its length in four bytes. */
const PREFIX_BYTES = 5
const EMPTY: Buffer = Buffer.alloc(0)

/** Returns a copy of the message with its prefix. */
export function frameMessage(message: Uint8Array): Buffer {
  const framed = Buffer.allocUnsafe(PREFIX_BYTES + message.length)
  framed[0] = 0
  framed.writeUInt32BE(message.length, 1)
  framed.set(message, PREFIX_BYTES)
  return framed
}

/** The other end has announced a message that is compressed (INTERNAL) or too large (RESOURCE_EXHAUSTED). */
export class InvalidMessage {
  readonly code: status
  readonly details: string

  constructor(code: status, details: string) {
    this.code = code
    this.details = details
  }
}

/** Splits the data of a stream into messages. The messages that it returns are never overwritten. */
export class MessageReader {
  readonly #messageBytesMax: number
  /** The unread bytes are those from `#start` to `#end`. A chunk that was not copied has no space after `#end`. */
  #bytes = EMPTY
  #start = 0
  #end = 0

  constructor(messageBytesMax = MESSAGE_BYTES_MAX) {
    this.#messageBytesMax = messageBytesMax
  }

  /** Appends a chunk. It is copied only if earlier bytes are still unread. */
  push(chunk: Buffer): void {
    const unread = this.#end - this.#start
    if (unread === 0) return this.#use(chunk, chunk.length)
    if (this.#end + chunk.length > this.#bytes.length) {
      // Doubling keeps the time linear, however small the chunks are.
      const larger = Buffer.allocUnsafe(unread + Math.max(unread, chunk.length))
      this.#use(larger, this.#bytes.copy(larger, 0, this.#start, this.#end))
    }
    this.#end += chunk.copy(this.#bytes, this.#end)
  }

  /** Removes and returns the next message, or returns null if it is incomplete. Nothing can be read after an invalid message. */
  next(): Buffer | InvalidMessage | null {
    const start = this.#start + PREFIX_BYTES
    if (start > this.#end) return null
    const length = this.#bytes.readUInt32BE(this.#start + 1)
    if (this.#bytes[this.#start] !== 0) return new InvalidMessage(status.INTERNAL, 'Received a compressed message')
    if (length > this.#messageBytesMax) {
      const details = `Received message larger than max (${length} vs ${this.#messageBytesMax})`
      return new InvalidMessage(status.RESOURCE_EXHAUSTED, details)
    }
    if (start + length > this.#end) return null
    const message = this.#bytes.subarray(start, start + length)
    this.#start = start + length
    if (this.#start === this.#end) this.#use(EMPTY, 0)
    return message
  }

  #use(bytes: Buffer, end: number): void {
    this.#bytes = bytes
    this.#start = 0
    this.#end = end
  }
}
