/**
 * A write-ahead log: the writes of a store as records in order. Nothing relies on a write before its record is durable.
 * The writes reach the tables later; until then, a restart recovers them from the log.
 */
export interface WriteAheadLog {
  /**
   * Appends a record. Calls `durable` asynchronously once this record and all earlier ones are on disk. Records that
   * are queued together become durable together. Callbacks must be called in record order.
   */
  append(record: Uint8Array, durable: () => void): void
  /** Calls `run`, possibly synchronously, when no record is waiting. `position` is then after the last record. */
  whenQuiet(run: () => void): void
  /** The position after the last durable record. */
  readonly position: LogPosition
  /** Total bytes of all records appended so far, including those read when the log was opened. */
  readonly bytes: number
  /** Allows the log to drop everything before this position. */
  truncate(position: LogPosition): void
}

/**
 * A position between two frames of a log. The tables store it for the next start. Only the log interprets its fields,
 * and it may leave `segment` and `offset` constant.
 */
export interface LogPosition {
  readonly segment: number
  readonly offset: number
  /** Sequence number of the last frame before the position. */
  readonly sequence: number
}

/** The place where a log is kept. */
export interface LogPlace {
  /** Whether there are any records, of any store. */
  hasRecords(): boolean
  /** Reads the records after `from`. Throws a StoreError `corrupt`, either here or during iteration. */
  read(storeId: Uint8Array, from: LogPosition): LogReading
  /** Replaces everything by an empty log, and passes that log to `done` when it is durable. */
  begin(storeId: Uint8Array, done: (log: WriteAheadLog) => void): void
}

/** A log that is being read while its store is opened. */
export interface LogReading {
  /** The records in order. Iterate exactly once, to the end. */
  records(): Iterable<Uint8Array>
  /**
   * Call after reading the last record. Once everything that was read is known to be on disk, `done` receives the log,
   * positioned after that record.
   */
  resume(done: (log: WriteAheadLog) => void): void
}
