import { crc32 } from 'node:zlib'
import { type Row, TABLES, type Table } from '../tables.ts'

// Each value in lmdb ends with a CRC-32 of the table name, key and value.
//
// Older Decree versions do not know about checksums. They must still be able to read the format number in the `State`
// record and reject the store as too new. So we encode the checksum as a protobuf field (number 22, type fixed32),
// which those versions skip.

const TAG = Buffer.from([0xb5, 0x01]).readUInt16LE()
/** Releases up to 0.2.0 write field number 17 instead, and accept any field number. */
const TAG_WITHOUT_MANIFEST = Buffer.from([0x8d, 0x01])
const TAG_BYTES = 2
const CHECKSUM_TRAILER_BYTES = TAG_BYTES + 4

/** The tables in a data file: those of the store, and the manifest. */
export const FILE_TABLES = [...TABLES, 'manifest'] as const
export type FileTable = Table | 'manifest'

/** A row as it is stored, including its checksum. */
export interface FileRow extends Row {
  readonly table: FileTable
}

/** A write to a data file. A null value deletes the row. */
export interface FileChange extends Omit<FileRow, 'value'> {
  readonly value: Uint8Array | null
  /** Set if the file is known to have no row with this key, which saves a lookup. */
  readonly isNew?: boolean
}

/** The CRC-32 of each table's name, which seeds the checksums of its rows. */
const TABLE_SEEDS = Object.fromEntries(FILE_TABLES.map((table) => [table, crc32(table)]))

/** Returns the value with its checksum appended. */
export function appendChecksum(table: FileTable, key: Uint8Array, value: Uint8Array): Uint8Array {
  const sealed = Buffer.allocUnsafe(value.length + CHECKSUM_TRAILER_BYTES)
  sealed.set(value)
  sealed.writeUInt16LE(TAG, value.length)
  sealed.writeUInt32LE(checksumOf(table, key, value), value.length + TAG_BYTES)
  return sealed
}

/** Returns a view of the value without its checksum, or null if the checksum is missing or wrong. */
export function verifyChecksum(table: FileTable, key: Uint8Array, sealed: Uint8Array): Uint8Array | null {
  const end = sealed.length - CHECKSUM_TRAILER_BYTES
  if (end < 0) return null
  // lmdb returns small values in a large reused buffer and overrides the buffer's `length` property. Native code such
  // as `crc32` ignores the override, so create a view of the right size.
  const value = sealed.subarray(0, end)
  const sum = storedChecksum(sealed)
  // For an empty value, also accept a checksum of 0. Older versions sometimes stored 0, because Node's `crc32` can
  // return 0 for an empty array (see `checksumOf`).
  return sum === checksumOf(table, key, value) || (end === 0 && sum === 0) ? value : null
}

/**
 * Computes a row's checksum. Node's `crc32` is unreliable for an empty array: it may return 0, depending on whether the
 * array's `buffer` was ever accessed. We therefore skip an empty value.
 */
export function checksumOf(table: FileTable, key: Uint8Array, value: Uint8Array): number {
  const sum = crc32(key, TABLE_SEEDS[table])
  return value.length === 0 ? sum : crc32(value, sum)
}

/** Reads the checksum at the end of a stored row, without verifying it. */
export function storedChecksum(sealed: Uint8Array): number {
  const byte = (index: number): number => sealed[sealed.length - 4 + index] ?? 0
  return (byte(0) | (byte(1) << 8) | (byte(2) << 16) | (byte(3) << 24)) >>> 0
}

/** The checksum that the manifest lists for a stored row. `value` is the result of `verifyChecksum`. */
export function listedChecksum(
  table: FileTable,
  key: Uint8Array,
  value: Uint8Array | null,
  sealed: Uint8Array,
): number {
  return value?.length === 0 ? checksumOf(table, key, value) : storedChecksum(sealed)
}

/** Returns the row in its stored form. */
export function sealedRow(table: FileTable, key: Uint8Array, value: Uint8Array): FileRow {
  return { table, key, value: appendChecksum(table, key, value) }
}

/** Whether a stored row was written by a release that does not maintain the manifest. */
export function predatesManifest(sealed: Uint8Array): boolean {
  return TAG_WITHOUT_MANIFEST.equals(sealed.subarray(-CHECKSUM_TRAILER_BYTES, TAG_BYTES - CHECKSUM_TRAILER_BYTES))
}
