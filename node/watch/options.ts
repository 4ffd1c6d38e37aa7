/** Limits on the CPU time and memory that watches use. */
export interface WatchOptions {
  /**
   * Recent decrees are cached so that watches can catch up. When the cache exceeds this many bytes, the oldest decrees
   * drop their values and keep only their keys.
   */
  readonly valueBytesMax: number
  /** Maximum total number of keys in the cached decrees. */
  readonly namesMax: number
  /** Maximum number of decrees kept. */
  readonly decreesMax: number
  /**
   * The node stops caching decrees once it has had no watches for this many ticks. With Infinity, it caches from
   * startup and never stops.
   */
  readonly quietTicksMax: number
  /**
   * A watch counts as lagging once it has been behind for this many ticks and is missing at least `lagRevisions`
   * revisions.
   *
   * Replaying every missed transaction is affordable for one watch, but not for many. So when several watches share a
   * prefix, those that lag receive only the last change to each key.
   */
  readonly lagTicks: number
  readonly lagRevisions: number
  /** Memory limit for the changes buffered for lagging watches, in bytes. See `MergedBatches`. */
  readonly mergedBytesMax: number
  /** How many rows a watch processes before it yields to other work. This many rows take about a millisecond. */
  readonly rowsAtOnce: number
  /**
   * A catch-up batch (see `CatchUp`) includes every change from this many of the newest slots. For older changes, it
   * includes only the latest state of each key.
   */
  readonly nearSlots: number
  /** The size at which a response is considered full, in bytes. A larger transaction is sent in parts. */
  readonly responseBytes: number
  /** If a client reads too slowly, we pause the watches on its stream. This happens at about this many unread bytes. */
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
