// Decodes the strings in encoded values. One call to Node's decoder costs as much as a loop over a few dozen bytes, and
// most strings in documents are shorter than that.

/** Decodes UTF-8. Invalid bytes become U+FFFD. */
export function decodeString(bytes: Buffer, start: number, end: number): string {
  const codes = CODES[end - start]
  if (codes === undefined) return bytes.toString(undefined, start, end)
  for (let at = start; at < end; at++) {
    const byte = bytes[at] ?? 0
    if (byte >= 0x80) return bytes.toString(undefined, start, end)
    codes[at - start] = byte
  }
  return String.fromCharCode(...codes)
}

/**
 * Like `decodeString`, for the key of a map. Recent keys are cached, because V8 must look up every new string in its
 * string table before it can use the string as a property name.
 */
export function decodeKey(bytes: Buffer, start: number, end: number): string {
  const length = end - start
  if (length > SHORT_BYTES_MAX) return decodeString(bytes, start, end)
  let hash = 0
  for (let at = start; at < end; at++) hash = (Math.imul(hash, 31) + (bytes[at] ?? 0)) | 0
  const slot = hash & (KEYS.length - 1)
  const cached = KEYS[slot] ?? ''
  if (isAsciiOf(cached, bytes, start, end)) return cached
  const key = decodeString(bytes, start, end)
  KEYS[slot] = key
  return key
}

function isAsciiOf(text: string, bytes: Buffer, start: number, end: number): boolean {
  if (text.length !== end - start) return false
  for (let at = start; at < end; at++) {
    const code = text.charCodeAt(at - start)
    if (code !== bytes[at] || code >= 0x80) return false
  }
  return true
}

const SHORT_BYTES_MAX = 24
/** A reusable list of character codes for each length of a short string. */
const CODES = Array.from({ length: SHORT_BYTES_MAX + 1 }, (_, length) => Array.from({ length }, () => 0))
/** Indexed by a hash of the key. The length is a power of two. */
const KEYS = Array.from({ length: 4096 }, () => '')
