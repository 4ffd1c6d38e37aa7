import { setImmediate } from '../../../proto/util/timers.ts'
import { StoreError } from '../errors.ts'
import type { LogPlace, WriteAheadLog } from '../wal/log.ts'

/** The sequence numbers of a log's first record and of the next record to be appended. */
export interface LogRange {
  readonly first: number
  readonly next: number
}

/** Writes log records, which are numbered consecutively. */
export interface RecordWriter {
  /** Appends a record. Calls `done` asynchronously once this record and all earlier records are durable. */
  append(record: Uint8Array, done: () => void): void
  /** Schedules the records numbered below `first` for deletion. Later writes perform the deletion. */
  drop(first: number): void
}

/**
 * Creates a write-ahead log for a storage backend that loads all of its records at startup. `stored` contains those
 * records.
 *
 * This log has no segments or byte offsets, so a position is identified by its `sequence` field alone. For example,
 * `sequence: 5` is the position just after record 5.
 */
export function recordLog(
  place: string,
  writer: RecordWriter,
  { first, next }: LogRange,
  stored: readonly Uint8Array[],
): LogPlace {
  /** The stored records, which are released once they have been read. */
  let unread = stored
  return {
    hasRecords: () => unread.length > 0,
    read: (_, { sequence }) => {
      if (first > sequence + 1 || next <= sequence) {
        const has = next > first ? `has the records ${first} to ${next - 1}` : 'has no records'
        throw new StoreError('corrupt', `the write-ahead log in ${place} ${has}, but the tables end at ${sequence}.`)
      }
      const records = unread.slice(sequence + 1 - first)
      unread = []
      return {
        records: () => records,
        resume: (done) => {
          writer.drop(sequence + 1)
          const bytes = records.reduce((sum, { length }) => sum + length, 0)
          done(openLog(writer, next - 1, bytes))
        },
      }
    },
    begin: (_, done) => {
      unread = []
      writer.drop(next)
      // The old records are not actually deleted until the next write. That write follows immediately, when the new
      // store commits its initial state.
      setImmediate(() => done(openLog(writer, next - 1, 0)))
    },
  }
}

/**
 * Opens the log for appending. `end` is the sequence number of the last record, and `size` is the total size of the
 * records in bytes.
 */
function openLog(writer: RecordWriter, end: number, size: number): WriteAheadLog {
  let last = end
  let bytes = size
  let waiting = 0
  const quiet: (() => void)[] = []
  return {
    get position() {
      return { segment: 1, offset: 0, sequence: last }
    },
    get bytes() {
      return bytes
    },
    append: (record, durable) => {
      bytes += record.length
      waiting += 1
      writer.append(record, () => {
        last += 1
        waiting -= 1
        if (waiting === 0) for (const run of quiet.splice(0)) run()
        durable()
      })
    },
    whenQuiet: (run) => {
      if (waiting === 0) run()
      else quiet.push(run)
    },
    truncate: ({ sequence }) => writer.drop(sequence + 1),
  }
}
