import { asBuffer } from '../../codec/records.ts'
import { Arena } from '../../shared/byte-map/arena.ts'
import { type Block, isWellFormed } from '../../shared/byte-map/block.ts'
import { forEachTable, type Pausable, pauseCounter, type Row, TABLES, type Table } from '../tables.ts'
import { type FileChange, type FileRow, sealedRow, verifyChecksum } from './checksum.ts'
import { Listing } from './listing.ts'

/** The key of `Manifest.summary` in the table `state`, which shares no page with the blocks or the entries. */
export const SUMMARY_KEY = Buffer.from('manifest')

/**
 * Lists the key and checksum of every row. A row's own checksum cannot show that the row is missing or out of date, but
 * the manifest can. The manifest is held in memory, and its changes are committed together with the rows.
 */
export class Manifest {
  readonly arena = new Arena()
  /** The keys of the damaged rows that `loadRow` has skipped. */
  readonly skipped: Uint8Array[] = []
  readonly #listings = forEachTable(() => new Listing(this.arena))

  /** Loads a manifest from the rows of the table `manifest`. Skips damaged rows, so check `summary` afterwards. */
  static *load(stored: Iterable<Row>): Pausable<Manifest> {
    const manifest = new Manifest()
    const isPauseDue = pauseCounter()
    for (const row of stored) {
      manifest.loadRow(row)
      if (isPauseDue(row.value)) yield
    }
    return manifest
  }

  /** One step of `load`. The rows may arrive in any order, and their bytes are copied. */
  loadRow({ key, value }: Row): void {
    const items = verifyChecksum('manifest', key, value)
    const table = TABLES[key[0] ?? -1]
    const block = items && { low: key.subarray(1), items: asBuffer(items) }
    // A checksum can match by accident, and six zero bytes pass as an empty value under any key.
    if (block === null || table === undefined || !isWellFormed(block)) this.skipped.push(Buffer.from(key))
    else this.of(table).load(block)
  }

  /** Call this after loading, and before `set`. Returns whether any block was dropped. See `Listing.dropOverlaps`. */
  *dropOverlaps(): Pausable<boolean> {
    const { summary } = this
    for (const table of TABLES) yield* this.of(table).dropOverlaps()
    return this.summary !== summary
  }

  get counts(): Readonly<Record<Table, number>> {
    return forEachTable((table) => this.of(table).count)
  }

  get sum(): number {
    return TABLES.reduce((sum, table) => sum + this.of(table).sum, 0) >>> 0
  }

  /** The number of rows in each table, and the sum of all checksums. It reveals a missing or outdated block. */
  get summary(): string {
    return summaryOf(this.counts, this.sum)
  }

  of(table: Table): Listing {
    return this.#listings[table]
  }

  /** See `Listing.get`. */
  get(table: Table, key: Uint8Array): number | undefined {
    return this.of(table).get(key)
  }

  /** See `Listing.set`. */
  set(table: Table, key: Uint8Array, checksum: number | undefined): void {
    this.of(table).set(key, checksum)
  }

  /** Returns the changes that bring the stored manifest up to date since the previous call. */
  takeChanges(): readonly FileChange[] {
    const changes: FileChange[] = [this.summaryRow]
    for (const table of TABLES) {
      for (const block of this.of(table).takeChanges()) {
        const row = rowOfBlock(table, block)
        changes.push(block.items.length === 0 ? { ...row, value: null } : row)
      }
    }
    return changes
  }

  get summaryRow(): FileRow {
    return sealedRow('state', SUMMARY_KEY, Buffer.from(this.summary))
  }

  /** Yields the rows that store the whole manifest. */
  *rows(): Generator<FileRow> {
    yield this.summaryRow
    for (const table of TABLES) for (const block of this.of(table).blocks()) yield rowOfBlock(table, block)
  }

  /** Checks all invariants of the manifest's memory, for tests. It reads every key. */
  verify(): void {
    this.arena.verify(TABLES.flatMap((table) => this.of(table).verify()))
  }
}

export function summaryOf(counts: Readonly<Record<Table, number>>, sum: number): string {
  return [...TABLES.map((table) => counts[table]), sum].join(' ')
}

/** The row that stores a block. Empty blocks are not stored. */
export function rowOfBlock(table: Table, { low, items }: Block): FileRow {
  const key = Buffer.allocUnsafe(1 + low.length)
  key[0] = TABLES.indexOf(table)
  key.set(low, 1)
  return sealedRow('manifest', key, items)
}
