import { createReadStream, existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { DATA_FILE } from '../directory/directory.ts'
import { unreadable } from '../errors.ts'

// Releases up to 0.2.0 have no manifest, but write a digest of the whole data file at shutdown.

const DIGEST_FILE = 'compacted.tmp/digest'

/**
 * Size of a digest: 8 bytes for the size of the data file, 4 for the file's CRC-32, and 4 for a CRC-32 of the preceding
 * 12 bytes.
 */
const DIGEST_BYTES = 16
const SUMMED_BYTES = 12

/** Size of each read. Reading overlaps with computing the CRC-32 of the previous chunk. */
const READ_BYTES = 2 ** 20

/** Whether the directory has an intact digest that its data file does not match. */
export async function contradictsDigest(directory: string): Promise<boolean> {
  const file = join(directory, DIGEST_FILE)
  if (!existsSync(file)) return false
  const digest = readFileSync(file)
  return isIntact(digest) && !(await isDigestOf(join(directory, DATA_FILE), digest))
}

async function isDigestOf(path: string, digest: Buffer): Promise<boolean> {
  try {
    return (await digestOf(path)).equals(digest)
  } catch (thrown) {
    throw unreadable(path, thrown)
  }
}

function isIntact(digest: Buffer): boolean {
  return digest.length === DIGEST_BYTES && digest.readUInt32LE(SUMMED_BYTES) === crc32(digest.subarray(0, SUMMED_BYTES))
}

async function digestOf(path: string): Promise<Buffer> {
  let bytes = 0
  let sum = 0
  for await (const chunk of createReadStream(path, { highWaterMark: READ_BYTES }) as AsyncIterable<Buffer>) {
    bytes += chunk.length
    sum = crc32(chunk, sum)
  }
  const digest = Buffer.alloc(DIGEST_BYTES)
  digest.writeBigUInt64LE(BigInt(bytes), 0)
  digest.writeUInt32LE(sum, 8)
  digest.writeUInt32LE(crc32(digest.subarray(0, SUMMED_BYTES)), SUMMED_BYTES)
  return digest
}
