import { createReadStream, existsSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { DATA_FILE, syncDirectory } from '../../directory/directory.ts'
import { StoreError, unreadable } from '../../errors.ts'
import { COPY_DIRECTORY } from '../replace/replacement.ts'

// Releases up to 0.2.0 have no manifest, but write a digest of the whole data file at shutdown. Verifying the digest
// ensures that the first manifest is built from undamaged rows.

const DIGEST_FILE = 'digest'

/**
 * Size of a digest: 8 bytes for the size of the data file, 4 for the file's CRC-32, and 4 for a CRC-32 of the preceding
 * 12 bytes.
 */
const DIGEST_BYTES = 16
const SUMMED_BYTES = 12

/** Size of each read. Reading overlaps with computing the CRC-32 of the previous chunk. */
const READ_BYTES = 2 ** 20

/**
 * Verifies the data file against its digest, and then durably deletes the digest. Does nothing if there is no digest.
 * On a mismatch, keeps the digest and throws a StoreError with the code `corrupt`.
 *
 * Call this before anything modifies the data file.
 */
export async function checkDigest(directory: string): Promise<void> {
  const file = join(directory, COPY_DIRECTORY, DIGEST_FILE)
  if (!existsSync(file)) return
  const digest = readFileSync(file)
  const data = join(directory, DATA_FILE)
  if (isIntact(digest) && existsSync(data) && !(await isDigestOf(data, digest))) {
    const message = `the data file in ${directory} is damaged: it has changed since the node was stopped.`
    throw new StoreError('corrupt', message)
  }
  rmSync(file)
  syncDirectory(join(directory, COPY_DIRECTORY))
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
