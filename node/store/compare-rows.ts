import { compareKeys } from '../../lang/values.ts'
import { EncodedChunk } from '../../proto/gen/decree/v1/record.ts'
import { isKnownFormat } from '../../proto/wire/entries-format.ts'
import { readUntrusted } from '../codec/encoded-value.ts'
import { cursorOf, type KeyRange, type Position, rangesOf } from './cursor.ts'
import type { MergedTable } from './merged-table.ts'
import { decodeEntry, decodeSession, encodeEntry, encodeSession, isDeadRow, slotOf } from './rows.ts'

type Table = Position['table']

export type LocalRows = Readonly<Record<Table, Pick<MergedTable<{ readonly slot: number }>, 'stored' | 'unstored'>>>

/** An entry or a session that differs between two nodes. */
export interface UnequalRow {
  /** A snapshot cursor that identifies the row's table and key. */
  readonly at: string
  /**
   * The slot in which this node's row was written. The value is 0 for a missing or deleted row, and null for an
   * unreadable row.
   */
  readonly own: number | null
  /** The slot of this node's tombstone; 0 if there is none. */
  readonly deleted: number
  /** The slot in which the other node's row was written, or 0 if the row is missing or deleted. */
  readonly other: number
  /** The other node's encoded row, or null if the row is missing or deleted. */
  readonly row: Uint8Array | null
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
 * incremental one. See `MergedRows.compare`.
 */
export function compareRows(
  own: LocalRows,
  chunk: Uint8Array,
  behind: string,
  through: string,
): ComparisonResult | null {
  const { format, entries, sessions } = EncodedChunk.decode(chunk)
  if (!isKnownFormat(format)) return null
  const ranges = rangesOf({ behind, through, upTo: 0 })
  const unequal: UnequalRow[] = []
  let sum = 0
  for (const [table, rows] of [['entries', entries] as const, ['sessions', sessions] as const]) {
    const range = ranges[table]
    if (range === null) continue
    const { count, last } = compareTable(table, own[table], rows, range, unequal)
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
    found.push(...unequal(table, key, row, others.get(key)))
    others.delete(key)
    last = key
    count += 1
  }
  for (const [key, row] of others) found.push(...unequal(table, key, own.unstored(key), row))
  return { count, last }
}

/**
 * Compares a local row with the other node's version. Returns one `UnequalRow` if they differ, or an empty array if
 * they match. `own` is undefined if there is no local row, and null if the row is unreadable.
 */
function unequal(
  table: Table,
  key: string,
  own: Uint8Array | null | undefined,
  other: Uint8Array | undefined,
): readonly UnequalRow[] {
  // Fast path: nearly all rows are byte-for-byte identical.
  if (own && other !== undefined && Buffer.compare(own, other) === 0) return EQUAL
  const here = own ? normalizeRow(table, own) : own
  if (here && other !== undefined && here.equals(normalizeRow(table, other) ?? other)) return EQUAL
  const isHere = here ? !isDeadRow(table, here) : here === null
  const isThere = other !== undefined && !isDeadRow(table, other)
  if (!isHere && !isThere) return EQUAL
  const slot = here ? slotOf(here) : 0
  return [
    {
      at: cursorOf({ table, key }),
      own: here === null ? null : isHere ? slot : 0,
      deleted: isHere ? 0 : slot,
      other: isThere ? slotOf(other) : 0,
      row: isThere ? other : null,
    },
  ]
}

const EQUAL: readonly UnequalRow[] = []

/** Whether the row can be decoded. */
export function isReadable(table: Table, row: Uint8Array): boolean {
  return normalizeRow(table, row) !== null
}

/** Re-encodes the row, because older versions may have encoded it differently. Returns null if it is damaged. */
function normalizeRow(table: Table, row: Uint8Array): Buffer | null {
  try {
    return Buffer.from(
      table === 'entries' ? encodeEntry(decodeEntry(row, readUntrusted)) : encodeSession(decodeSession(row)),
    )
  } catch {
    return null
  }
}
