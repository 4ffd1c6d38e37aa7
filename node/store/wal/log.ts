/**
 * A write-ahead log: the writes of a store as records in order. Nothing relies on a write before its record is durable.
 * The writes reach the tables later; until then, a restart recovers them from the log.
 */
export interface WriteAheadLog {
  /**
   * Adds a record. Calls `durable`, never before this call returns, when this record and all earlier ones are on the
   * disk. Records that wait at the same time become durable together. Call the callbacks in the order of their records.
   */
  append(record: Uint8Array, durable: () => void): void
  /** Calls `run` when no record is waiting, perhaps before this call returns. `position` is then behind all records. */
  whenQuiet(run: () => void): void
  /** The position behind the last durable record. */
  readonly position: LogPosition
  /** Total bytes of all records appended so far, including those read when the log was opened. */
  readonly bytes: number
  /** Allows the log to drop everything before this position. */
  truncate(position: LogPosition): void
}

/**
 * A position between two frames of a log. The tables keep it for the next start. Only the log gives its numbers a meaning,
 * and may leave `segment` and `offset` constant.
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
  /** Reads what lies behind `from`. Throws a StoreError `corrupt`, here or during the reading. */
  read(storeId: Uint8Array, from: LogPosition): LogReading
  /** Replaces everything by an empty log, and passes that log to `done` when it is durable. */
  begin(storeId: Uint8Array, done: (log: WriteAheadLog) => void): void
}

/** A log that is being read while its store is opened. */
export interface LogReading {
  /** The records in order. Read them once and completely. */
  records(): Iterable<Uint8Array>
  /**
   * Call it after the last record: `done` receives the log, which continues there, when everything that was read is
   * certainly on the disk.
   */
  resume(done: (log: WriteAheadLog) => void): void
}
