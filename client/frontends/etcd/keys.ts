import { isUtf8 } from 'node:buffer'
import { ValueTag } from '../../../proto/gen/decree/v1/value.tags.ts'
import { isLease, LEASE_KEY_PREFIX } from '../../../proto/wire/etcd-leases.ts'
import type { WireValue } from '../../../proto/wire/wire-value.ts'
import { formatValue } from '../../json/value.ts'
import { ValueReader } from '../../wire/reader.ts'
import { emptyKey, reservedKey } from './errors.ts'

// etcd keys and values are arbitrary bytes. If they are valid UTF-8, they are stored as strings, so that Decree
// programs can use them.

/**
 * The first of 256 code points that are reserved for escaping bytes in stored keys. A zero byte, or a byte that is not
 * valid UTF-8, is stored as `FIRST_ESCAPE + byte`.
 */
export const FIRST_ESCAPE = 0x10ff00
const ESCAPE_CHARACTER = /[\u{10ff00}-\u{10ffff}]/u
const ESCAPE_SPLITTER = /([\u{10ff00}-\u{10ffff}])/u

/** Converts an etcd key to a stored key. Throws an `EtcdError` if the key is empty or reserved for leases. */
export function keyOf(bytes: Buffer): string {
  if (bytes.length === 0) throw emptyKey()
  const key = textOf(bytes)
  if (key.startsWith(LEASE_KEY_PREFIX)) throw reservedKey(LEASE_KEY_PREFIX)
  return key
}

/**
 * Converts arbitrary bytes to a stored key. Stored keys can sort differently from the original bytes, because escape
 * characters sort after all other characters; see byte-order.ts.
 */
export function textOf(bytes: Buffer): string {
  if (isPlain(bytes)) return bytes.toString()
  let text = ''
  for (let at = 0; at < bytes.length; ) {
    const length = plainLength(bytes, at)
    text += length === 0 ? escapeOf(bytes[at] ?? 0) : bytes.toString('utf8', at, at + length)
    at += Math.max(1, length)
  }
  return text
}

/** Returns the escape character that represents a byte in a stored key. */
export function escapeOf(byte: number): string {
  return String.fromCodePoint(FIRST_ESCAPE + byte)
}

/** Returns the byte length of the UTF-8 character at offset `at`, or 0 if the byte at that offset must be escaped. */
export function plainLength(bytes: Buffer, at: number): number {
  const byte = bytes[at] ?? 0
  if (byte < 0x80) return byte === 0 ? 0 : 1
  const length = byte < 0xe0 ? 2 : byte < 0xf0 ? 3 : 4
  return isPlain(bytes.subarray(at, at + length)) ? length : 0
}

/** Whether the bytes are valid text that needs no escaping. */
export function isPlain(bytes: Buffer): boolean {
  return isUtf8(bytes) && !bytes.includes(0) && (!bytes.includes(0xf4) || !ESCAPE_CHARACTER.test(bytes.toString()))
}

/** Converts a stored key back to its bytes. */
export function bytesOf(key: string): Buffer {
  if (!ESCAPE_CHARACTER.test(key)) return Buffer.from(key)
  const parts = key.split(ESCAPE_SPLITTER).map((part) => {
    const code = (part.codePointAt(0) ?? 0) - FIRST_ESCAPE
    return code >= 0 ? Buffer.of(code) : Buffer.from(part)
  })
  return Buffer.concat(parts)
}

/** Converts an etcd value to its stored form: a string if it is valid UTF-8, and bytes otherwise. */
export function storedValue(bytes: Buffer): string | Buffer {
  return isUtf8(bytes) ? bytes.toString() : bytes
}

/**
 * Converts a stored value to bytes. Values other than strings and bytes were written through another API, and are
 * returned as JSON.
 */
export function valueBytes(value: WireValue | undefined): Buffer {
  const reader = value && new ValueReader(value)
  const kind = reader?.kind()
  const isRaw = reader !== undefined && (kind === ValueTag.bytes || kind === ValueTag.string)
  return isRaw ? reader.view() : Buffer.from(formatValue(value, 'compact'))
}

// An etcd lease is stored as an expiring key whose value is the lease's TTL in seconds. This lease key is the owner of
// every key that is attached to the lease. Deleting the lease key therefore deletes the attached keys too.

export { LEASE_KEY_PREFIX }

/** The key of the lease with this id. */
export function leaseKey(id: bigint): string {
  return `${LEASE_KEY_PREFIX}${BigInt.asUintN(64, id).toString(16).padStart(16, '0')}`
}

/** Extracts the lease id from a key that `leaseKey` built. Returns 0 for an ordinary key. */
export function leaseId(key: string): bigint {
  return isLease(key) ? BigInt.asIntN(64, BigInt(`0x${key.slice(LEASE_KEY_PREFIX.length)}`)) : 0n
}
