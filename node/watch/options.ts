/** Limits on the CPU time and memory that watches use. */
export interface WatchOptions {
  /**
   * The size limit of the decree cache, in bytes. Watches use this cache to catch up. Above the limit, we discard the
   * oldest decrees' values and keep only their keys.
   */
  readonly valueBytesMax: number
  /** The size limit of the cached decrees without their values, in bytes. Above it, we evict the oldest decrees. */
  readonly keyBytesMax: number
  /** The memory for keys of evicted decrees that watches have yet to send, in bytes. Each `CatchUp` has an equal share. */
  readonly keptBytesMax: number
  /**
   * The node stops caching decrees after this many ticks without a watch. If set to Infinity, the node always caches
   * decrees, even before the first watch.
   */
  readonly quietTicksMax: number
  /**
   * A watch counts as lagging when it is behind by at least `lagTicks` ticks and `lagRevisions` revisions.
   *
   * If several watches share a prefix, the lagging ones receive only the last change to each key. Replaying every
   * transaction for each watch would be too expensive.
   */
  readonly lagTicks: number
  readonly lagRevisions: number
  /** Memory limit for the changes buffered for lagging watches, in bytes. See `MergedBatches`. */
  readonly mergedBytesMax: number
  /** How many rows a watch processes before it yields to other work. Sized to take about a millisecond. */
  readonly rowsAtOnce: number
  /**
   * While a watch is more than this many slots behind, it receives only the latest state of each key instead of every
   * change. See `CatchUp`.
   */
  readonly nearSlots: number
  /** The target size of a response, in bytes. A transaction that exceeds this size is split across responses. */
  readonly responseBytes: number
  /** We pause the watches on a stream when the client has left about this many bytes unread. */
  readonly unreadBytesMax: number
  /** The memory limit for the programs, arguments and read sets of live queries, in bytes. */
  readonly liveBytesMax: number
  /** The number of live queries that can run concurrently. More runs would take the leader's time from writers. */
  readonly liveRunsMax: number
  /** The minimum time between the starts of a live query's runs. */
  readonly liveIntervalMs: number
  /** If more keys change during a run of a live query, the query runs again regardless of its read set. */
  readonly journalKeysMax: number
  /** Above this total size, results are not kept for full streams. Their queries run again later instead. */
  readonly unsentBytesMax: number
}

export const DEFAULT_WATCH_OPTIONS: WatchOptions = {
  valueBytesMax: 16 * 1024 * 1024,
  keyBytesMax: 8 * 1024 * 1024,
  keptBytesMax: 64 * 1024 * 1024,
  quietTicksMax: 6_000,
  lagTicks: 50,
  lagRevisions: 1_000,
  mergedBytesMax: 64 * 1024 * 1024,
  rowsAtOnce: 1_000,
  nearSlots: 64,
  responseBytes: 128 * 1024,
  unreadBytesMax: 1024 * 1024,
  liveBytesMax: 128 * 1024 * 1024,
  liveRunsMax: 16,
  liveIntervalMs: 50,
  journalKeysMax: 10_000,
  unsentBytesMax: 64 * 1024 * 1024,
}
