import { compareKeys } from '../../../lang/value-operations.ts'
import { EncodedChunk } from '../../../proto/gen/decree/v1/record.ts'
import { isKnownFormat } from '../../../proto/wire/entries-format.ts'
import { StoreError } from '../errors.ts'
import { cursorOf, type KeyRange, type Position, rangesOf } from '../format/cursor.ts'
import { isDeadRow, normalizeRow, slotOf } from '../format/rows.ts'
import type { MergedTable } from '../merged/merged-table.ts'

type Table = Position['table']

export type LocalRows = Readonly<Record<Table, Pick<MergedTable<{ readonly slot: number }>, 'stored' | 'encodedRow'>>>

/** An entry or a session that differs between two nodes. */
export interface UnequalRow {
  /** A snapshot cursor that identifies the row's table and key. */
  readonly at: string
  /** The slot in which this node's row was written, or 0 if the row is missing or deleted. */
  readonly own: number
  /** The slot of this node's tombstone; 0 if there is none. */
  readonly deleted: number
  /** The slot in which the other node's row was written, or 0 if the row is missing or deleted. */
  readonly other: number
}

export interface ComparisonResult {
  readonly unequal: readonly UnequalRow[]
  /** The cursor at which the comparison ended. Empty if the comparison reached the last row. */
  readonly through: string
  /** Number of this node's rows that were compared. */
  readonly count: number
}

/**
 * The maximum number of local rows to compare against one chunk. Without this limit, a single chunk from a nearly empty
 * node could make us scan our entire store.
 */
export const COMPARED_ROWS_MAX = 2_000

/**
 * Compares the local rows with one chunk of another node's snapshot. The snapshot must be a full one, not an
 * incremental one. See `MergedRows.compare`. Throws a StoreError `corrupt` if a local row is malformed.
 */
export function compareRows(
  own: LocalRows,
  chunk: Uint8Array,
  behind: string,
  through: string,
  onProgress: () => void,
): ComparisonResult | null {
  const { format, entries, sessions } = EncodedChunk.decode(chunk)
  if (!isKnownFormat(format)) return null
  const ranges = rangesOf({ behind, through, upTo: 0 })
  const unequal: UnequalRow[] = []
  let sum = 0
  for (const [table, rows] of [['entries', entries] as const, ['sessions', sessions] as const]) {
    const range = ranges[table]
    if (range === null) continue
    const { count, last } = compareTable(table, own[table], rows, range, unequal, onProgress)
    sum += count
    if (count >= COMPARED_ROWS_MAX) return { unequal, through: cursorOf({ table, key: last }), count: sum }
  }
  return { unequal, through, count: sum }
}

/**
 * Compares one table with the chunk, and adds any mismatched rows to `found`. Returns how many local rows were
 * compared, and the key of the last one.
 */
function compareTable(
  table: Table,
  own: LocalRows[Table],
  chunk: EncodedChunk['entries'],
  { behind, through }: KeyRange,
  found: UnequalRow[],
  onProgress: () => void,
): { readonly count: number; readonly last: string } {
  const others = new Map(chunk.map(({ key, row }) => [key, row]))
  let last = ''
  let count = 0
  for (const [key, row] of own.stored(behind)) {
    if (through !== null && compareKeys(key, through) > 0) break
    if (count >= COMPARED_ROWS_MAX) {
      for (const other of others.keys()) if (compareKeys(other, last) > 0) others.delete(other)
      break
    }
    compareRow(table, key, row, others.get(key), found)
    onProgress()
    others.delete(key)
    last = key
    count += 1
  }
  for (const [key, row] of others) {
    compareRow(table, key, own.encodedRow(key), row, found)
    onProgress()
  }
  return { count, last }
}

/** Compares a local row with the other node's version, and adds a mismatch to `found`. A missing row is undefined. */
function compareRow(
  table: Table,
  key: string,
  own: Uint8Array | undefined,
  other: Uint8Array | undefined,
  found: UnequalRow[],
): void {
  // Fast path: nearly all rows are byte-for-byte identical.
  if (own !== undefined && other !== undefined && Buffer.compare(own, other) === 0) return
  const at = cursorOf({ table, key })
  const here = own && normalizeRow(table, own)
  if (here === null) throw new StoreError('corrupt', `this node's record of ${JSON.stringify(key)} is damaged.`)
  if (here !== undefined && other !== undefined && here.equals(normalizeRow(table, other) ?? other)) return
  const isHere = here !== undefined && !isDeadRow(table, here)
  const isThere = other !== undefined && !isDeadRow(table, other)
  if (!isHere && !isThere) return
  const slot = here === undefined ? 0 : slotOf(here)
  found.push({ at, own: isHere ? slot : 0, deleted: isHere ? 0 : slot, other: isThere ? slotOf(other) : 0 })
}
