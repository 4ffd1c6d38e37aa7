/** The UTF-16 units of a text. In strings that were concatenated or cut, single units are slow to access. */
export function unitsOf(text: string): Uint16Array {
  // Small buffers share memory. To allocate it for each text would take longer than most uses of the units.
  const { buffer, byteOffset } = Buffer.from(text, 'utf16le')
  return new Uint16Array(buffer, byteOffset, text.length)
}

/** The number of characters (code points) in a well-formed text. */
export function characterCount(text: string): number {
  let count = 0
  for (let unit = 0; unit < text.length; unit++) if (!isSecondHalf(text, unit)) count += 1
  return count
}

/** The offset of the character with this index, in UTF-16 units; the length of the text if it has fewer. */
export function unitFromStart(text: string, index: number): number {
  let unit = 0
  for (let left = index; left > 0 && unit < text.length; left--) unit += isSecondHalf(text, unit + 1) ? 2 : 1
  return unit
}

/** The offset of the last `count` characters, in UTF-16 units; 0 if there are fewer. */
export function unitFromEnd(text: string, count: number): number {
  let unit = text.length
  for (let left = count; left > 0 && unit > 0; left--) unit -= isSecondHalf(text, unit - 1) ? 2 : 1
  return unit
}

function isSecondHalf(text: string, unit: number): boolean {
  const code = text.charCodeAt(unit)
  return code >= 0xdc00 && code <= 0xdfff
}
