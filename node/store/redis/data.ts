import { StoreError } from '../errors.ts'
import { MemoryTables } from '../memory/memory-tables.ts'
import type { LogRange } from '../memory/record-log.ts'
import { type RowChange, TABLES, type Table } from '../tables.ts'
import type { Connection, Reply } from './connection.ts'
import { LOG, tableKey } from './scripts.ts'

/**
 * The initial and maximum number of rows fetched per `HSCAN` call. Even at the maximum, a call blocks Redis for less
 * than a millisecond.
 */
const ROWS_PER_CALL_INITIAL = 10
const ROWS_PER_CALL_MAX = 1_000
/**
 * The target size of an `HSCAN` reply. The number of rows per call is adjusted to meet this target, because fetching a
 * thousand 2 MiB rows at once would time out.
 */
const TARGET_REPLY_BYTES = 4 * 2 ** 20
/** Number of log records fetched per call. The log is read in pages because it can be up to 64 MiB. */
const RECORDS_PER_CALL = 50

/**
 * Reads a store's tables and log records from Redis. There must be no concurrent writes. Rejects with a StoreError
 * `corrupt` if the number of rows or records differs from the number recorded in `decree:head`.
 */
export async function readData(connection: Connection, head: ReadonlyMap<string, string>, log: LogRange) {
  const { place } = connection
  const tables = new MemoryTables(place)
  for (const table of TABLES) {
    for await (const rows of rowsOf(connection, table)) tables.apply(rows)
    throwIfIncomplete(place, `rows in ${tableKey(table)}`, tables.count(table), Number(head.get(`rows:${table}`) ?? 0))
  }
  tables.sort()
  const records: Uint8Array[] = []
  for (let some: readonly Reply[] = [null]; some.length > 0; ) {
    some = arrayOf(
      await connection.call('LRANGE', LOG, `${records.length}`, `${records.length + RECORDS_PER_CALL - 1}`),
    )
    records.push(...some.map(bytesOf))
  }
  throwIfIncomplete(place, `records in ${LOG}`, records.length, log.next - log.first)
  return { tables, records }
}

async function* rowsOf(connection: Connection, table: Table): AsyncGenerator<readonly RowChange[]> {
  let cursor = '0'
  let count = ROWS_PER_CALL_INITIAL
  do {
    const [next, elements] = arrayOf(await connection.call('HSCAN', tableKey(table), cursor, 'COUNT', `${count}`))
    const pairs = arrayOf(elements)
    const rows: RowChange[] = []
    for (let at = 0; at < pairs.length; at += 2) {
      rows.push({ table, key: bytesOf(pairs[at]), value: bytesOf(pairs[at + 1]) })
    }
    yield rows
    const bytes = rows.reduce((sum, { value }) => sum + (value?.length ?? 0), 1)
    if (rows.length > 0)
      count = Math.max(1, Math.min(ROWS_PER_CALL_MAX, Math.floor((TARGET_REPLY_BYTES * rows.length) / bytes)))
    cursor = String(next)
  } while (cursor !== '0')
}

function throwIfIncomplete(place: string, what: string, count: number, expected: number): void {
  if (count === expected) return
  throw new StoreError(
    'corrupt',
    `the data in ${place} is incomplete: there are ${count} ${what} instead of ${expected}.`,
  )
}

function arrayOf(reply: Reply | undefined): readonly Reply[] {
  if (!Array.isArray(reply)) throw new Error(`Redis answered ${String(reply)} where an array was expected`)
  return reply
}

function bytesOf(reply: Reply | undefined): Uint8Array {
  if (!(reply instanceof Buffer)) throw new Error(`Redis answered ${String(reply)} where bytes were expected`)
  return reply
}
