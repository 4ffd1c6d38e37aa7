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
   * The maximum total number of list elements, object keys and object values in a body. Even the largest valid
   * parameters stay below it.
   */
  bodyPartsMax: 1_000_000,
  /** The maximum nesting depth of lists and objects in a body. A stored value can have up to 31 levels. */
  bodyNestingMax: 100,
  /** The maximum length of a key in a URL path. It fits the longest key with every byte percent-encoded. */
  pathLengthMax: 3 * 1024,
  /** How long the headers of a request may take to arrive. */
  headersMs: 10_000,
  /** How long a whole request may take to arrive. */
  requestMs: 60_000,
  /** How long a connection is kept open between two requests. */
  idleMs: 72_000,
  /** How long a client may leave a response unread. */
  unreadMs: 60_000,
  /** Interval at which connections are checked for slow senders. */
  checkMs: 1_000,
  /** How long a watch request waits for its first batch of changes before it opens the event stream anyway. */
  watchOpenMs: 2_000,
  /** The interval at which an idle watch sends an event-stream comment as a heartbeat. */
  heartbeatMs: 10_000,
  /** The default page size when listing entries. */
  listEntries: 100,
  /** The maximum page size when listing entries. */
  listEntriesMax: 500,
} as const

export type HttpLimits = { readonly [Name in keyof typeof LIMITS]: number }
