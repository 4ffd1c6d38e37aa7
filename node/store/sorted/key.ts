import { TABLES, type Table } from '../tables.ts'

/**
 * A key of the engine: the number of a table, followed by a key in that table. `text` has one character for each byte, so
 * that `<` compares keys in their stored order. Blocks use `bytes`, and everything else uses `text`.
 */
export interface Key {
  readonly bytes: Buffer
  readonly text: string
}

export function keyOf(table: Table, key: Uint8Array): Key {
  const bytes = keyBytesOf(table, key)
  return { bytes, text: bytes.toString('latin1') }
}

export function keyBytesOf(table: Table, key: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(1 + key.length)
  bytes[0] = TABLES.indexOf(table)
  bytes.set(key, 1)
  return bytes
}

export function keyOfText(text: string): Key {
  return { bytes: Buffer.from(text, 'latin1'), text }
}

/** Returns the first key after all keys that begin with `prefix`. A table's number can always be incremented. */
export function keyAfterPrefix({ bytes, text }: Key): Key {
  const last = bytes.findLastIndex((byte) => byte < 0xff)
  return keyOfText(text.slice(0, last) + String.fromCharCode(text.charCodeAt(last) + 1))
}
