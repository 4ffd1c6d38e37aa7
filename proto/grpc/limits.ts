/** The largest gRPC message, on both ends of every connection. */
export const MESSAGE_BYTES_MAX = 8 * 2 ** 20

/** The flow-control window of a stream holds the largest decree or result, so that sending one takes a single round trip. */
export const STREAM_WINDOW_BYTES = 4 * 2 ** 20

/** The flow-control window of a connection is twice that of a stream, so that one full stream does not block the others. */
export const CONNECTION_WINDOW_BYTES = 2 * STREAM_WINDOW_BYTES

/** Options for both ends of an HTTP/2 session. */
export const SESSION_OPTIONS = {
  settings: { initialWindowSize: STREAM_WINDOW_BYTES, enablePush: false },
  // Flow control bounds the memory. Node's default of 10 MB would reset streams while a few large messages are in flight.
  maxSessionMemory: Number.MAX_SAFE_INTEGER,
} as const
