import type { BinaryWriter } from '@bufbuild/protobuf/wire'
import type { Value } from '../../../lang/index.ts'
import {
  PatchEntryTag,
  PatchTag,
  RecordedResultTag,
  SessionUpdateTag,
} from '../../../proto/gen/decree/v1/record.tags.ts'
import { encodedBy } from '../../../proto/wire/encode.ts'
import { formatFor, isKnownFormat } from '../../../proto/wire/entries-format.ts'
import { LATEST } from '../../../proto/wire/features.ts'
import { WireReader } from '../../../proto/wire/reader.ts'
import { longLivedValueReader, type ReadValue } from '../../codec/encoded-value.ts'
import { writeValueField } from '../../codec/value-writer.ts'
import { type Entry, type Session, sortedResults, withAttributes, writeAttributes, writeCount } from './rows.ts'

/** The changes made by a batch of transactions. An encoded patch is the body of a decree. */
export interface Patch {
  /** The latest revision assigned by this batch or an earlier one. */
  readonly revision: number
  /** The batch's timestamp, in ms since 1970. Timestamps never decrease from one slot to the next. */
  readonly timeMs: number
  readonly entries: ReadonlyMap<string, PatchEntry>
  readonly sessions: ReadonlyMap<string, SessionUpdate>
  /**
   * Entries that later transactions in the same batch have overwritten, oldest first for each key. Only watches need
   * them. Leaders up to 0.6.0 also list writes that their own transaction has overwritten, which readers must skip.
   */
  readonly replaced?: readonly ReplacedEntry[]
  /**
   * Whether `entries` and `replaced` together contain every write in the batch. If so, the changes made by each
   * individual transaction can be reconstructed.
   */
  readonly isWhole?: boolean
}

export type ReplacedEntry = readonly [key: string, entry: PatchEntry]

/** A key's new state. It has no slot field, because the enclosing decree determines the slot. */
export type PatchEntry = Omit<Entry, 'slot'>

/** A patch's changes to one session. */
export type SessionUpdate = Omit<Session, 'slot' | 'timeMs'>

/** Encodes the body of a decree. Throws an Error on a value that cannot be encoded (see `writeValue`). */
export function encodePatch(patch: Patch): Uint8Array {
  const { revision, timeMs, entries, sessions, replaced = [], isWhole = false } = patch
  return encodedBy((writer) => {
    writer.uint32(PatchTag.format).uint32(Math.max(formatFor(entries), formatFor(replaced)))
    writeCount(writer, PatchTag.revision, revision)
    writeCount(writer, PatchTag.timeMs, timeMs)
    for (const [key, entry] of entries) writeEntry(writer, PatchTag.entries, key, entry)
    for (const [id, update] of sessions) writeSession(writer, id, update)
    for (const [key, entry] of replaced) writeEntry(writer, PatchTag.replaced, key, entry)
    if (isWhole) writer.uint32(PatchTag.whole).bool(true)
  })
}

/** Writes an entry as a nested `PatchEntry` or `KeyChange` message. The two message types have the same fields. */
export function writeEntry(writer: BinaryWriter, tag: number, key: string, entry: PatchEntry): void {
  writeEntryFields(writer.uint32(tag).fork(), key, entry)
  writer.join()
}

/** Like `writeEntry`, but without the enclosing tag and length. */
export function writeEntryFields(writer: BinaryWriter, key: string, entry: PatchEntry): void {
  const { revision, version, value } = entry
  if (key !== '') writer.uint32(PatchEntryTag.key).string(key)
  writeCount(writer, PatchEntryTag.revision, revision)
  writeCount(writer, PatchEntryTag.version, version)
  if (value !== null) writeValueField(writer, PatchEntryTag.value, value)
  writeAttributes(writer, entry)
}

function writeSession(writer: BinaryWriter, id: string, { dropped, acked, results }: SessionUpdate): void {
  writer.uint32(PatchTag.sessions).fork()
  if (id !== '') writer.uint32(SessionUpdateTag.id).string(id)
  if (dropped) writer.uint32(SessionUpdateTag.dropped).bool(true)
  writeCount(writer, SessionUpdateTag.acked, acked)
  for (const [number, result] of sortedResults(results)) {
    writer.uint32(SessionUpdateTag.results).fork()
    writeCount(writer, RecordedResultTag.number, number)
    if (result.length > 0) writer.uint32(RecordedResultTag.result).bytes(result)
    writer.join()
  }
  writer.join()
}

/**
 * Decodes a patch. Throws an Error if the bytes are malformed or in an unsupported format. The result keeps no
 * reference to the bytes. If the patch comes from a client, pass a `readValue` that validates the values.
 */
export function decodePatch(bytes: Uint8Array, readValue = longLivedValueReader()): Patch {
  const reader = new WireReader(bytes)
  const entries = new Map<string, PatchEntry>()
  const sessions = new Map<string, SessionUpdate>()
  const replaced: ReplacedEntry[] = []
  let format = 0
  let revision = 0
  let timeMs = 0
  let isWhole = false
  reader.message(bytes.length, (tag) => {
    if (tag === PatchTag.entries) entries.set(...readEntry(reader, reader.partEnd(bytes.length), readValue))
    else if (tag === PatchTag.replaced) replaced.push(readEntry(reader, reader.partEnd(bytes.length), readValue))
    else if (tag === PatchTag.whole) isWhole = reader.bool()
    else if (tag === PatchTag.sessions) readSession(reader, reader.partEnd(bytes.length), sessions)
    else if (tag === PatchTag.format) format = reader.uint32()
    else if (tag === PatchTag.revision) revision = reader.count()
    else if (tag === PatchTag.timeMs) timeMs = reader.count()
    else return false
    return true
  })
  if (!isKnownFormat(format))
    throw new Error(`a patch of format ${format}; this node reads formats up to ${LATEST.entries}`)
  return { revision, timeMs, entries, sessions, replaced, isWhole }
}

/** Returns the writes in `replaced` that were the last to their key in their revision. */
export function visibleReplaced({ entries, replaced = [] }: Patch): readonly ReplacedEntry[] {
  const nextRevisions = new Map<string, number>()
  const isVisible = ([key, { revision }]: ReplacedEntry): boolean => {
    const next = nextRevisions.get(key) ?? entries.get(key)?.revision
    nextRevisions.set(key, revision)
    return next !== revision
  }
  return replaced.toReversed().filter(isVisible).reverse()
}

function readEntry(reader: WireReader, end: number, readValue: ReadValue): ReplacedEntry {
  let key = ''
  let owner = ''
  let revision = 0
  let version = 0
  let expiresMs = 0
  let created = 0
  let value: Value = null
  while (reader.pos < end) {
    const tag = reader.uint32()
    if (tag === PatchEntryTag.key) key = reader.string()
    else if (tag === PatchEntryTag.revision) revision = reader.count()
    else if (tag === PatchEntryTag.version) version = reader.count()
    else if (tag === PatchEntryTag.value) value = readValue(reader, reader.partEnd(end))
    else if (tag === PatchEntryTag.expiresMs) expiresMs = reader.count()
    else if (tag === PatchEntryTag.created) created = reader.count()
    else if (tag === PatchEntryTag.owner) owner = reader.string()
    else reader.skipUnknownField(tag, end)
  }
  reader.expectEnd(end)
  return [key, withAttributes({ revision, version, value }, expiresMs, created, owner)]
}

function readSession(reader: WireReader, end: number, sessions: Map<string, SessionUpdate>): void {
  let id = ''
  let dropped = false
  let acked = 0
  const results = new Map<number, Uint8Array>()
  // A session's results outlive the decree. Copy the session's bytes, because a subarray would keep the whole decree in
  // memory. A copy in Node's buffer pool would likewise keep a block of 8 KiB.
  const copy = new Uint8Array(reader.source.subarray(reader.pos, end))
  const memory = copy.buffer
  const shift = copy.byteOffset - reader.pos
  while (reader.pos < end) {
    const tag = reader.uint32()
    if (tag === SessionUpdateTag.results) readResult(reader, reader.partEnd(end), results, memory, shift)
    else if (tag === SessionUpdateTag.id) id = reader.string()
    else if (tag === SessionUpdateTag.dropped) dropped = reader.bool()
    else if (tag === SessionUpdateTag.acked) acked = reader.count()
    else reader.skipUnknownField(tag, end)
  }
  reader.expectEnd(end)
  sessions.set(id, { dropped, acked, results })
}

/**
 * Decodes one request's result and adds it to `results`. The result points into `memory`, the caller's copy of the
 * input. The byte at reader position p is at offset `p + shift` in that copy.
 */
function readResult(
  reader: WireReader,
  end: number,
  results: Map<number, Uint8Array>,
  memory: ArrayBuffer,
  shift: number,
): void {
  let number = 0
  let result: Uint8Array = NO_RESULT
  while (reader.pos < end) {
    const tag = reader.uint32()
    if (tag === RecordedResultTag.number) number = reader.count()
    else if (tag === RecordedResultTag.result) {
      const resultEnd = reader.partEnd(end)
      result = new Uint8Array(memory, reader.pos + shift, resultEnd - reader.pos)
      reader.pos = resultEnd
    } else reader.skipUnknownField(tag, end)
  }
  reader.expectEnd(end)
  results.set(number, result)
}

const NO_RESULT = new Uint8Array()
