import { setImmediate } from '../../../proto/util/timers.ts'
import { type DurableStore, type DurableStoreOptions, openStore } from '../durable-store.ts'
import { StoreError } from '../errors.ts'
import { type Storage, UNMEASURED } from '../storage.ts'
import { MemoryTables } from './memory-tables.ts'
import { type RecordWriter, recordLog } from './record-log.ts'

/** A simulated disk for an in-memory store. Reopening a store on the same disk recovers all durable writes. */
export interface MemoryDisk extends Storage {
  /** Simulates a crash of the open store. The writes in progress are lost, and their promises never settle. */
  crash(): void
}

/** A memory disk's name in error messages. */
const PLACE = 'the memory disk'

/** Creates an empty in-memory disk. Writes become durable in order, in a later turn of the event loop. */
export function createMemoryDisk(): MemoryDisk {
  const tables = new MemoryTables(PLACE)
  /** The retained log records. `next` is the sequence number that the next record will get. */
  let records: Uint8Array[] = []
  let next = 1
  /** Crashes the open store. Null if no store is open. */
  let crash: (() => void) | null = null
  return {
    open: async () => {
      if (crash !== null) throw new StoreError('locked', 'the memory disk is in use by another store.')
      let isLost = false
      const lost = new Promise<void>((resolve) => {
        crash = () => {
          isLost = true
          crash = null
          resolve()
        }
      })
      const later = (run: () => void): void => {
        setImmediate(() => {
          if (!isLost) run()
        })
      }
      const writer: RecordWriter = {
        append: (record, done) =>
          later(() => {
            records.push(record)
            next += 1
            done()
          }),
        drop: (first) => {
          if (!isLost) records = records.slice(Math.max(0, records.length - (next - first)))
        },
      }
      return {
        lost,
        tables: tables.committedBy((_, done) => later(done)),
        log: recordLog(PLACE, writer, { first: next - records.length, next }, records),
        measure: () => UNMEASURED,
        close: async () => {
          if (!isLost) crash = null
        },
      }
    },
    crash: () => crash?.(),
  }
}

/**
 * Opens a store in memory, for tests and for nodes without persistence. If `disk` is omitted, all data is lost when the
 * store is closed.
 *
 * Rejects with a `StoreError` (code `locked`) if another store has the disk open.
 */
export function openMemoryStore(
  disk: MemoryDisk = createMemoryDisk(),
  options: Partial<DurableStoreOptions> = {},
): Promise<DurableStore> {
  return openStore(disk, options)
}
