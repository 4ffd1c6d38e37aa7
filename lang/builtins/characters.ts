/**
 * Copies a string's UTF-16 code units into an array, because indexing directly into a concatenated or sliced string is
 * slow.
 */
export function unitsOf(text: string): Uint16Array {
  // Use a Buffer because Node.js allocates small Buffers from a pool, which is faster than allocating a new array.
  const { buffer, byteOffset } = Buffer.from(text, 'utf16le')
  return new Uint16Array(buffer, byteOffset, text.length)
}

/** Counts the characters (code points) in a well-formed string. */
export function characterCount(text: string): number {
  let count = 0
  for (let unit = 0; unit < text.length; unit++) if (!isLowSurrogate(text, unit)) count += 1
  return count
}

/** Returns the UTF-16 offset of the character at `index`, or the string's length if `index` is out of range. */
export function unitFromStart(text: string, index: number): number {
  let unit = 0
  for (let left = index; left > 0 && unit < text.length; left--) unit += isLowSurrogate(text, unit + 1) ? 2 : 1
  return unit
}

/** Returns the UTF-16 offset at which the last `count` characters start, or 0 if the string is shorter than that. */
export function unitFromEnd(text: string, count: number): number {
  let unit = text.length
  for (let left = count; left > 0 && unit > 0; left--) unit -= isLowSurrogate(text, unit - 1) ? 2 : 1
  return unit
}

function isLowSurrogate(text: string, unit: number): boolean {
  const code = text.charCodeAt(unit)
  return code >= 0xdc00 && code <= 0xdfff
}
