import { crc32 } from 'node:zlib'
import { StoreError } from '../errors.ts'
import { forEachTable, type Row, type Table } from '../tables.ts'

// Each value in lmdb ends with a CRC-32 of the table name, key and value.
//
// Older Decree versions do not know about checksums. They must still be able to read the format number in the `State`
// record and reject the store as too new. So we encode the checksum as a protobuf field (number 17, type fixed32),
// which those versions skip.

const TAG = Buffer.from([0x8d, 0x01]).readUInt16LE()
const TAG_BYTES = 2
const CHECKSUM_TRAILER_BYTES = TAG_BYTES + 4

/** The CRC-32 of each table's name, which seeds the checksums of its rows. */
const TABLE_SEEDS = forEachTable((table) => crc32(table))

/** Returns the value with its checksum appended. */
export function appendChecksum(table: Table, key: Uint8Array, value: Uint8Array): Uint8Array {
  const sealed = Buffer.allocUnsafe(value.length + CHECKSUM_TRAILER_BYTES)
  sealed.set(value)
  sealed.writeUInt16LE(TAG, value.length)
  sealed.writeUInt32LE(checksumOf(table, key, value), value.length + TAG_BYTES)
  return sealed
}

/** Returns a view of the value without its checksum, or null if the checksum is missing or wrong. */
export function verifyChecksum(table: Table, key: Uint8Array, sealed: Uint8Array): Uint8Array | null {
  const end = sealed.length - CHECKSUM_TRAILER_BYTES
  if (end < 0) return null
  // lmdb returns small values in a large reused buffer and overrides the buffer's `length` property. Native code such
  // as `crc32` ignores the override, so create a view of the right size.
  const value = sealed.subarray(0, end)
  const sum = readChecksum(sealed, end + TAG_BYTES)
  // For an empty value, also accept a checksum of 0. Older versions sometimes stored 0, because Node's `crc32` can
  // return 0 for an empty array (see `checksumOf`).
  return sum === checksumOf(table, key, value) || (end === 0 && sum === 0) ? value : null
}

/**
 * Computes a row's checksum. Node's `crc32` is unreliable for an empty array: it may return 0, depending on whether the
 * array's `buffer` was ever accessed. We therefore skip an empty value.
 */
function checksumOf(table: Table, key: Uint8Array, value: Uint8Array): number {
  const sum = crc32(key, TABLE_SEEDS[table])
  return value.length === 0 ? sum : crc32(value, sum)
}

/** Reads a little-endian 32-bit checksum. Avoids allocating memory, because it is called every time a row is read. */
function readChecksum(bytes: Uint8Array, at: number): number {
  const byte = (index: number): number => bytes[at + index] ?? 0
  return (byte(0) | (byte(1) << 8) | (byte(2) << 16) | (byte(3) << 24)) >>> 0
}

/** Like `verifyChecksum`, but throws a StoreError with the code `corrupt` if the checksum is invalid. */
export function verifyOrThrow(place: string, table: Table, key: Uint8Array, sealed: Uint8Array): Uint8Array {
  const value = verifyChecksum(table, key, sealed)
  if (value !== null) return value
  throw new StoreError(
    'corrupt',
    `The record of ${describeRow(table, key)} in ${place} is damaged: its checksum is wrong.`,
  )
}

/**
 * A row whose value is fetched and verified lazily. This lets a scan skip an obsolete row without failing, even if that
 * row is damaged.
 */
export class ChecksummedRow implements Row {
  readonly key: Uint8Array
  readonly #place: string
  readonly #table: Table
  readonly #sealed: () => Uint8Array
  #value: Uint8Array | null = null

  constructor(place: string, table: Table, key: Uint8Array, sealed: () => Uint8Array) {
    this.key = key
    this.#place = place
    this.#table = table
    this.#sealed = sealed
  }

  get value(): Uint8Array {
    this.#value ??= verifyOrThrow(this.#place, this.#table, this.key, this.#sealed())
    return this.#value
  }
}

const SLOT_BYTES = 8

/** The row's name in error messages. */
function describeRow(table: Table, key: Uint8Array): string {
  const text = Buffer.from(key).toString()
  switch (table) {
    case 'state':
      return 'the node’s own state'
    case 'journal':
      return key.length === SLOT_BYTES ? `slot ${Buffer.from(key).readBigUInt64BE()}` : 'the accepted decree'
    case 'entries':
    case 'deletedEntries':
      return `the entry of ${JSON.stringify(text)}`
    case 'sessions':
    case 'deletedSessions':
      return `the session ${text}`
    case 'expiries':
      return `the time at which ${JSON.stringify(text)} expires`
    default:
      return table satisfies never
  }
}
