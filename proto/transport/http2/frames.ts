// HTTP/2 frames. Names and numbers follow RFC 9113.

export const DATA = 0
export const HEADERS = 1
export const PRIORITY_FRAME = 2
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
export const PROTOCOL_ERROR = 1
export const FLOW_CONTROL_ERROR = 3
export const STREAM_CLOSED = 5
export const FRAME_SIZE_ERROR = 6
export const REFUSED_STREAM = 7
export const CANCEL = 8
export const COMPRESSION_ERROR = 9
export const ENHANCE_YOUR_CALM = 11

export const HEADER_TABLE_SIZE = 1
export const ENABLE_PUSH = 2
export const INITIAL_WINDOW_SIZE = 4
export const MAX_FRAME_SIZE = 5
/**
 * A custom HTTP/2 setting. A client sends it to announce that it will call only streaming methods. The node then uses
 * Decree's HTTP/2 implementation instead of grpc-js. The id is in the private-use range, so other servers ignore it.
 */
const ONLY_STREAMS = 0xf0de

/** The size of a frame header. */
export const FRAME_HEADER_BYTES = 9
/** The maximum payload size of incoming and outgoing frames. Every HTTP/2 implementation accepts this size. */
export const PAYLOAD_BYTES_MAX = 16_384
/** The initial size of every flow-control window, until the receiver changes it. */
export const DEFAULT_WINDOW_BYTES = 65_535
/** The initial size of the dynamic header table, until the receiver changes it. */
export const DEFAULT_TABLE_BYTES = 4_096
/**
 * The per-stream flow-control window. The largest decree or result fits in it, and can therefore be sent in a single
 * round trip.
 */
export const STREAM_WINDOW_BYTES = 4 * 2 ** 20
/** The maximum size of a gRPC message, for both clients and servers. */
export const MESSAGE_BYTES_MAX = 8 * 2 ** 20
/** Stream ids and window sizes are 31-bit integers. */
export const UINT31_MAX = 2 ** 31 - 1

export const EMPTY_BUFFER: Buffer = Buffer.alloc(0)

/** Writes a frame header at the start of `bytes`. By default, the remaining bytes are the payload. */
export function writeFrameHeader(
  bytes: Buffer,
  type: number,
  flags: number,
  stream: number,
  payloadBytes = bytes.length - FRAME_HEADER_BYTES,
): Buffer {
  bytes.writeUInt32BE(payloadBytes * 256 + type, 0)
  bytes[4] = flags
  bytes.writeUInt32BE(stream, 5)
  return bytes
}

export function frame(type: number, flags: number, stream: number, payload: Uint8Array = EMPTY_BUFFER): Buffer {
  const bytes = Buffer.allocUnsafe(FRAME_HEADER_BYTES + payload.length)
  bytes.set(payload, FRAME_HEADER_BYTES)
  return writeFrameHeader(bytes, type, flags, stream)
}

/** Builds a frame whose payload consists of 32-bit integers. */
export function numbersFrame(type: number, stream: number, ...numbers: readonly number[]): Buffer {
  const payload = Buffer.alloc(4 * numbers.length)
  for (const [index, number] of numbers.entries()) payload.writeUInt32BE(number, 4 * index)
  return frame(type, 0, stream, payload)
}

/** Splits an encoded header block of any size into frames. `flags` applies to the first frame. */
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

/**
 * Settings that both ends send. They disable the dynamic header table, so that each header block can be decoded or
 * skipped independently.
 */
const COMMON_SETTINGS = [
  [HEADER_TABLE_SIZE, 0],
  [INITIAL_WINDOW_SIZE, STREAM_WINDOW_BYTES],
] as const

export const PREFACE: Buffer = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n')

/**
 * The first bytes that each end sends. Never change them: Decree distinguishes its own HTTP/2 implementation from
 * others by these exact bytes.
 */
export const OPENINGS: Readonly<Record<'client' | 'server', Buffer>> = {
  client: Buffer.concat([PREFACE, settingsFrame([[ONLY_STREAMS, 1], [ENABLE_PUSH, 0], ...COMMON_SETTINGS])]),
  server: settingsFrame(COMMON_SETTINGS),
}

/**
 * The initial SETTINGS frame that the server sends to generic gRPC clients. It leaves the dynamic header table enabled,
 * because those clients may use the table before they have read the settings.
 */
export const PUBLIC_OPENING: Buffer = settingsFrame([[INITIAL_WINDOW_SIZE, STREAM_WINDOW_BYTES]])

/** An HTTP/2 protocol violation by the peer, which is fatal to the connection. */
export class Violation extends Error {
  override readonly name = 'Violation'
  /** The error code for the GOAWAY frame. */
  readonly code: number

  /** `what` describes the invalid input. */
  constructor(what: string, code = PROTOCOL_ERROR) {
    super(`HTTP/2 protocol error: ${what}`)
    this.code = code
  }
}
