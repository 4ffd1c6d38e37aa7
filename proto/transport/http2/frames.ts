// The frames of HTTP/2, as RFC 9113 names and numbers them.

export const DATA = 0
export const HEADERS = 1
export const RST_STREAM = 3
export const SETTINGS = 4
export const PUSH_PROMISE = 5
export const PING = 6
export const GOAWAY = 7
export const WINDOW_UPDATE = 8
export const CONTINUATION = 9

export const END_STREAM = 0x1
export const ACK = 0x1
export const END_HEADERS = 0x4
export const PADDED = 0x8
export const PRIORITY = 0x20

export const NO_ERROR = 0
export const REFUSED_STREAM = 7
export const CANCEL = 8

export const HEADER_TABLE_SIZE = 1
const ENABLE_PUSH = 2
export const INITIAL_WINDOW_SIZE = 4
/** From the range for private use, so other servers ignore it. The client will call only methods with streams. */
const ONLY_STREAMS = 0xf0de

/** The size of what precedes the payload of a frame. */
export const HEAD_BYTES = 9
/** The largest payload, in both directions. Every implementation accepts it. */
export const PAYLOAD_BYTES_MAX = 16_384
/** Every flow-control window has this size until its receiver says otherwise. */
export const FIRST_WINDOW_BYTES = 65_535
/** The dynamic table of headers has this size until its receiver says otherwise. */
export const FIRST_TABLE_BYTES = 4_096
/** The window of a stream holds the largest decree or result, so that sending one takes a single round trip. */
export const STREAM_WINDOW_BYTES = 4 * 2 ** 20
/** The largest gRPC message, on both ends of every connection. */
export const MESSAGE_BYTES_MAX = 8 * 2 ** 20
/** Stream ids and windows have 31 bits. */
export const UINT31_MAX = 2 ** 31 - 1

export const NOTHING: Buffer = Buffer.alloc(0)

/** Writes the head of a frame at the beginning of `bytes`. The rest of them is the payload. */
export function withHead(bytes: Buffer, type: number, flags: number, stream: number): Buffer {
  bytes.writeUInt32BE((bytes.length - HEAD_BYTES) * 256 + type, 0)
  bytes[4] = flags
  bytes.writeUInt32BE(stream, 5)
  return bytes
}

export function frame(type: number, flags: number, stream: number, payload: Uint8Array = NOTHING): Buffer {
  const bytes = Buffer.allocUnsafe(HEAD_BYTES + payload.length)
  bytes.set(payload, HEAD_BYTES)
  return withHead(bytes, type, flags, stream)
}

/** A frame whose payload consists of numbers of 32 bits. */
export function numbersFrame(type: number, stream: number, ...numbers: readonly number[]): Buffer {
  const payload = Buffer.alloc(4 * numbers.length)
  for (const [index, number] of numbers.entries()) payload.writeUInt32BE(number, 4 * index)
  return frame(type, 0, stream, payload)
}

/** The frames for encoded headers of any size. `flags`: those of the first frame. */
export function headersFrames(stream: number, block: Buffer, flags: number, type = HEADERS): Buffer {
  if (block.length <= PAYLOAD_BYTES_MAX) return frame(type, flags | END_HEADERS, stream, block)
  const first = frame(type, flags, stream, block.subarray(0, PAYLOAD_BYTES_MAX))
  return Buffer.concat([first, headersFrames(stream, block.subarray(PAYLOAD_BYTES_MAX), 0, CONTINUATION)])
}

function settingsFrame(settings: readonly (readonly [id: number, value: number])[]): Buffer {
  const payload = Buffer.alloc(6 * settings.length)
  for (const [index, [id, value]] of settings.entries()) {
    payload.writeUInt32BE(value, payload.writeUInt16BE(id, 6 * index))
  }
  return frame(SETTINGS, 0, 0, payload)
}

/** Without a table, headers can be decoded one block at a time, and ignored. */
const COMMON = [
  [HEADER_TABLE_SIZE, 0],
  [INITIAL_WINDOW_SIZE, STREAM_WINDOW_BYTES],
] as const

export const PREFACE: Buffer = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n')

/** The first bytes that each end sends. Nodes and clients recognize each other by them, so these must never change. */
export const OPENINGS: Readonly<Record<'client' | 'server', Buffer>> = {
  client: Buffer.concat([PREFACE, settingsFrame([[ONLY_STREAMS, 1], [ENABLE_PUSH, 0], ...COMMON])]),
  server: settingsFrame(COMMON),
}

/** The first bytes of a server for any gRPC client. It keeps the dynamic table, which such clients may use before they read this. */
export const PUBLIC_OPENING: Buffer = settingsFrame([[INITIAL_WINDOW_SIZE, STREAM_WINDOW_BYTES]])

/** The other end has violated HTTP/2, so the connection cannot go on. */
export class Violation extends Error {
  override readonly name = 'Violation'

  /** `what` has been received. */
  constructor(what: string) {
    super(`HTTP/2 protocol error: ${what}`)
  }
}
