import { createReadStream, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { reasonOf } from '../../shared/reason.ts'
import { syncDirectory } from '../directory.ts'
import { StoreError } from '../errors.ts'
import { beginCopy, COPY_DIRECTORY, DATA_FILE, removeCopy } from './compaction.ts'

// LMDB pages have no checksums, and a damaged page can cause missing rows or a crash. A node therefore writes a digest
// of the whole data file at shutdown and verifies it at startup.
//
// Older Decree versions change the data file without updating the digest. To avoid a stale digest after a downgrade, we
// keep the digest in `COPY_DIRECTORY`, which those versions delete at startup.

const DIGEST_FILE = 'digest'

/**
 * Size of a digest: 8 bytes for the size of the data file, 4 for the file's CRC-32, and 4 for a CRC-32 of the preceding
 * 12 bytes.
 */
const DIGEST_BYTES = 16
const SUMMED_BYTES = 12

/** Size of each read. Reading overlaps with computing the CRC-32 of the previous chunk. */
const READ_BYTES = 2 ** 20

/** Time limit for computing a digest, in ms. If it is exceeded, the node shuts down without writing a digest. */
const DIGEST_MS_MAX = 5_000

/**
 * Writes the digest of the data file, which must be closed. If this takes too long or the disk is full, no digest is
 * written. The next startup then skips the digest check, as it does after a crash.
 */
export async function writeDigest(directory: string): Promise<void> {
  try {
    const digest = await digestOf(join(directory, DATA_FILE), performance.now() + DIGEST_MS_MAX)
    // There is no need to sync the file. If a power failure damages the digest, the next startup ignores it.
    if (digest !== null) writeFileSync(join(beginCopy(directory), DIGEST_FILE), digest)
  } catch {
    removeCopy(directory)
  }
}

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
    const message = `The data file in ${directory} is damaged: it has changed since the node was stopped.`
    throw new StoreError('corrupt', message)
  }
  rmSync(file)
  syncDirectory(join(directory, COPY_DIRECTORY))
}

async function isDigestOf(path: string, digest: Buffer): Promise<boolean> {
  try {
    return (await digestOf(path))?.equals(digest) === true
  } catch (thrown) {
    throw new StoreError('unusable', `${path} cannot be read: ${reasonOf(thrown)}.`, thrown)
  }
}

function isIntact(digest: Buffer): boolean {
  return digest.length === DIGEST_BYTES && digest.readUInt32LE(SUMMED_BYTES) === crc32(digest.subarray(0, SUMMED_BYTES))
}

/** Computes a file's digest. Returns null if the deadline passes first. */
async function digestOf(path: string, deadlineMs = Number.POSITIVE_INFINITY): Promise<Buffer | null> {
  let [bytes, sum] = [0, 0]
  for await (const chunk of createReadStream(path, { highWaterMark: READ_BYTES }) as AsyncIterable<Buffer>) {
    if (performance.now() > deadlineMs) return null
    bytes += chunk.length
    sum = crc32(chunk, sum)
  }
  const digest = Buffer.alloc(DIGEST_BYTES)
  digest.writeBigUInt64LE(BigInt(bytes), 0)
  digest.writeUInt32LE(sum, 8)
  digest.writeUInt32LE(crc32(digest.subarray(0, SUMMED_BYTES)), SUMMED_BYTES)
  return digest
}
