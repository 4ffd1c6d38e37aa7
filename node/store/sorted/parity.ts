// A file's data is divided into stripes, and each stripe into chunks. A stripe's parity is the XOR of its chunks. The
// checksums show which block is damaged, and the parity then corrects consecutive pages of up to a chunk's size,
// unless the damage extends from the data into the parity.
import { crc32 } from 'node:zlib'
import type { Extent } from './list.ts'
import type { Settings } from './settings.ts'

/** Computes the parity of a file while it is written. */
export class Parity {
  readonly #settings: Settings
  readonly #stripes: Buffer[] = []
  #dataBytes = 0

  constructor(settings: Settings) {
    this.#settings = settings
  }

  /** Adds the next whole pages. Only the last call may end within a chunk. */
  add(pages: Buffer): void {
    const { chunkBytes, stripeBytes } = this.#settings
    for (let start = 0; start < pages.length; start += chunkBytes) {
      if ((this.#dataBytes + start) % stripeBytes === 0) this.#stripes.push(Buffer.alloc(chunkBytes))
      xorInto(this.#stripes.at(-1) as Buffer, pages.subarray(start, start + chunkBytes))
    }
    this.#dataBytes += pages.length
  }

  /** The parity of a file that is smaller than a chunk is a copy of that file. */
  finish(): Buffer {
    return Buffer.concat(this.#stripes).subarray(0, this.#dataBytes)
  }
}

/**
 * Corrects `bytes`, which were read from `extent` and have the wrong checksum. Returns false if that is impossible.
 * `read` returns a range of the file, with zeros for what is unreadable.
 */
export function correct(
  bytes: Buffer,
  { offset, checksum }: Extent,
  parity: Extent,
  read: (position: number, length: number) => Buffer,
  { pageBytes, chunkBytes, stripeBytes }: Settings,
): boolean {
  // The XOR of a stripe with its parity shows which bits are wrong, but not in which chunk.
  const wrongBits = Buffer.alloc(bytes.length)
  for (let start = offset - (offset % stripeBytes); start < offset + bytes.length; start += stripeBytes) {
    const wrong = read(parity.offset + (start / stripeBytes) * chunkBytes, chunkBytes)
    const end = Math.min(start + stripeBytes, parity.offset)
    for (let at = start; at < end; at += chunkBytes) xorInto(wrong, read(at, Math.min(chunkBytes, end - at)))
    for (let at = Math.max(start, offset); at < Math.min(end, offset + bytes.length); at += 1)
      wrongBits[at - offset] = wrong[at % chunkBytes] as number
  }
  // Try each page at which the damage may begin, which includes some before the extent.
  for (let page = pageBytes - chunkBytes - (offset % pageBytes); page < bytes.length; page += pageBytes) {
    const start = Math.max(0, page)
    if (page > 0 && wrongBits.subarray(page, page + pageBytes).every((byte) => byte === 0)) continue
    const flip = (): void => {
      for (let at = start; at < Math.min(page + chunkBytes, bytes.length); at += 1)
        bytes[at] = (bytes[at] as number) ^ (wrongBits[at] as number)
    }
    flip()
    if (crc32(bytes) === checksum) return true
    flip()
  }
  return false
}

/** Both buffers must be aligned to 4 bytes. */
function xorInto(target: Buffer, source: Buffer): void {
  const to = new Int32Array(target.buffer, target.byteOffset, source.length / 4)
  const from = new Int32Array(source.buffer, source.byteOffset, source.length / 4)
  for (let at = 0; at < from.length; at += 1) to[at] = (to[at] as number) ^ (from[at] as number)
}
