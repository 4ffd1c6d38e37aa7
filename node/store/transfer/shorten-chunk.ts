import { type ChunkRead, rowsIn } from '../format/chunk.ts'
import { comparePositions, cursorOf, type Position, positionOf } from '../format/cursor.ts'
import type { Entries } from '../merged/entries.ts'
import type { Sessions } from '../merged/sessions.ts'

/** Deleting or replacing a row takes about as long as reading this many bytes. */
const ROW_COST_BYTES = 4_096

type Tables = { readonly entries: Entries; readonly sessions: Sessions }
type SizedRows = Iterable<readonly [Position, bytes: number]>

/**
 * A small chunk can replace any amount of local data: in a whole snapshot, even an empty chunk deletes all rows in its
 * range. Returns the beginning of the chunk that affects about `bytesMax`, exactly as if the source had stopped there.
 * Returns null if the entire chunk fits.
 *
 * `wholeFrom` is the cursor at which a chunk of a whole snapshot begins, or null for an incremental snapshot.
 */
export function shortenChunk(
  tables: Tables,
  { chunk, cursor }: ChunkRead,
  wholeFrom: string | null,
  bytesMax: number,
): ChunkRead | null {
  const affected = wholeFrom === null ? replacedRows(tables, chunk) : rowsBetween(tables, wholeFrom, cursor)
  const last = lastThatFits(affected, bytesMax)
  if (last === null) return null
  const next = rowsIn(chunk).find((row) => comparePositions(row, last) > 0)
  return { chunk: chunk.subarray(0, next?.offset), cursor: cursorOf(last) }
}

/** Returns null if all rows fit. The first row always fits. */
function lastThatFits(rows: SizedRows, bytesMax: number): Position | null {
  let last: Position | null = null
  let total = 0
  for (const [position, bytes] of rows) {
    total += ROW_COST_BYTES + bytes
    if (total > bytesMax && last !== null) return last
    last = position
  }
  return null
}

function* replacedRows(tables: Tables, chunk: Uint8Array): SizedRows {
  for (const row of rowsIn(chunk)) {
    const bytes = tables[row.table].storedBytes(row.key)
    if (bytes > 0) yield [row, bytes]
  }
}

function* rowsBetween(tables: Tables, behind: string, through: string): SizedRows {
  const from = positionOf(behind)
  const to = through === '' ? null : positionOf(through)
  for (const table of new Set([from.table, 'sessions'] as const)) {
    for (const [key, bytes = 0] of tables[table].storedSizes(table === from.table ? from.key : '')) {
      if (to !== null && comparePositions({ table, key }, to) > 0) return
      yield [{ table, key }, bytes]
    }
  }
}
