import type { PageFile, StoredPair } from './pages.ts'

// Releases from 0.5.0 on store a key of up to four bytes in ten: the key, NULs, and a byte that no UTF-8 text contains.

const SHORT_BYTES_MAX = 4
const PADDED_BYTES = 10
const LENGTH_BASE = 0xf8

/** Yields a table's rows with their original keys, in the order of those keys. */
export function* unpaddedRows(file: PageFile, table: string): Generator<StoredPair> {
  let previous: Buffer = Buffer.alloc(0)
  for (const stored of file.rows(table)) {
    const key = unpadded(stored.key)
    // Padding moves a short key after some of the keys that extend it with NULs.
    for (let length = 1; length <= SHORT_BYTES_MAX && table !== 'journal'; length += 1) {
      if (key[length] !== 0 || previous.compare(key, 0, length) >= 0) continue
      previous = key.subarray(0, length)
      const value = file.get(table, padded(previous))
      if (value !== undefined) yield { key: previous, value }
    }
    if (key !== stored.key && key.compare(previous) <= 0) continue
    previous = key
    yield key === stored.key ? stored : { key, value: stored.value }
  }
}

function padded(key: Buffer): Buffer {
  const bytes = Buffer.concat([key], PADDED_BYTES)
  bytes[PADDED_BYTES - 1] = LENGTH_BASE + key.length
  return bytes
}

export function unpadded(stored: Buffer): Buffer {
  const length = stored.length === PADDED_BYTES ? (stored[PADDED_BYTES - 1] as number) - LENGTH_BASE : 0
  if (length < 1 || length > SHORT_BYTES_MAX) return stored
  const key = stored.subarray(0, length)
  return padded(key).equals(stored) ? key : stored
}
