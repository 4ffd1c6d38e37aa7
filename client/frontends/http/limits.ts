/** Bounds on HTTP requests. Sizes are in bytes, times in ms. */
export const LIMITS = {
  /**
   * The maximum size of the request line and all headers. It leaves space for the longest key in the path, two more
   * keys in the query, and a token.
   */
  headerBytesMax: 16 * 1024,
  /** Large enough for the largest program and its parameters. Bytes are a third larger when encoded in JSON. */
  bodyBytesMax: 10 * 1024 * 1024,
  /**
   * The maximum total number of list elements, object keys and object values in a body. Even the largest valid
   * parameters stay below it.
   */
  bodyPartsMax: 1_000_000,
  /** The nesting depth of lists and objects in a body. A stored value can have up to 31 levels. */
  bodyNestingMax: 100,
  /** Long enough for the longest key with every byte percent-encoded. */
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
  /** How long a watch waits for its first batch before it responds without one. */
  watchOpenMs: 2_000,
  /** A watch without changes sends a comment after this time. */
  heartbeatMs: 10_000,
  /** The default number of entries in a list. */
  listEntries: 100,
  /** The largest number of entries in a list. */
  listEntriesMax: 500,
} as const

export type HttpLimits = { readonly [Name in keyof typeof LIMITS]: number }
