// A Bloom filter of a file's keys. Each key sets `PROBES` bits, which are derived from one hash by double hashing.

const PROBES = 8

/** A 32-bit hash that is built from MurmurHash3's mixing steps. It is part of the format. */
export function hashKey(key: Uint8Array, length: number): number {
  let hash = length
  let word = 0
  for (let at = 0; at < length; at += 1) {
    word = (word << 8) | (key[at] as number)
    if ((at & 3) !== 3 && at + 1 < length) continue
    hash ^= Math.imul(rotate(Math.imul(word, 0xcc9e2d51), 15), 0x1b873593)
    hash = (Math.imul(rotate(hash, 13), 5) + 0xe6546b64) | 0
    word = 0
  }
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return hash ^ (hash >>> 16)
}

export function buildFilter(hashes: readonly number[], bytes: number): Buffer {
  const filter = Buffer.alloc(bytes)
  for (const hash of hashes) {
    for (let probe = 0; probe < PROBES; probe += 1) {
      const bit = bitOf(hash, probe, filter)
      filter[bit >>> 3] = (filter[bit >>> 3] as number) | (1 << (bit & 7))
    }
  }
  return filter
}

/** Returns false only if no key with this hash was added. */
export function mayContain(filter: Buffer, hash: number): boolean {
  for (let probe = 0; probe < PROBES; probe += 1) {
    const bit = bitOf(hash, probe, filter)
    if (((filter[bit >>> 3] as number) & (1 << (bit & 7))) === 0) return false
  }
  return true
}

function bitOf(hash: number, probe: number, filter: Buffer): number {
  return ((hash + Math.imul(probe, rotate(hash, 15))) & 0x7fffffff) % (8 * filter.length)
}

function rotate(word: number, bits: number): number {
  return (word << bits) | (word >>> (32 - bits))
}
