/** Bounds on HTTP requests. Sizes are in bytes, times in ms. */
export const LIMITS = {
  /**
   * The maximum size of the request line and all headers. It leaves space for the longest key in the path, two more
   * keys in the query, and a token.
   */
  headerBytesMax: 16 * 1024,
  /**
   * The maximum body size. It leaves room for the largest program and its parameters, including the 33% overhead of
   * base64-encoded bytes.
   */
  bodyBytesMax: 10 * 1024 * 1024,
  /**
   * The maximum total number of list elements, object keys and object values in a body. The limit is high enough for
   * any valid set of program parameters.
   */
  bodyPartsMax: 1_000_000,
  /**
   * The maximum nesting depth of lists and objects in a body. This leaves ample room for a stored value, which has at
   * most 31 levels.
   */
  bodyNestingMax: 100,
  /** The maximum length of a key in a URL path. The longest valid key fits even if every byte is percent-encoded. */
  pathLengthMax: 3 * 1024,
  /** How long the headers of a request may take to arrive. */
  headersMs: 10_000,
  /** How long a whole request may take to arrive. */
  requestMs: 60_000,
  /** How long an idle connection may wait for its next request before the server closes it. */
  idleMs: 72_000,
  /** How long a client may leave a response unread. */
  unreadMs: 60_000,
  /** Interval at which connections are checked for slow senders. */
  checkMs: 1_000,
  /**
   * How long a watch waits for its first batch before opening the event stream. Until the stream is open, we can still
   * reject the watch with an HTTP error status.
   */
  watchOpenMs: 2_000,
  /** The interval at which an idle watch sends an event-stream comment as a heartbeat. */
  heartbeatMs: 10_000,
  /** The total memory for the arguments and unsent data of event streams. It is half of the thread's heap limit. */
  streamBytesMax: 256 * 1024 * 1024,
  /** The default page size when listing entries. */
  listEntries: 100,
  /** The maximum page size when listing entries. */
  listEntriesMax: 500,
} as const

export type HttpLimits = { readonly [Name in keyof typeof LIMITS]: number }
