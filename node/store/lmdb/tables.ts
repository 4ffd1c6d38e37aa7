import type { Database, RootDatabase, Transaction } from 'lmdb'
import { nextTurn } from '../../../proto/util/timers.ts'
import { LIMITS } from '../../shared/limits.ts'
import { reasonOf } from '../../shared/reason.ts'
import { prefixUpperBound } from '../../shared/sorted-keys.ts'
import { diskFullHint } from '../directory.ts'
import {
  type Row,
  type RowChange,
  type Rows,
  type Snapshot,
  TABLES,
  type Table,
  type TableBytes,
  type Tables,
  walk,
} from '../tables.ts'
import { appendChecksum, ChecksummedRow, verifyOrThrow } from './checksum.ts'

/** The rows of a table as stored in lmdb, including their checksums. */
export type StoredRows = Database<Uint8Array, Uint8Array>
export type Root = RootDatabase<Uint8Array, Uint8Array>

/** The statistics that lmdb reports for a table and for the data file. */
interface TableStats {
  readonly entryCount: number
  readonly pageSize: number
  readonly treeBranchPageCount: number
  readonly treeLeafPageCount: number
  /** The number of pages used for values that do not fit in a leaf page. */
  readonly overflowPages: number
  /** The highest page number that the file has ever used. */
  readonly lastPageNumber: number
}

type Range = Parameters<StoredRows['getRange']>[0]

/**
 * The tables in an lmdb environment. Each row is stored with a checksum. Reading a value verifies the checksum, and
 * throws a `corrupt` StoreError on a mismatch.
 */
export class LmdbTables implements Tables {
  readonly place: string
  readonly #root: Root
  readonly #tables: Readonly<Record<Table, StoredRows>>

  constructor(directory: string, root: Root, tables: Readonly<Record<Table, StoredRows>>) {
    this.place = directory
    this.#root = root
    this.#tables = tables
  }

  get(table: Table, key: Uint8Array): Uint8Array | undefined {
    const sealed = this.#tables[table].getBinaryFast(key)
    return sealed === undefined ? undefined : verifyOrThrow(this.place, table, key, sealed)
  }

  /** A committed row as it is stored, including any checksum. */
  stored(table: Table, key: Uint8Array): Uint8Array | undefined {
    return this.#tables[table].get(key)
  }

  count(table: Table): number {
    return this.#stats(table).entryCount
  }

  bytes(): TableBytes {
    let [used, all] = [0, 0]
    for (const table of TABLES) {
      const { pageSize, treeBranchPageCount, treeLeafPageCount, overflowPages, lastPageNumber } = this.#stats(table)
      used += (treeBranchPageCount + treeLeafPageCount + overflowPages) * pageSize
      all = (lastPageNumber + 1) * pageSize
    }
    return { used, reusable: all - used }
  }

  #stats(table: Table): TableStats {
    return this.#tables[table].getStats() as TableStats
  }

  scan(table: Table, prefix: Uint8Array, from: Uint8Array): Iterable<Row> {
    const start = Buffer.compare(from, prefix) > 0 ? from : prefix
    return this.#scan(table, {
      ...(start.length === 0 ? {} : { start }),
      ...(prefix.length === 0 ? {} : { end: prefixUpperBound(prefix) }),
    })
  }

  scanBack(table: Table, prefix: Uint8Array, to: Uint8Array): Iterable<Row> {
    const end = prefix.length === 0 ? to : prefixUpperBound(prefix)
    const start = to.length === 0 || Buffer.compare(end, to) < 0 ? end : to
    return this.#scan(table, {
      reverse: true,
      ...(start.length === 0 ? {} : { start, exclusiveStart: true }),
      ...(prefix.length === 0 ? {} : { end: prefix, inclusiveEnd: true }),
    })
  }

  /**
   * Scans a range of rows. lmdb's `getRange` copies every value, which is wasteful when the caller skips rows, e.g.
   * those already deleted in memory. So after the first large value, we scan only the keys and fetch values on demand.
   */
  *#scan(table: Table, range: Range): Iterable<Row> {
    const rows = this.#tables[table]
    let large: Uint8Array | undefined
    for (const { key, value } of rows.getRange(range)) {
      // V8 keeps small byte arrays on the JavaScript heap, where they are slow to access from native code. Copying a
      // small value into a `Buffer` makes the checksum faster to compute.
      yield new ChecksummedRow(this.place, table, key, () =>
        value.length <= ON_HEAP_BYTES_MAX ? Buffer.from(value) : value,
      )
      if (value.length < LARGE_ROW_BYTES) continue
      large = key
      break
    }
    if (large === undefined) return
    for (const key of rows.getKeys({ ...range, start: large, exclusiveStart: true })) {
      yield new ChecksummedRow(this.place, table, key, () => rows.getBinary(key) ?? NO_ROW)
    }
  }

  *#rows(table: Table, range: Range): Iterable<Row> {
    for (const { key, value } of this.#tables[table].getRange(range)) {
      yield new ChecksummedRow(this.place, table, key, () => value)
    }
  }

  /**
   * Commits the changes atomically: if one change fails, the whole commit fails. The changes form a single lmdb batch,
   * and lmdb's writer thread never commits partway through a batch.
   */
  commit(changes: readonly RowChange[], done: (failure: unknown) => void): void {
    this.#put(changes).then(() => done(null), done)
  }

  async #put(changes: readonly RowChange[]): Promise<void> {
    for (const { table, key } of changes) checkKey(table, key)
    try {
      await this.#root.batch(() => {
        for (const { table, key, value } of changes) {
          if (value === null) this.#tables[table].remove(key)
          else this.#tables[table].put(key, appendChecksum(table, key, value))
        }
      })
    } catch (thrown) {
      const cause = await causeOf(thrown)
      throw new Error(`${reasonOf(cause)}${diskFullHint(this.place)}`, { cause })
    }
  }

  snapshot(): LmdbSnapshot {
    const transaction = this.#root.useReadTransaction()
    return {
      get: (table, key) => {
        const sealed = this.#tables[table].get(key, { transaction })
        return sealed === undefined ? undefined : verifyOrThrow(this.place, table, key, sealed)
      },
      rows: (table, after) => this.#rows(table, rangeAfter(after, transaction)),
      sealed: { rows: (table, after) => this.#tables[table].getRange(rangeAfter(after, transaction)) },
      release: () => transaction.done(),
    }
  }

  /**
   * Copies all rows from a snapshot into these tables, and packs the pages as densely as possible. The tables must be
   * empty. If `convert` is null, rows are copied without verifying their checksums, so a damaged row stays damaged.
   */
  async copy({ sealed }: LmdbSnapshot, convert: Convert | null): Promise<void> {
    for (const table of TABLES) {
      for (const rows of walk(sealed, table, new Uint8Array())) {
        this.#append(convert?.(table, rows) ?? rows.map((row) => ({ table, ...row })))
        await nextTurn()
      }
    }
  }

  /**
   * Writes rows in one transaction, using lmdb's append mode. Each row must sort after all existing rows of its table.
   * Tombstones are exempt, because converting from an older format produces them out of order.
   */
  #append(rows: readonly StoredRow[]): void {
    this.#root.transactionSync(() => {
      for (const { table, key, value } of rows) {
        this.#tables[table].putSync(key, value, { append: !UNORDERED.has(table) })
      }
    })
  }

  /** Closes the environment. No commit may be in progress, and all snapshots must have been released. */
  close(): Promise<void> {
    return this.#root.close()
  }
}

export interface LmdbSnapshot extends Snapshot {
  /** The rows as they are stored, including their checksums. */
  readonly sealed: Rows
}

/** A table row, including its checksum. */
export interface StoredRow extends Row {
  readonly table: Table
}

/** Converts rows from an older format to the current one, possibly moving them to other tables. */
export type Convert = (table: Table, rows: readonly Row[]) => readonly StoredRow[]

const ON_HEAP_BYTES_MAX = 64
/**
 * The value size at which `#scan` switches to fetching values on demand. From this size up, a separate lookup is
 * cheaper than copying a value that may go unused.
 */
const LARGE_ROW_BYTES = 4 * 1024
/**
 * A placeholder for a row whose key appears in a scan but whose value is missing. The placeholder fails the checksum
 * test, so the row is reported as corrupt.
 */
const NO_ROW = new Uint8Array()

const UNORDERED: ReadonlySet<Table> = new Set(['deletedEntries', 'deletedSessions'])

function rangeAfter(after: Uint8Array, transaction: Transaction): Range {
  return { transaction, ...(after.length === 0 ? {} : { start: after, exclusiveStart: true }) }
}

/**
 * Throws if the key is empty or too long. The caller must check all keys before starting a batch, because an exception
 * midway would make lmdb commit a partial batch.
 */
function checkKey(table: Table, key: Uint8Array): void {
  if (key.length > 0 && key.length <= LIMITS.rowKeyBytesMax) return
  throw new Error(`a key of ${key.length} bytes for ${table}; the bounds are 1 and ${LIMITS.rowKeyBytesMax}`)
}

/**
 * Returns the underlying cause of an lmdb error. The error may have a `commitError` promise that rejects with the
 * cause.
 */
async function causeOf(thrown: unknown): Promise<unknown> {
  if (!(thrown instanceof Error && 'commitError' in thrown)) return thrown
  try {
    await thrown.commitError
    return thrown
  } catch (cause) {
    return cause
  }
}
