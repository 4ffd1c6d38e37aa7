/**
 * A write-ahead log, which holds a store's writes as a sequence of records. A write must not be acknowledged until its
 * record is durable. After a crash, the store replays the log to recover any writes that are missing from its tables.
 */
export interface WriteAheadLog {
  /**
   * Appends a record. Calls `durable` asynchronously once this record and all earlier ones are on disk. Records that
   * are queued together become durable together. Callbacks must be called in record order.
   */
  append(record: Uint8Array, durable: () => void): void
  /**
   * Calls `run`, possibly synchronously, once all appended records are durable. At that point, `position` is the end of
   * the log.
   */
  whenQuiet(run: () => void): void
  /** The position after the last durable record. */
  readonly position: LogPosition
  /** Total bytes of all records appended so far, including those read when the log was opened. */
  readonly bytes: number
  /** Allows the log to drop everything before this position. */
  truncate(position: LogPosition): void
}

/**
 * A position in a log. The store saves a position with its data to mark where replay should begin after a restart.
 *
 * Records are written in groups called frames, and a position always lies between two frames. The fields are opaque to
 * the store, and a log implementation need not use `segment` or `offset`.
 */
export interface LogPosition {
  readonly segment: number
  readonly offset: number
  /** Sequence number of the last frame before the position. */
  readonly sequence: number
}

/** The storage location of a write-ahead log. Use it to read the existing log or to create a new one. */
export interface LogPlace {
  /** Whether this location contains any log records, regardless of which store wrote them. */
  hasRecords(): boolean
  /**
   * Reads the records after `from`. If the log is damaged, throws a StoreError with the code `corrupt`, either
   * immediately or during iteration.
   */
  read(storeId: Uint8Array, from: LogPosition): LogReading
  /** Replaces any existing log with an empty one, and passes the new log to `done` once it is durable. */
  begin(storeId: Uint8Array, done: (log: WriteAheadLog) => void): void
}

/** A reader that replays the log while the store is being opened. */
export interface LogReading {
  /** The records in order. Iterate exactly once, to the end. */
  records(): Iterable<Uint8Array>
  /**
   * Opens the log for appending. Call this after reading the last record. Once all replayed records are durable, `done`
   * is called with the open log.
   */
  resume(done: (log: WriteAheadLog) => void): void
}
