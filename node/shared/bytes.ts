/** Converts a key to a string with one character per byte. */
export function latin1Of(key: Uint8Array): string {
  return (Buffer.isBuffer(key) ? key : Buffer.from(key)).toString('latin1')
}

/** Compares two ranges of bytes. For ranges as short as keys, `Buffer.compare` takes several times as long. */
export function compareBytes(
  a: Uint8Array,
  aStart: number,
  aEnd: number,
  b: Uint8Array,
  bStart: number,
  bEnd: number,
): number {
  const length = Math.min(aEnd - aStart, bEnd - bStart)
  for (let n = 0; n < length; n += 1) {
    const order = (a[aStart + n] as number) - (b[bStart + n] as number)
    if (order !== 0) return order
  }
  return aEnd - aStart - (bEnd - bStart)
}
