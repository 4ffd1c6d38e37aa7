import { ChunkTag, EncodedRowTag } from '../../../proto/gen/decree/v1/record.tags.ts'
import { SessionRow } from '../../../proto/gen/decree/v1/record.ts'
import { encodedBy } from '../../../proto/wire/encode.ts'
import { formatFor, isKnownFormat } from '../../../proto/wire/entries-format.ts'
import { LATEST } from '../../../proto/wire/features.ts'
import { WireReader } from '../../../proto/wire/reader.ts'
import { longLivedValueReader } from '../../codec/encoded-value.ts'
import type { Keyed } from '../../shared/merge-scans.ts'
import { type Pausable, type Row, type Rows, textOf, walk } from '../tables.ts'
import { cursorOf, type Position } from './cursor.ts'
import {
  decodeEntryMetadata,
  decodeSession,
  type Entry,
  readEntryRow,
  type Session,
  sessionOfRow,
  slotOf,
  writeCount,
} from './rows.ts'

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
  const included = { entries: [] as Row[], sessions: [] as Row[] }
  const entries: Keyed<Entry>[] = []
  // The chunk's revision and timestamp must be at least as recent as its rows. Writes continue during the scan, so
  // read both values last.
  const done = (cursor: string): ChunkRead => ({ chunk: encodeChunk(formatFor(entries), state, included), cursor })
  let bytes = 0
  let seen = 0
  let last: { readonly table: Position['table']; readonly key: Uint8Array } | null = null
  for (const table of ['entries', 'sessions'] as const) {
    if (table === 'entries' && position.table === 'sessions') continue
    for (const rows of walk(source, table, Buffer.from(table === position.table ? position.key : ''))) {
      const mustEnd = seen > 0 && isLate()
      for (const row of rows) {
        const { key, value } = row
        const isNew = slotOf(value) > after
        const size = isNew ? key.length + value.length + ROW_OVERHEAD_BYTES : 0
        if (mustEnd || seen >= CHUNK_ROWS_SEEN_MAX || (isNew && bytes > 0 && bytes + size > bytesMax)) {
          return done(last === null ? '' : cursorOf({ table: last.table, key: textOf(last.key) }))
        }
        if (isNew) {
          // Decoding keeps a malformed row from reaching the other node.
          if (table === 'entries') entries.push([textOf(key), decodeEntryMetadata(value)])
          else decodeSession(value)
          included[table].push(row)
        }
        bytes += size
        seen += 1
        last = { table, key }
      }
      yield
    }
  }
  return done('')
}

/** Encodes a `Chunk` message. The rows are copied as they are stored. */
function encodeChunk(
  format: number,
  { revision, timeMs }: Pick<Chunk, 'revision' | 'timeMs'>,
  rows: Readonly<Record<Position['table'], readonly Row[]>>,
): Uint8Array {
  return encodedBy((writer) => {
    writeCount(writer, ChunkTag.format, format)
    writeCount(writer, ChunkTag.revision, revision)
    writeCount(writer, ChunkTag.timeMs, timeMs)
    for (const table of ['entries', 'sessions'] as const) {
      for (const { key, value } of rows[table])
        writer
          .uint32(ChunkTag[table])
          .fork()
          .uint32(EncodedRowTag.key)
          .bytes(key)
          .uint32(EncodedRowTag.row)
          .bytes(value)
          .join()
    }
  })
}

/** Decodes a snapshot chunk. Throws an Error if the bytes are malformed or the format is unsupported. */
export function decodeChunk(bytes: Uint8Array): Chunk {
  const reader = new WireReader(bytes)
  const readValue = longLivedValueReader()
  const entries: Keyed<Entry>[] = []
  const sessions: Keyed<Session>[] = []
  const readEntry = (end: number): Entry => readEntryRow(reader, end, readValue)
  const readSession = (end: number): Session => sessionOfRow(SessionRow.decode(reader, end - reader.pos))
  let format = 0
  let revision = 0
  let timeMs = 0
  reader.message(bytes.length, (tag) => {
    if (tag === ChunkTag.entries) entries.push(readKeyed(reader, readEntry))
    else if (tag === ChunkTag.sessions) sessions.push(readKeyed(reader, readSession))
    else if (tag === ChunkTag.format) format = reader.uint32()
    else if (tag === ChunkTag.revision) revision = reader.count()
    else if (tag === ChunkTag.timeMs) timeMs = reader.count()
    else return false
    return true
  })
  if (!isKnownFormat(format))
    throw new Error(`a chunk of format ${format}; this node reads formats up to ${LATEST.entries}`)
  return { revision, timeMs, entries, sessions }
}

/** Lists a chunk's rows without decoding them. Rows are encoded last, so the bytes before any `offset` are a valid chunk. */
export function rowsIn(bytes: Uint8Array): readonly (Position & { readonly offset: number })[] {
  const reader = new WireReader(bytes)
  const rows: (Position & { readonly offset: number })[] = []
  const skip = (end: number): number => (reader.pos = end)
  reader.message(bytes.length, (tag) => {
    if (tag !== ChunkTag.entries && tag !== ChunkTag.sessions) return false
    const offset = reader.pos - 1
    rows.push({ table: tag === ChunkTag.entries ? 'entries' : 'sessions', key: readKeyed(reader, skip)[0], offset })
    return true
  })
  return rows
}

function readKeyed<T>(reader: WireReader, readRow: (end: number) => T): Keyed<T> {
  const end = reader.partEnd(reader.len)
  let key = ''
  let row: T | undefined
  reader.message(end, (tag) => {
    if (tag === EncodedRowTag.key) key = reader.string()
    else if (tag === EncodedRowTag.row) row = readRow(reader.partEnd(end))
    else return false
    return true
  })
  if (row === undefined) throw new Error(`a chunk without a row for the key ${JSON.stringify(key)}`)
  return [key, row]
}

/** The estimated number of bytes that protobuf field tags and length prefixes add to each row. */
const ROW_OVERHEAD_BYTES = 12
