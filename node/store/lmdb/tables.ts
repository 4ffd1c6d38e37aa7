import type { Database, RootDatabase, Transaction } from 'lmdb'
import { reasonOf } from '../../../proto/util/reason.ts'
import { FILE_TABLES, type FileChange, type FileRow, type FileTable } from '../checked/checksum.ts'
import { diskFullHint } from '../directory/space.ts'
import { isOutOfMemory, StoreError } from '../errors.ts'
import { STATE_KEY } from '../format/node-state.ts'
import { type Pausable, type Row, type TableBytes, walk } from '../tables.ts'
import { readFresh } from './library.ts'
import { FormatMark, paddedKey, unmarked } from './pages/padding.ts'
import { rowBytes } from './pages/page.ts'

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

/** Adds a row and removes it again, which changes nothing but the free list. */
const FREE_LIST_CHANGE: readonly FileChange[] = [Buffer.alloc(8), null].map((value) => ({
  table: 'state',
  key: Buffer.from('temporary'),
  value,
}))

type Range = Parameters<StoredRows['getRange']>[0]

/** The tables in an lmdb environment. Nothing is verified here; see `CheckedTables`. */
export class LmdbTables {
  readonly place: string
  readonly pageBytes: number
  /** Whether lmdb has reported damage, or has failed to split a page. */
  hasFailed = false
  /**
   * The space that the rows of the table `entries` take, or undefined if unknown. lmdb only counts pages, which
   * deletions can leave three quarters empty. Whoever opens an existing file supplies the initial value.
   */
  entryBytes: number | undefined
  readonly #root: Root
  readonly #tables: Readonly<Record<FileTable, StoredRows>>
  /** The read transactions of the snapshots that are still valid. */
  readonly #readers = new Set<{ readonly transaction: Transaction }>()
  readonly #mark = new FormatMark()

  constructor(directory: string, root: Root, tables: Readonly<Record<FileTable, StoredRows>>) {
    this.place = directory
    this.#root = root
    this.#tables = tables
    this.pageBytes = this.#stats('state').pageSize
    if (this.count('entries') === 0) this.entryBytes = 0
  }

  /** See `RowFile.get`. */
  get(table: FileTable, key: Uint8Array): Uint8Array | undefined {
    const padded = paddedKey(table, key)
    const stored = this.#get(table, padded) ?? (padded === key ? undefined : this.#get(table, key))
    return table === 'state' && stored !== undefined ? unmarked(key, stored) : stored
  }

  #get(table: FileTable, key: Uint8Array): Uint8Array | undefined {
    return this.#attempt(() => readFresh(this.place, () => this.#tables[table].getBinaryFast(key)))
  }

  /** Returns the result of `read`, or undefined if lmdb fails because of damage. */
  #attempt<T>(read: () => T): T | undefined {
    try {
      return read()
    } catch (thrown) {
      if (!isDamage(thrown)) throw thrown
      // lmdb rejects all further reads in this transaction, which snapshots may share.
      this.hasFailed = true
      this.#invalidateSnapshots()
      this.#root.resetReadTxn()
      return undefined
    }
  }

  #invalidateSnapshots(): void {
    for (const { transaction } of this.#readers) transaction.done()
    this.#readers.clear()
  }

  /** A committed row as it is stored, including any checksum. */
  stored(table: FileTable, key: Uint8Array): Uint8Array | undefined {
    const stored = readFresh(this.place, () => this.#tables[table].getBinaryFast(key))
    return stored && Buffer.from(stored.subarray(0, stored.length))
  }

  count(table: FileTable): number {
    return this.#stats(table).entryCount
  }

  bytes(): TableBytes {
    let used = 0
    let all = 0
    /** The leaves and overflow pages of each table. */
    const tableBytes = new Map<FileTable, number>()
    for (const table of FILE_TABLES) {
      const stats = this.#attempt(() => this.#stats(table))
      if (stats === undefined) continue
      const { pageSize, treeBranchPageCount, treeLeafPageCount, overflowPages, lastPageNumber } = stats
      used += (treeBranchPageCount + treeLeafPageCount + overflowPages) * pageSize
      all = (lastPageNumber + 1) * pageSize
      tableBytes.set(table, (treeLeafPageCount + overflowPages) * pageSize)
    }
    const entries = tableBytes.get('entries') ?? 0
    const emptyShare = Math.max(0, entries - (this.entryBytes ?? entries)) / Math.max(1, entries)
    // The manifest lists the same keys, so its pages are assumed to be as empty.
    const slack = Math.round(emptyShare * (entries + (tableBytes.get('manifest') ?? 0)))
    return { used, reusable: all - used, slack }
  }

  #stats(table: FileTable): TableStats {
    return this.#tables[table].getStats() as TableStats
  }

  /**
   * Commits the changes atomically: if one change fails, the whole commit fails. The changes form a single lmdb batch,
   * and lmdb's writer thread never commits partway through a batch.
   */
  async commit(changes: readonly FileChange[]): Promise<void> {
    try {
      const marked = this.#marked(changes)
      const growth = this.#entryGrowth(changes)
      await this.#write(marked).catch((thrown) => this.#retryIfFreeListFailed(marked, thrown))
      if (this.entryBytes !== undefined) this.entryBytes += growth
    } catch (thrown) {
      const cause = await causeOf(thrown)
      if (isOutOfMemory(cause) || cause instanceof StoreError) throw cause
      this.hasFailed ||= isDamage(cause)
      if (isDamage(cause))
        throw new StoreError(
          'corrupt',
          `the data file in ${this.place} is too damaged to write: ${reasonOf(cause)}.`,
          cause,
        )
      throw new Error(`${reasonOf(cause)}${diskFullHint(this.place)}`, { cause })
    }
  }

  async #write(changes: readonly FileChange[]): Promise<void> {
    await this.#root.batch(() => {
      for (const { table, key, value } of changes) {
        const padded = paddedKey(table, key)
        if (padded !== key) this.#tables[table].remove(key)
        if (value === null) this.#tables[table].remove(padded)
        else this.#tables[table].put(padded, value)
      }
    })
  }

  /**
   * lmdb can fail in an intact file, by reading a page of its free list while it changes that page. The same commit
   * would fail again on the same list, so another commit comes first. A commit that needs a damaged page fails again.
   */
  async #retryIfFreeListFailed(changes: readonly FileChange[], thrown: unknown): Promise<void> {
    if (!/MDB_(BAD_VALSIZE|NOTFOUND)/.test(reasonOf(await causeOf(thrown)))) throw thrown
    await this.#write(FREE_LIST_CHANGE)
    await this.#write(changes)
  }

  /** How much the changes will add to `entryBytes`. */
  #entryGrowth(changes: readonly FileChange[]): number {
    let growth = 0
    for (const { table, key, value, isNew } of changes) {
      if (table !== 'entries') continue
      growth += this.#sizeOfEntry(key, value) - (isNew ? 0 : this.#sizeOfEntry(key, this.get(table, key) ?? null))
    }
    return growth
  }

  #sizeOfEntry(key: Uint8Array, value: Uint8Array | null): number {
    return value === null ? 0 : rowBytes(paddedKey('entries', key).length, value.length, this.pageBytes)
  }

  #marked(changes: readonly FileChange[]): readonly FileChange[] {
    return this.#mark.addTo(changes, this.stored('state', STATE_KEY))
  }

  /** Until the snapshot is released, no page is reused, so that every commit makes the file grow. */
  snapshot(): LmdbSnapshot {
    const reader = this.#attempt(() => ({ transaction: this.#root.useReadTransaction() }))
    if (reader !== undefined) this.#readers.add(reader)
    return {
      rows: (table, after) => {
        if (reader === undefined || !this.#readers.has(reader))
          throw new StoreError('corrupt', `the data file in ${this.place} is damaged.`)
        // A range uses the same buffer as a single read, which throws if the buffer is stale.
        this.stored('state', STATE_KEY)
        return this.#tables[table].getRange(rangeAfter(after, reader.transaction))
      },
      release: () => {
        if (reader !== undefined && this.#readers.delete(reader)) reader.transaction.done()
      },
    }
  }

  /**
   * Copies all rows from a snapshot into these tables, and packs the pages as densely as possible. The tables must be
   * empty. If `convert` is null, rows are copied without verifying their checksums, so a damaged row stays damaged.
   */
  *copy(snapshot: LmdbSnapshot, convert: Convert | null): Pausable<void> {
    for (const table of FILE_TABLES) {
      for (const rows of walk(snapshot, table, new Uint8Array())) {
        this.append(convert?.(table, rows) ?? rows.map((row) => ({ table, ...row })))
        yield
      }
    }
  }

  /**
   * Writes rows in one transaction. A row that sorts after all existing rows of its table is written in lmdb's append
   * mode, which fills the pages.
   */
  append(rows: readonly FileRow[]): void {
    this.#root.transactionSync(() => {
      for (const { table, key, value } of this.#marked(rows)) {
        // lmdb's type declarations omit the result, which is false if the row is out of order.
        const stored: { putSync(key: Uint8Array, value: unknown, options: object): unknown } = this.#tables[table]
        const padded = paddedKey(table, key)
        if (stored.putSync(padded, value, { append: true }) === false) stored.putSync(padded, value, {})
        if (table === 'entries' && this.entryBytes !== undefined) this.entryBytes += this.#sizeOfEntry(key, value)
      }
    })
  }

  /** Closes the environment. No commit may be in progress. */
  close(): Promise<void> {
    this.#invalidateSnapshots()
    return this.#root.close()
  }
}

export interface LmdbSnapshot {
  /** The rows whose keys are greater than `after`, as they are stored. */
  rows(table: FileTable, after: Uint8Array): Iterable<Row>
  release(): void
}

/** Converts rows from an older format to the current one, possibly moving them to other tables. */
export type Convert = (table: FileTable, rows: readonly Row[]) => readonly FileRow[]

function rangeAfter(after: Uint8Array, transaction: Transaction): Range {
  return { transaction, ...(after.length === 0 ? {} : { start: after, exclusiveStart: true }) }
}

/**
 * Whether an lmdb error is a symptom of a damaged page or lock file, rather than of a full or failing disk. A RangeError
 * results from a garbled value size.
 */
function isDamage(thrown: unknown): boolean {
  return thrown instanceof RangeError || /MDB_(?!MAP_FULL|TXN_FULL)|Invalid argument/.test(reasonOf(thrown))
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
