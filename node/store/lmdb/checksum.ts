import { crc32 } from 'node:zlib'
import { TABLES, type Table } from '../tables.ts'

// Since disk format 4, each value ends with a protobuf field that contains a CRC-32 of the table's name, the key and the value.

/** The tag of that field. Releases up to 0.2.0, which have no manifest, write another one. */
const TAG = Buffer.of(0xb5, 0x01)
const TRAILER_BYTES = TAG.length + 4

/** The tables in a data file. The manifest lists the key and the checksum of every row in the other tables. */
export const FILE_TABLES = [...TABLES, 'manifest'] as const
export type FileTable = Table | 'manifest'

const TABLE_SEEDS = Object.fromEntries(FILE_TABLES.map((table) => [table, crc32(table)]))

/** An empty value is skipped, because Node's `crc32` may return 0 for it. */
export function checksumOf(table: FileTable, key: Uint8Array, value: Uint8Array): number {
  const sum = crc32(key, TABLE_SEEDS[table])
  return value.length === 0 ? sum : crc32(value, sum)
}

export function sealed(table: FileTable, key: Uint8Array, value: Uint8Array): Buffer {
  const checksum = Buffer.alloc(4)
  checksum.writeUInt32LE(checksumOf(table, key, value))
  return Buffer.concat([value, TAG, checksum])
}

/** Returns a stored value without its checksum, and the checksum as the manifest lists it. Returns null if the row is damaged. */
export function unsealed(
  table: FileTable,
  key: Uint8Array,
  stored: Buffer,
): { readonly value: Buffer; readonly checksum: number } | null {
  if (stored.length < TRAILER_BYTES) return null
  const value = stored.subarray(0, -TRAILER_BYTES)
  const checksum = checksumOf(table, key, value)
  const stated = stored.readUInt32LE(stored.length - 4)
  // Early releases sometimes stored 0 for an empty value.
  return stated === checksum || (value.length === 0 && stated === 0) ? { value, checksum } : null
}

/** Whether a row was written by a release that maintains the manifest. */
export function hasManifestTag(stored: Buffer): boolean {
  return TAG.equals(stored.subarray(-TRAILER_BYTES, TAG.length - TRAILER_BYTES))
}
