import { EntryRow, SessionRow, Chunk as WireChunk } from '../../proto/gen/decree/v1/record.ts'
import { formatFor, isKnownFormat } from '../../proto/wire/entries-format.ts'
import { LATEST } from '../../proto/wire/features.ts'
import { cursorOf, type Position } from './cursor.ts'
import { type Entry, entryOfRow, type Session, sessionOfRow, slotOf } from './rows.ts'
import { type Pausable, type Rows, textOf, walk } from './tables.ts'

/** A decoded chunk of a snapshot. */
export interface Chunk {
  readonly revision: number
  readonly timeMs: number
  readonly entries: readonly (readonly [key: string, entry: Entry])[]
  readonly sessions: readonly (readonly [id: string, session: Session])[]
}

/** A chunk of data to send to another node. */
export interface ChunkRead {
  /** The encoded chunk; see `readChunk`. */
  readonly chunk: Uint8Array
  /** The position at which the next chunk begins, or an empty string if this is the last chunk. */
  readonly cursor: string
}

/**
 * The maximum number of rows scanned for one chunk. At this limit, the chunk is sent even if it is empty. Without the
 * limit, a peer that needs only a few rows might have to wait for a scan of the whole store.
 */
export const CHUNK_ROWS_SEEN_MAX = 20_000

/**
 * Reads the snapshot chunk that follows `position`. Only rows written after slot `after` are included. Entries come
 * first, then sessions, both in key order. Each row has the value that was current when that row was read.
 *
 * A chunk holds as many rows as fit into `bytesMax`. A row larger than `bytesMax` gets a chunk of its own. An empty
 * chunk does not mark the end of the snapshot; only an empty cursor does. The chunk also ends early once `isLate`
 * returns true.
 *
 * Throws an Error if a row cannot be read.
 */
export function* readChunk(
  source: Rows,
  state: { readonly revision: number; readonly timeMs: number },
  after: number,
  position: Position,
  bytesMax: number,
  isLate = () => false,
): Pausable<ChunkRead> {
  const chunk: WireChunk = { format: 0, revision: 0, timeMs: 0, entries: [], sessions: [] }
  const done = (cursor: string): ChunkRead => {
    // The chunk's revision and timestamp must be at least as recent as its rows. Writes continue during the scan, so
    // read both values last.
    const { revision, timeMs } = state
    const format = formatFor(chunk.entries.map(({ key, row }) => [key, row ?? {}]))
    return { chunk: WireChunk.encode({ ...chunk, format, revision, timeMs }).finish(), cursor }
  }
  let bytes = 0
  let seen = 0
  let last: { readonly table: Position['table']; readonly key: Uint8Array } | null = null
  for (const table of ['entries', 'sessions'] as const) {
    if (table === 'entries' && position.table === 'sessions') continue
    for (const rows of walk(source, table, Buffer.from(table === position.table ? position.key : ''))) {
      const mustEnd = seen > 0 && isLate()
      for (const { key, value } of rows) {
        const isNew = slotOf(value) > after
        const size = isNew ? key.length + value.length + ROW_OVERHEAD_BYTES : 0
        if (mustEnd || seen >= CHUNK_ROWS_SEEN_MAX || (isNew && bytes > 0 && bytes + size > bytesMax)) {
          return done(last === null ? '' : cursorOf({ table: last.table, key: textOf(last.key) }))
        }
        if (isNew && table === 'entries') chunk.entries.push({ key: textOf(key), row: EntryRow.decode(value) })
        else if (isNew) chunk.sessions.push({ id: textOf(key), row: SessionRow.decode(value) })
        bytes += size
        seen += 1
        last = { table, key }
      }
      yield
    }
  }
  return done('')
}

/** Decodes a snapshot chunk. Throws an Error if the bytes are malformed or the format is unsupported. */
export function decodeChunk(bytes: Uint8Array): Chunk {
  const { format, revision, timeMs, entries, sessions } = WireChunk.decode(bytes)
  if (!isKnownFormat(format))
    throw new Error(`a chunk of format ${format}; this node reads formats up to ${LATEST.entries}`)
  return {
    revision,
    timeMs,
    entries: entries.map(({ key, row }) => {
      if (row === undefined) throw new Error(`a chunk without a row for the key ${JSON.stringify(key)}`)
      return [key, entryOfRow(row)]
    }),
    sessions: sessions.map(({ id, row }) => {
      if (row === undefined) throw new Error(`a chunk without a row for the session ${id}`)
      return [id, sessionOfRow(row)]
    }),
  }
}

/** The estimated number of bytes that protobuf field tags and length prefixes add to each row. */
const ROW_OVERHEAD_BYTES = 12
