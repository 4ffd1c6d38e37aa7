import { isUtf8 } from 'node:buffer'
import { isLease, LEASES } from '../../../proto/wire/etcd-leases.ts'
import type { WireValue } from '../../../proto/wire/wire-value.ts'
import { formatValue } from '../../json/value.ts'
import { asBytes, asString } from '../../wire/parts.ts'
import { emptyKey } from './errors.ts'

// Keys and values of etcd are bytes. Those that are text are the same text in Decree, so that programs can use them.

/** Stands for the byte 0 in a key. The 255 characters behind it stand for other bytes that belong to no character. */
const FIRST = 0x10ff00
const SPECIAL = /[\u{10ff00}-\u{10ffff}]/u
const SPECIALS = /([\u{10ff00}-\u{10ffff}])/u

/** The key that the bytes stand for. Bytes that are no UTF-8, and zero bytes, sort behind all other characters. */
export function keyOf(bytes: Buffer): string {
  if (bytes.length === 0) throw emptyKey()
  return textOf(bytes)
}

/** As `keyOf`, for a prefix, which may be empty. */
export function textOf(bytes: Buffer): string {
  if (isPlain(bytes)) return bytes.toString()
  let text = ''
  for (let at = 0; at < bytes.length; ) {
    const length = [1, 2, 3, 4].find((each) => isPlain(bytes.subarray(at, at + each))) ?? 0
    text += length === 0 ? String.fromCodePoint(FIRST + (bytes[at] ?? 0)) : bytes.toString('utf8', at, at + length)
    at += Math.max(1, length)
  }
  return text
}

/** Whether the bytes are text without the characters that stand for bytes. */
export function isPlain(bytes: Buffer): boolean {
  return isUtf8(bytes) && !bytes.includes(0) && (!bytes.includes(0xf4) || !SPECIAL.test(bytes.toString()))
}

/** The bytes that the key stands for. */
export function bytesOf(key: string): Buffer {
  if (!SPECIAL.test(key)) return Buffer.from(key)
  const parts = key.split(SPECIALS).map((part) => {
    const code = (part.codePointAt(0) ?? 0) - FIRST
    return code >= 0 ? Buffer.of(code) : Buffer.from(part)
  })
  return Buffer.concat(parts)
}

/** The value that the bytes are stored as. */
export function storedValue(bytes: Buffer): string | Buffer {
  return isUtf8(bytes) ? bytes.toString() : bytes
}

/** A stored value as bytes. What is neither text nor bytes was written by others, and is read as JSON. */
export function valueBytes(value: WireValue | undefined): Buffer {
  return Buffer.from(asBytes(value) ?? asString(value) ?? formatValue(value, 'compact'))
}

// A lease is a key that expires and owns the keys that were put with it. Its value is its time to live in seconds.

export { LEASES }

/** The key of the lease with this id. */
export function leaseKey(id: bigint): string {
  return `${LEASES}${BigInt.asUintN(64, id).toString(16).padStart(16, '0')}`
}

/** The id of the lease with this key; 0: it is none. */
export function leaseId(key: string): bigint {
  return isLease(key) ? BigInt.asIntN(64, BigInt(`0x${key.slice(LEASES.length)}`)) : 0n
}
