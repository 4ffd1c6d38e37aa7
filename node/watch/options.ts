/** Bounds on the work and memory for watches. */
export interface WatchOptions {
  /**
   * Maximum total size of the recent decrees that keep their values. Older decrees keep only the names of the changed
   * keys.
   */
  readonly valueBytesMax: number
  /** Maximum total number of key names retained for recent decrees. */
  readonly namesMax: number
  /** Maximum number of decrees kept. */
  readonly decreesMax: number
  /**
   * How long changes are kept after the last watch closes, in ticks. With Infinity, they are kept even before the first
   * watch opens.
   */
  readonly quietTicksMax: number
  /**
   * A watch lags if it has been behind for this many ticks and is missing at least `lagRevisions` revisions. If its
   * prefix has other watches, it then gets a merged batch.
   */
  readonly lagTicks: number
  readonly lagRevisions: number
  /** Memory for the merged batches that are being sent to lagging watches, bytes. */
  readonly mergedBytesMax: number
  /** Number of rows examined for one chunk of a batch: about a millisecond of work. */
  readonly rowsAtOnce: number
  /**
   * A merged batch includes every change from the last `nearSlots` slots. For earlier slots, each key appears only
   * once.
   */
  readonly nearSlots: number
  /** A response is closed at this size, bytes. A larger transaction is sent in parts. */
  readonly responseBytes: number
  /**
   * The approximate limit on a call's unread responses, in bytes. Above it, the call's watches are paused and start to
   * lag.
   */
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
