// Decodes the strings in encoded values. Short strings are decoded in JavaScript, because one call to Node's native
// decoder costs as much as looping over a few dozen bytes, and most strings in documents are shorter than that.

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
 * Decodes a map key from UTF-8. Recent keys are cached, because V8 must intern each new string before using it as a
 * property name.
 */
export function decodeKey(bytes: Buffer, start: number, end: number): string {
  const length = end - start
  if (length > SHORT_BYTES_MAX) return decodeString(bytes, start, end)
  let hash = 0
  for (let at = start; at < end; at++) hash = (Math.imul(hash, 31) + (bytes[at] ?? 0)) | 0
  const slot = hash & (KEY_CACHE.length - 1)
  const cached = KEY_CACHE[slot] ?? ''
  if (equalsAscii(cached, bytes, start, end)) return cached
  const key = decodeString(bytes, start, end)
  KEY_CACHE[slot] = key
  return key
}

function equalsAscii(text: string, bytes: Buffer, start: number, end: number): boolean {
  if (text.length !== end - start) return false
  for (let at = start; at < end; at++) {
    const code = text.charCodeAt(at - start)
    if (code !== bytes[at] || code >= 0x80) return false
  }
  return true
}

const SHORT_BYTES_MAX = 24
/** Scratch arrays for the character codes of short strings, indexed by string length. */
const CODES = Array.from({ length: SHORT_BYTES_MAX + 1 }, (_, length) => Array.from({ length }, () => 0))
/** A cache of recently decoded map keys, indexed by hash. Its length must be a power of two. */
const KEY_CACHE = Array.from({ length: 4096 }, () => '')
