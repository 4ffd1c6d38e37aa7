import { isUtf8 } from 'node:buffer'
import { isLease, LEASES } from '../../../proto/wire/etcd-leases.ts'
import type { WireValue } from '../../../proto/wire/wire-value.ts'
import { formatValue } from '../../json/value.ts'
import { asBytes, asString } from '../../wire/parts.ts'
import { emptyKey, reservedKey } from './errors.ts'

// etcd keys and values are bytes. Those that are valid text are stored as that text, so that programs can use them.

/** The escape for the byte 0 in a key. The 255 code points after it are escapes for bytes that are not valid UTF-8. */
export const FIRST_ESCAPE = 0x10ff00
const SPECIAL = /[\u{10ff00}-\u{10ffff}]/u
const SPECIALS = /([\u{10ff00}-\u{10ffff}])/u

/** The stored key for a client's key. Throws an `EtcdError` if the key is empty or reserved for leases. */
export function keyOf(bytes: Buffer): string {
  if (bytes.length === 0) throw emptyKey()
  const key = textOf(bytes)
  if (key.startsWith(LEASES)) throw reservedKey(LEASES)
  return key
}

/**
 * Converts arbitrary bytes to a stored key. This does not preserve byte order, because escapes sort after all other
 * characters; see byte-order.ts.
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

/** The length in bytes of the plain character at this offset, or 0 if the byte there needs an escape. */
export function plainLength(bytes: Buffer, at: number): number {
  const byte = bytes[at] ?? 0
  if (byte < 0x80) return byte === 0 ? 0 : 1
  const length = byte < 0xe0 ? 2 : byte < 0xf0 ? 3 : 4
  return isPlain(bytes.subarray(at, at + length)) ? length : 0
}

/** Whether the bytes are valid text that needs no escaping. */
export function isPlain(bytes: Buffer): boolean {
  return isUtf8(bytes) && !bytes.includes(0) && (!bytes.includes(0xf4) || !SPECIAL.test(bytes.toString()))
}

/** Converts a stored key back to its bytes. */
export function bytesOf(key: string): Buffer {
  if (!SPECIAL.test(key)) return Buffer.from(key)
  const parts = key.split(SPECIALS).map((part) => {
    const code = (part.codePointAt(0) ?? 0) - FIRST_ESCAPE
    return code >= 0 ? Buffer.of(code) : Buffer.from(part)
  })
  return Buffer.concat(parts)
}

/** The value that the bytes are stored as. */
export function storedValue(bytes: Buffer): string | Buffer {
  return isUtf8(bytes) ? bytes.toString() : bytes
}

/**
 * Converts a stored value to bytes. Values other than strings and bytes were written through another API, and are
 * returned as JSON.
 */
export function valueBytes(value: WireValue | undefined): Buffer {
  return asBytes(value) ?? Buffer.from(asString(value) ?? formatValue(value, 'compact'))
}

// A lease is a key that expires and owns the keys that were put with it. Its value is its time to live in seconds.

export { LEASES }

/** The key of the lease with this id. */
export function leaseKey(id: bigint): string {
  return `${LEASES}${BigInt.asUintN(64, id).toString(16).padStart(16, '0')}`
}

/** Returns the id of the lease with this key, or 0 if the key is not a lease. */
export function leaseId(key: string): bigint {
  return isLease(key) ? BigInt.asIntN(64, BigInt(`0x${key.slice(LEASES.length)}`)) : 0n
}
