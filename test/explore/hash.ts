/** A 64-bit hash, stored as two 32-bit halves. */
export interface Hash {
  readonly high: number
  readonly low: number
}

/** Hashes a string. To hash a set, add up the hashes of its elements, summing `high` and `low` separately. */
export function hashOf(text: string): Hash {
  let high = 0x9e3779b9
  let low = 0x85ebca6b
  for (let index = 0; index < text.length; index += 1) {
    const code = text.charCodeAt(index)
    high = Math.imul((high << 13) | (high >>> 19), 0xcc9e2d51) ^ Math.imul(code + 1, 0x27d4eb2f)
    low = Math.imul((low << 15) | (low >>> 17), 0x1b873593) ^ Math.imul(code + 1, 0x165667b1)
  }
  return { high: mix(high ^ Math.imul(low, 0x2c1b3c6d)), low: mix(low ^ Math.imul(high, 0x297a2d39)) }
}

/** Makes every bit of the result depend on all bits of the argument (the finalizer of MurmurHash3). */
export function mix(bits: number): number {
  let mixed = bits
  mixed = Math.imul(mixed ^ (mixed >>> 16), 0x85ebca6b)
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35)
  return (mixed ^ (mixed >>> 16)) | 0
}
