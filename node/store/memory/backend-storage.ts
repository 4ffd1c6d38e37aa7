import { reasonOf } from '../../../proto/util/reason.ts'
import { StoreError } from '../errors.ts'
import { type Storage, UNMEASURED } from '../storage.ts'
import { TABLES, type Table } from '../tables.ts'
import type { Backend, OpenBackend, Pair } from './backend.ts'
import { MemoryTables } from './memory-tables.ts'
import { type LogRange, recordLog } from './record-log.ts'
import { type QueuedWrite, type WriteLimits, writeQueue } from './write-queue.ts'

/**
 * Limits each `OpenBackend.write` call to 500 key-value pairs, because many databases restrict the size of an atomic
 * write. The budget is 100 new log records, 200 deleted log records and 200 checkpoint rows (see
 * `CheckpointerOptions.sliceRows`).
 */
const LIMITS: WriteLimits = {
  waitingBytesMax: Number.POSITIVE_INFINITY,
  recordsMax: 100,
  dropsMax: 200,
  commitBytes: 1,
}

/** Creates a `Storage` on top of a `Backend`. Reads are served from an in-memory copy of all data. */
export function createStorage(backend: Backend): Storage {
  const { name: place } = backend
  let isInUse = false
  return {
    open: async (failed) => {
      if (isInUse) throw new StoreError('locked', `another node in this process is using ${place}.`)
      isInUse = true
      try {
        const { opened, tables, range, records } = await openBackend(backend)
        let writing = Promise.resolve()
        const write = (write: QueuedWrite): Promise<void> => {
          writing = opened.write(pairsOf(write))
          return writing
        }
        const queue = writeQueue(place, range, LIMITS, write, failed)
        return {
          tables: tables.committedBy(queue.commit),
          log: recordLog(place, queue, range, records),
          measure: () => UNMEASURED,
          close: async () => {
            // Some obsolete log records may still be waiting to be deleted. Leave them until after the next startup.
            queue.end()
            await Promise.allSettled([writing])
            await opened.close().finally(() => {
              isInUse = false
            })
          },
        }
      } catch (thrown) {
        isInUse = false
        throw thrown
      }
    },
  }
}

function pairsOf({ records, changes, dropped, log: { first, next } }: QueuedWrite): readonly Pair[] {
  return [
    ...Array.from({ length: dropped }, (_, index) => ({ key: keyOfRecord(first - dropped + index), value: null })),
    ...records.map((value, index) => ({ key: keyOfRecord(next - records.length + index), value })),
    ...changes.map(({ table, key, value }) => ({ key: keyOfRow(table, key), value })),
  ]
}

/** Opens the backend and reads its contents. */
async function openBackend(backend: Backend) {
  const { name: place } = backend
  let opened: OpenBackend | null = null
  try {
    opened = await backend.open()
    return { opened, ...(await readPairs(place, opened)) }
  } catch (thrown) {
    // Ignore a failure to close: the read error is more informative.
    await Promise.allSettled([opened?.close()])
    // Rethrow a StoreError unchanged, so that a backend can report a more specific error than `unusable`.
    if (thrown instanceof StoreError) throw thrown
    const reason = reasonOf(thrown).replace(/\.$/, '')
    throw new StoreError('unusable', `the data in ${place} cannot be used: ${reason}.`, thrown)
  }
}

async function readPairs(place: string, { pairs }: OpenBackend) {
  const tables = new MemoryTables(place)
  const numbered = new Map<number, Uint8Array>()
  for await (const { key, value } of pairs) {
    const bytes = Buffer.from(key, 'base64url')
    const table = TABLES[bytes[0] ?? RECORD]
    if (table !== undefined) tables.apply([{ table, key: bytes.subarray(1), value }])
    else if (bytes[0] !== RECORD || bytes.length !== RECORD_KEY_BYTES) {
      throw new StoreError('unusable', `found data in ${place} that does not belong to a node, such as the key ${key}.`)
    } else if (value === null) numbered.delete(Number(bytes.readBigUInt64BE(1)))
    else numbered.set(Number(bytes.readBigUInt64BE(1)), value)
  }
  tables.sort()
  const numbers = [...numbered.keys()].sort((a, b) => a - b)
  const [first = 1] = numbers
  const range: LogRange = { first, next: first + numbers.length }
  if (numbers.some((number, index) => number !== first + index)) {
    throw new StoreError('corrupt', `the data in ${place} is incomplete: records are missing.`)
  }
  return { tables, range, records: numbers.flatMap((number) => numbered.get(number) ?? []) }
}

// A backend key has one of two layouts:
// - Row: one byte for the table's index in `TABLES`, then the row's key.
// - Log record: the byte `RECORD`, then the record number.
// The whole key is encoded as base64url, so that every backend can store it.

const RECORD = 0xff
const RECORD_KEY_BYTES = 9

function keyOfRow(table: Table, key: Uint8Array): string {
  return Buffer.concat([Buffer.of(TABLES.indexOf(table)), key]).toString('base64url')
}

export function keyOfRecord(number: number): string {
  const bytes = Buffer.alloc(RECORD_KEY_BYTES, RECORD)
  bytes.writeBigUInt64BE(BigInt(number), 1)
  return bytes.toString('base64url')
}
