/** Bounds on the work and memory for watches. */
export interface WatchOptions {
  /** Recent decrees with more bytes in total lose their values: only the names of the changed keys are kept. */
  readonly valueBytesMax: number
  /** Maximum number of names kept. */
  readonly namesMax: number
  /** Maximum number of decrees kept. */
  readonly decreesMax: number
  /** How long changes are kept when nobody watches any more, ticks. Infinity: also before anybody does. */
  readonly quietTicksMax: number
  /** A watch lags if it has been behind for this many ticks, and lacks `lagRevisions` or more. If its prefix has other watches, it then gets a merged batch. */
  readonly lagTicks: number
  readonly lagRevisions: number
  /** Memory for the merged batches that are being sent to lagging watches, bytes. */
  readonly mergedBytesMax: number
  /** Number of rows that one piece of a batch looks at: about a millisecond of work. */
  readonly rowsAtOnce: number
  /** A merged batch ends with every change of so many slots; before that, each key comes once. */
  readonly nearSlots: number
  /** A response is closed at this size, bytes. A larger transaction is sent in parts. */
  readonly responseBytes: number
  /** A call can have about this much in unread responses, bytes. Then its watches fall behind. */
  readonly unreadBytesMax: number
}

export const DEFAULT_WATCH_OPTIONS: WatchOptions = {
  valueBytesMax: 16 * 1024 * 1024,
  namesMax: 200_000,
  decreesMax: 50_000,
  quietTicksMax: 6_000,
  lagTicks: 50,
  lagRevisions: 1_000,
  mergedBytesMax: 64 * 1024 * 1024,
  rowsAtOnce: 1_000,
  nearSlots: 64,
  responseBytes: 128 * 1024,
  unreadBytesMax: 1024 * 1024,
}
