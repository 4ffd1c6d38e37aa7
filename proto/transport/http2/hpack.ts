import { COMPRESSION_ERROR, Violation } from './frames.ts'
import { bytesOf, type Field, HeaderTable } from './header-table.ts'

// HPACK, the header encoding of HTTP/2 (RFC 7541).

/** Header values, keyed by lowercase name. The strings are Latin-1, with one character per byte. */
export type Headers = Readonly<Record<string, string>>

/** The maximum size of the decoded headers of one request or response. */
export const HEADER_LIST_BYTES_MAX = 256 * 1024

/** Encodes the headers without compression. Every HPACK decoder accepts this form. */
export function encodeHeaders(headers: Headers): Buffer {
  const fields = Object.entries(headers).map(([name, value]) => `\0${literal(name)}${literal(value)}`)
  return Buffer.from(fields.join(''), 'latin1')
}

function literal(text: string): string {
  if (text.length < 127) return String.fromCharCode(text.length) + text
  const length = [127]
  let rest = text.length - 127
  for (; rest >= 128; rest >>= 7) length.push(128 | (rest & 127))
  return String.fromCharCode(...length, rest) + text
}

/**
 * Decodes a header block. Decoding may update `table`, the connection's header table. Throws a `Violation` if the block
 * is malformed. Returns null if the fields exceed `HEADER_LIST_BYTES_MAX`; the table then remains usable.
 */
export function decodeHeaders(block: Buffer, table = new HeaderTable()): readonly Field[] | null {
  let at = 0
  const byte = (): number => {
    if (at >= block.length) throw new Violation('truncated headers', COMPRESSION_ERROR)
    return block.readUInt8(at++)
  }
  /**
   * Reads a variable-length HPACK integer. The integer starts in the low bits of the byte `first`, and `prefix` is the
   * mask for those bits.
   */
  const number = (first: number, prefix: number): number => {
    let value = first & prefix
    for (let shift = 0, more = value === prefix; more; shift += 7) {
      if (shift > 21) throw new Violation('a number in headers that is too large', COMPRESSION_ERROR)
      const next = byte()
      value += (next & 127) << shift
      more = next >= 128
    }
    return value
  }
  const text = (): string => {
    const first = byte()
    const length = number(first, 127)
    if (length > block.length - at) throw new Violation('truncated headers', COMPRESSION_ERROR)
    const bytes = block.subarray(at, at + length)
    at += length
    return (first >= 128 ? decodeHuffman(bytes) : bytes).toString('latin1')
  }

  const fields: Field[] = []
  let listBytes = 0
  while (at < block.length) {
    const first = byte()
    const index = number(first, first >= 128 ? 127 : first >= 64 ? 63 : first >= 32 ? 31 : 15)
    if (first >> 5 === 1) {
      if (listBytes > 0) throw new Violation('a table size update after a header', COMPRESSION_ERROR)
      table.resize(index)
      continue
    }
    const field: Field = first >= 128 ? table.at(index) : [index === 0 ? text() : table.at(index)[0], text()]
    if (first >> 6 === 1) table.add(field)
    listBytes += bytesOf(field)
    if (listBytes <= HEADER_LIST_BYTES_MAX) fields.push(field)
  }
  return listBytes <= HEADER_LIST_BYTES_MAX ? fields : null
}

/**
 * The Huffman code from RFC 7541, appendix B. The character at index n is the length in bits of the code for byte n, as
 * a base-36 digit. The codes can be derived from their lengths because this is a canonical Huffman code: codes of equal
 * length are consecutive, in order of byte value.
 */
const CODE_BITS = [
  'dnsssssssoussussssssssusssssssss6aacd68baa8b8666555666666678f6ca',
  'd67777777777777777777777878djde6f56565666577666567655677777fbeds',
  'kmkkmmmnmnnnnnonoomnonnnnlmnmnnomlkmmnnlnmmolmnnllmlnmnnkmmmnmmn',
  'qqkjmnmpqqqrrqopjlqrrqrollqqsrrrkoklmllnmmppooqnqrqqrrrrrsrrrrrq',
].join('')

/** Byte values, grouped by code length. */
const BYTES_BY_BITS: readonly number[][] = Array.from({ length: 31 }, () => [])
for (const [byte, digit] of [...CODE_BITS].entries()) BYTES_BY_BITS[Number.parseInt(digit, 36)]?.push(byte)

function decodeHuffman(coded: Buffer): Buffer {
  // The shortest code has five bits.
  const bytes = Buffer.allocUnsafe(Math.floor((coded.length * 8) / 5))
  let length = 0
  /**
   * `bits` is the number of bits read so far for the current Huffman code. Once the code is complete, `rank` is its
   * index among the codes of the same length.
   */
  let bits = 0
  let rank = 0
  for (const byte of coded) {
    for (let shift = 7; shift >= 0; shift -= 1) {
      bits += 1
      rank = 2 * rank + ((byte >> shift) & 1)
      const candidates = BYTES_BY_BITS[bits]
      if (candidates === undefined) throw new Violation('a header with a wrong Huffman code', COMPRESSION_ERROR)
      const found = candidates[rank]
      if (found === undefined) rank -= candidates.length
      else {
        bytes[length++] = found
        bits = 0
        rank = 0
      }
    }
  }
  const padding = (1 << bits) - 1
  if (bits > 7 || ((coded.at(-1) ?? 0) & padding) !== padding)
    throw new Violation('a header with wrong padding', COMPRESSION_ERROR)
  return bytes.subarray(0, length)
}
