import { crc32 } from 'node:zlib'
import { asBuffer } from '../../codec/records.ts'

// The format of log segments. A segment begins with a header (`SegmentHead`) that fills one page. Frames follow, each
// padded with zeros to a multiple of eight bytes. A frame contains the records that became durable together. Its
// checksum covers the store's id, the segment's number and the frame's sequence number, so frames from another store or
// from an earlier use of the same file are invalid. Numbers are little-endian.
//
// Layout of the segment header:
//
// - 16 bytes: `Decree log\r\n\x1a\n\0\0`
// - 4 bytes: format number (`LOG_FORMAT`)
// - 16 bytes: the store's id
// - 8 bytes: number of the segment
// - 8 bytes: size of the segment
// - 4 bytes: CRC-32 of the fields above
//
// Layout of a frame:
//
// - 4 bytes: `1MRF`
// - 4 bytes: CRC-32 of the store's id, the segment's number (8 bytes) and the rest of the frame after this field
// - 8 bytes: sequence number
// - 4 bytes: total size of the records, including their length fields
// - 4 bytes: number of records; 0 if the log continues in the next segment
// - for each record: its length in 4 bytes, followed by its contents

/** The format number of segments, frames and the records in them. */
export const LOG_FORMAT = 1

/** Size of the segment header. It fills a whole page, so that writing frames never touches the header's page. */
export const HEAD_BYTES = 4096

/** Length of a store's id. */
export const STORE_ID_BYTES = 16

export interface SegmentHead {
  readonly format: number
  readonly storeId: Uint8Array
  readonly segment: number
  /** The size of the segment file at creation. If the file is now smaller, it must have been truncated. */
  readonly bytes: number
}

const SEGMENT_MAGIC = Buffer.from('Decree log\r\n\x1a\n\0\0', 'latin1')
const HEAD_CHECKSUM_OFFSET = SEGMENT_MAGIC.length + 4 + STORE_ID_BYTES + 8 + 8

export function encodeHead({ format, storeId, segment, bytes }: SegmentHead): Uint8Array {
  const head = Buffer.alloc(HEAD_BYTES)
  head.set(SEGMENT_MAGIC, 0)
  head.writeUInt32LE(format, SEGMENT_MAGIC.length)
  head.set(storeId, SEGMENT_MAGIC.length + 4)
  head.writeBigUInt64LE(BigInt(segment), SEGMENT_MAGIC.length + 4 + STORE_ID_BYTES)
  head.writeBigUInt64LE(BigInt(bytes), SEGMENT_MAGIC.length + 4 + STORE_ID_BYTES + 8)
  head.writeUInt32LE(crc32(head.subarray(0, HEAD_CHECKSUM_OFFSET), 0), HEAD_CHECKSUM_OFFSET)
  return head
}

/** Decodes a segment's header. Returns null if the header is missing or damaged. */
export function decodeHead(segment: Uint8Array): SegmentHead | null {
  if (segment.length < HEAD_BYTES) return null
  const head = asBuffer(segment)
  if (!head.subarray(0, SEGMENT_MAGIC.length).equals(SEGMENT_MAGIC)) return null
  if (head.readUInt32LE(HEAD_CHECKSUM_OFFSET) !== crc32(head.subarray(0, HEAD_CHECKSUM_OFFSET), 0)) return null
  return {
    format: head.readUInt32LE(SEGMENT_MAGIC.length),
    storeId: new Uint8Array(head.subarray(SEGMENT_MAGIC.length + 4, SEGMENT_MAGIC.length + 4 + STORE_ID_BYTES)),
    segment: Number(head.readBigUInt64LE(SEGMENT_MAGIC.length + 4 + STORE_ID_BYTES)),
    bytes: Number(head.readBigUInt64LE(SEGMENT_MAGIC.length + 4 + STORE_ID_BYTES + 8)),
  }
}

export interface Frame {
  /** The frame's sequence number. Numbering starts at 1 and continues across segments. */
  readonly sequence: number
  /** The frame's records. A frame without records means that the log continues in the next segment. */
  readonly records: readonly Uint8Array[]
}

/** Size of a frame header: magic number, checksum, sequence number, length and record count. */
export const FRAME_HEADER_BYTES = 24
const FRAME_MAGIC_BYTES = Buffer.from('1MRF', 'latin1')
const FRAME_MAGIC = FRAME_MAGIC_BYTES.readUInt32LE()
/** Size of a record's length field. */
const RECORD_LENGTH_BYTES = 4

/** Returns the space that a record occupies in a frame, including its length field. */
export function sizeInFrame(bytes: number): number {
  return RECORD_LENGTH_BYTES + bytes
}

/** Returns the total size of a frame: the header, `recordsBytes` bytes of records, and the padding. */
export function frameSize(recordsBytes: number): number {
  return Math.ceil((FRAME_HEADER_BYTES + recordsBytes) / ALIGNMENT) * ALIGNMENT
}

/** Encodes and decodes the frames of one segment. A frame from another segment or store fails the checksum. */
export class Framing {
  readonly #salt: number

  constructor(storeId: Uint8Array, segment: number) {
    const salt = Buffer.alloc(STORE_ID_BYTES + 8)
    salt.set(storeId, 0)
    salt.writeBigUInt64LE(BigInt(segment), STORE_ID_BYTES)
    this.#salt = crc32(salt, 0)
  }

  encode({ sequence, records }: Frame): Uint8Array {
    const length = records.reduce((sum, record) => sum + sizeInFrame(record.length), 0)
    const frame = Buffer.allocUnsafe(frameSize(length))
    frame.writeUInt32LE(FRAME_MAGIC, 0)
    frame.writeBigUInt64LE(BigInt(sequence), 8)
    frame.writeUInt32LE(length, 16)
    frame.writeUInt32LE(records.length, 20)
    let at = FRAME_HEADER_BYTES
    for (const record of records) {
      frame.writeUInt32LE(record.length, at)
      frame.set(record, at + RECORD_LENGTH_BYTES)
      at += sizeInFrame(record.length)
    }
    frame.fill(0, at)
    frame.writeUInt32LE(this.#sum(frame, length), 4)
    return frame
  }

  /** Decodes the frame at offset `at`. Returns the frame and its end offset, or null if there is no valid frame. */
  decode(segment: Uint8Array, at: number): { readonly frame: Frame; readonly end: number } | null {
    if (at + FRAME_HEADER_BYTES > segment.length) return null
    const bytes = asBuffer(segment).subarray(at)
    if (bytes.readUInt32LE(0) !== FRAME_MAGIC) return null
    const length = bytes.readUInt32LE(16)
    if (frameSize(length) > bytes.length || bytes.readUInt32LE(4) !== this.#sum(bytes, length)) return null
    const records: Uint8Array[] = []
    const count = bytes.readUInt32LE(20)
    for (let from = FRAME_HEADER_BYTES; records.length < count; ) {
      const size = bytes.readUInt32LE(from)
      records.push(bytes.subarray(from + RECORD_LENGTH_BYTES, from + RECORD_LENGTH_BYTES + size))
      from += sizeInFrame(size)
    }
    return { frame: { sequence: sequenceAt(bytes), records }, end: at + frameSize(length) }
  }

  /** Searches the segment from offset `at`, and returns whether it finds a valid frame numbered above `sequence`. */
  hasLaterFrame(segment: Uint8Array, at: number, sequence: number): boolean {
    const bytes = asBuffer(segment)
    // Use the native `indexOf` for speed. This search runs on every startup, and covers up to 16 MiB of unused space.
    const next = (from: number): number => bytes.indexOf(FRAME_MAGIC_BYTES, from)
    for (let from = next(at); from !== -1; from = next(from + 1)) {
      if (from % ALIGNMENT !== 0) continue
      const found = this.decode(segment, from)
      if (found !== null && found.frame.sequence > sequence) return true
    }
    return false
  }

  #sum(frame: Buffer, length: number): number {
    return crc32(frame.subarray(8, frameSize(length)), this.#salt)
  }
}

/** Number of records in an encoded frame. */
export function recordCount(frame: Uint8Array): number {
  return asBuffer(frame).readUInt32LE(20)
}

/** Whether a frame with this sequence number starts at offset `at`, even if it was only partially written. */
export function frameStartsAt(segment: Uint8Array, at: number, sequence: number): boolean {
  if (at + FRAME_HEADER_BYTES > segment.length) return false
  const bytes = asBuffer(segment).subarray(at)
  return bytes.readUInt32LE(0) === FRAME_MAGIC && sequenceAt(bytes) === sequence
}

function sequenceAt(frame: Buffer): number {
  return Number(frame.readBigUInt64LE(8))
}

const ALIGNMENT = 8
