import type { BinaryWriter } from '@bufbuild/protobuf/wire'
import type { Value } from '../../../lang/index.ts'
import { EntryRowTag, SessionRowTag } from '../../../proto/gen/decree/v1/record.tags.ts'
import { type RecordedResult, SessionRow } from '../../../proto/gen/decree/v1/record.ts'
import { encoded, encodeToSharedBuffer } from '../../../proto/wire/encode.ts'
import { WireReader } from '../../../proto/wire/reader.ts'
import { type ReadValue, readInPlace, readTrusted, readUntrusted } from '../../codec/encoded-value.ts'
import { asBuffer, asBytes } from '../../codec/records.ts'
import { writeValueField } from '../../codec/value-writer.ts'

/** A key's latest state. A stored entry with a `null` value is a tombstone: the key has been deleted. */
export interface Entry {
  /** The slot of the decree that wrote this entry. */
  readonly slot: number
  /** The revision of the transaction that wrote this entry. */
  readonly revision: number
  /** How many times the key has been overwritten since it was created. Always 0 for a tombstone. */
  readonly version: number
  readonly value: Value
  /**
   * The expiry time, in ms since 1970. The key may be deleted once a decree's timestamp reaches this time. Absent if
   * the key does not expire.
   */
  readonly expiresMs?: number
  /**
   * The revision at which the key was created, if known. It may be omitted until the key is first overwritten, because
   * until then it equals `revision`.
   */
  readonly created?: number
  /** The owning key, if any. Deleting the owner also deletes this key. */
  readonly owner?: string
}

/** The optional fields of an entry. Most entries have none of them. */
type Attributes = Pick<Entry, 'expiresMs' | 'created' | 'owner'>

/**
 * Adds the optional fields to an entry. An argument of 0 or an empty string means that the field is absent, as in the
 * protobuf encoding.
 */
export function withAttributes<T extends object>(
  entry: T,
  expiresMs: number,
  created: number,
  owner: string,
): T & Attributes {
  const attributes: { -readonly [name in keyof Attributes]: Attributes[name] } = entry
  if (expiresMs !== 0) attributes.expiresMs = expiresMs
  if (created !== 0) attributes.created = created
  if (owner !== '') attributes.owner = owner
  return entry
}

/** The stored state of a client session. */
export interface Session {
  /** The latest slot that changed the session. */
  readonly slot: number
  /** The timestamp of the decree in `slot`, in ms since 1970. */
  readonly timeMs: number
  /** The session has expired, and this record is its tombstone. */
  readonly dropped: boolean
  /** The client has acknowledged all requests numbered below this value, so their results are no longer needed. */
  readonly acked: number
  /** The encoded results of unacknowledged requests, by request number. */
  readonly results: ReadonlyMap<number, Uint8Array>
}

// All encoders in this file are deterministic: the same data always produces the same bytes.

/** The result may share a buffer with other rows. Pass it to `unshared` in order to keep it. */
export function encodeEntry(entry: Entry): Uint8Array {
  const { slot, revision, version, value } = entry
  return encodeToSharedBuffer((writer) => {
    writeCount(writer, EntryRowTag.slot, slot)
    writeCount(writer, EntryRowTag.revision, revision)
    writeCount(writer, EntryRowTag.version, version)
    if (value === null) return
    writeValueField(writer, EntryRowTag.value, value)
    writeAttributes(writer, entry)
  })
}

/**
 * Writes an entry's optional fields. Their field numbers are the same in every message and record that contains
 * entries.
 */
export function writeAttributes(writer: BinaryWriter, { expiresMs = 0, created = 0, owner = '' }: Attributes): void {
  writeCount(writer, EntryRowTag.expiresMs, expiresMs)
  writeCount(writer, EntryRowTag.created, created)
  if (owner !== '') writer.uint32(EntryRowTag.owner).string(owner)
}

/** Decodes an `EntryRow`. Throws an Error if the bytes are malformed. The result keeps no reference to the bytes. */
export function decodeEntry(bytes: Uint8Array, readValue: ReadValue = readTrusted): Entry {
  if (bytes.length > POOLED_ROW_BYTES_MAX) return readEntryRow(new WireReader(bytes), bytes.length, readValue)
  if (poolUsed + bytes.length > pool.len) {
    pool = new WireReader(Buffer.allocUnsafeSlow(POOL_BYTES))
    poolUsed = 0
  }
  pool.source.set(bytes, poolUsed)
  pool.restartAt(poolUsed)
  const entry = readEntryRow(pool, poolUsed + bytes.length, readValue === readTrusted ? readInPlace : readValue)
  if (typeof entry.value === 'object') poolUsed += bytes.length
  return entry
}

/**
 * Small rows are copied into a pool, where their lists and maps stay. That is faster than creating a reader for each row
 * and a buffer for each value. As with Node's buffer pool, one value keeps the whole block alive.
 */
let pool = new WireReader(Buffer.alloc(0))
let poolUsed = 0
const POOL_BYTES = 8_192
const POOLED_ROW_BYTES_MAX = 1_024

/** Reads the `EntryRow` between the reader's position and `end`. */
export function readEntryRow(reader: WireReader, end: number, readValue: ReadValue): Entry {
  let slot = 0
  let revision = 0
  let version = 0
  let expiresMs = 0
  let created = 0
  let owner = ''
  let value: Value = null
  while (reader.pos < end) {
    const tag = reader.uint32()
    if (tag === EntryRowTag.slot) slot = reader.count()
    else if (tag === EntryRowTag.revision) revision = reader.count()
    else if (tag === EntryRowTag.version) version = reader.count()
    else if (tag === EntryRowTag.value) value = readValue(reader, reader.partEnd(end))
    else if (tag === EntryRowTag.expiresMs) expiresMs = reader.count()
    else if (tag === EntryRowTag.created) created = reader.count()
    else if (tag === EntryRowTag.owner) owner = reader.string()
    else reader.skipUnknownField(tag, end)
  }
  reader.expectEnd(end)
  return withAttributes(requireSlot({ slot, revision, version, value }), expiresMs, created, owner)
}

/** Like `decodeEntry`, but does not decode the value. A live entry gets a placeholder value. */
export function decodeEntryMetadata(bytes: Uint8Array): Entry {
  return decodeEntry(bytes, skipValue)
}

function skipValue(reader: WireReader, end: number): Value {
  reader.pos = end
  return true
}

export function sessionOfRow({ results, ...session }: SessionRow): Session {
  return { ...session, results: decodeResults(results) }
}

export function encodeSession({ results, ...session }: Session): Uint8Array {
  return encoded(SessionRow, { ...session, results: encodeResults(results) })
}

/** Sorts the results by request number, so that equal sessions have identical rows. */
export function encodeResults(results: Session['results']): RecordedResult[] {
  return Array.from(sortedResults(results), ([number, result]) => ({ number, result: asBuffer(result) }))
}

export function decodeResults(records: readonly RecordedResult[]): Session['results'] {
  return new Map(records.map(({ number, result }) => [number, asBytes(result)]))
}

/** Returns the results sorted by request number. They are usually sorted already. */
export function sortedResults(results: ReadonlyMap<number, Uint8Array>): Iterable<readonly [number, Uint8Array]> {
  let last = Number.NEGATIVE_INFINITY
  for (const number of results.keys()) {
    if (number < last) return [...results].sort(([a], [b]) => a - b)
    last = number
  }
  return results
}

/** Decodes a `SessionRow`. Throws an Error if the bytes are malformed. The result keeps no reference to the bytes. */
export function decodeSession(bytes: Uint8Array): Session {
  return sessionOfRow(requireSlot(SessionRow.decode(bytes)))
}

/** Decodes only a row's slot, which has the same field tag in all tables. Throws an Error if the row is malformed. */
export function slotOf(bytes: Uint8Array): number {
  return requireSlot({ slot: fieldOf(bytes, EntryRowTag.slot)?.count() ?? 0 }).slot
}

/** Decodes only the time of a session's latest change. Throws an Error if the row is malformed. */
export function timeOf(bytes: Uint8Array): number {
  return Number(fieldOf(bytes, SessionRowTag.timeMs)?.uint64() ?? 0)
}

/** Decodes only an entry's expiry time or owner (see `lifetimeOf`). Throws an Error if the row is malformed. */
export function lifetimeOfRow(bytes: Uint8Array): number | string | undefined {
  return (
    fieldOf(bytes, EntryRowTag.owner)?.string() ??
    (Number(fieldOf(bytes, EntryRowTag.expiresMs)?.uint64() ?? 0) || undefined)
  )
}

/** An entry's expiry time or its owner's key, or undefined if it has neither. */
export function lifetimeOf(entry: Attributes | undefined): number | string | undefined {
  return entry?.expiresMs ?? entry?.owner
}

/** Whether the encoded row is a tombstone. Throws an Error if the row is malformed. */
export function isDeadRow(table: 'entries' | 'sessions', bytes: Uint8Array): boolean {
  if (table === 'entries') return fieldOf(bytes, EntryRowTag.value) === null
  return fieldOf(bytes, SessionRowTag.dropped) !== null
}

/** Re-encodes a row, because older versions may have encoded it differently. Returns null if it is malformed. */
export function normalizeRow(table: 'entries' | 'sessions', row: Uint8Array): Buffer | null {
  try {
    return Buffer.from(
      table === 'entries' ? encodeEntry(decodeEntry(row, readUntrusted)) : encodeSession(decodeSession(row)),
    )
  } catch {
    return null
  }
}

export function isReadable(table: 'entries' | 'sessions', row: Uint8Array): boolean {
  return normalizeRow(table, row) !== null
}

/** The row of an entry that a release up to 0.9.0 has lost. Any write replaces it, and no real entry has revision 0. */
export const LOST_ROW = Buffer.from(encodeEntry({ slot: 1, revision: 0, version: 0, value: true }))

export function isLostRow(row: Uint8Array): boolean {
  return row.length === LOST_ROW.length && LOST_ROW.equals(row)
}

/** Returns a reader positioned at the field's value, or null if the record has no such field. */
function fieldOf(bytes: Uint8Array, tag: number): WireReader | null {
  const reader = new WireReader(bytes)
  while (reader.pos < reader.len) {
    const [number, type] = reader.tag()
    if (number === tag >>> 3) return reader
    reader.skip(type)
  }
  return null
}

/** Throws if the row's slot is 0, which is never valid and is a common symptom of corruption. */
function requireSlot<T extends { readonly slot: number }>(row: T): T {
  if (row.slot === 0) throw new Error('a row without a slot')
  return row
}

/** Writes an integer field. A value of 0 is omitted, as is standard in Protocol Buffers. */
export function writeCount(writer: BinaryWriter, tag: number, count: number): void {
  if (count !== 0) writer.uint32(tag).uint64(count)
}
