import { type FileHandle, open } from 'node:fs/promises'
import { pipeline } from 'node:stream'
import { constants, crc32, createGunzip, gunzipSync } from 'node:zlib'
import type { BackupHead } from './format.ts'
import { OPEN } from './series.ts'
import { undefinedIfMissing } from './whole-file.ts'

// The framing of change files. See "Change files" in docs/internals/formats.md.

const HEADER_BYTES = 28
const CHECKED_BYTES = HEADER_BYTES - 4
/** The first frame fits into this many bytes, with or without compression. */
const START_BYTES = 1_024
/** An uncompressed file cannot begin like this, because its first frame is short. */
const GZIP_MAGIC = Buffer.of(0x1f, 0x8b)

/** A backup and its change files contain every change up to this revision, and every change up to this time. */
export type Coverage = Pick<BackupHead, 'revision' | 'timeMs'>

export type Frame = Coverage & { readonly isFirst: boolean; readonly body: Buffer }

/** Returns a function that encodes the frames of one file, in order. */
export function frameEncoder(): (body: Uint8Array, coverage: Coverage) => Buffer {
  let checksum = 0
  return (body, { revision, timeMs }) => {
    const header = Buffer.alloc(HEADER_BYTES)
    header.writeUInt32LE(body.length, 0)
    header.writeUInt32LE(crc32(body), 4)
    header.writeDoubleLE(revision, 8)
    header.writeDoubleLE(timeMs, 16)
    checksum = crc32(header.subarray(0, CHECKED_BYTES), checksum)
    header.writeUInt32LE(checksum, CHECKED_BYTES)
    return Buffer.concat([header, body])
  }
}

/**
 * Reads a change file in its finished or open form. Ignores a torn end, unless the file is compressed. With `isStartOnly`,
 * the caller must stop after the first frame.
 */
export async function* framesIn(path: string, isStartOnly = false): AsyncGenerator<Frame> {
  // The writer may finish the file between two attempts.
  const file =
    (await open(path).catch(undefinedIfMissing)) ??
    (await open(path + OPEN).catch(undefinedIfMissing)) ??
    (await open(path))
  const chunks = chunksOf(file, isStartOnly)
  let unread: Buffer = Buffer.alloc(0)
  const take = async (bytes: number): Promise<Buffer | undefined> => {
    const parts = [unread]
    for (let length = unread.length; length < bytes; ) {
      const { done, value } = await chunks.next()
      if (done) return undefined
      parts.push(value)
      length += value.length
    }
    const all = parts.length === 1 ? unread : Buffer.concat(parts)
    unread = all.subarray(bytes)
    return all.subarray(0, bytes)
  }
  try {
    let at = 0
    let checksum = 0
    for (let header = await take(HEADER_BYTES); header !== undefined; header = await take(HEADER_BYTES)) {
      checksum = crc32(header.subarray(0, CHECKED_BYTES), checksum)
      if (checksum !== header.readUInt32LE(CHECKED_BYTES)) throw new Error(`it is damaged at byte ${at}`)
      const body = await take(header.readUInt32LE(0))
      if (body === undefined) return
      if (crc32(body) !== header.readUInt32LE(4)) throw new Error(`it is damaged after byte ${at}`)
      yield { isFirst: at === 0, body, revision: header.readDoubleLE(8), timeMs: header.readDoubleLE(16) }
      at += HEADER_BYTES + body.length
    }
  } finally {
    await chunks.return().finally(() => file.close())
  }
}

async function* chunksOf(file: FileHandle, isStartOnly: boolean): AsyncGenerator<Buffer, void> {
  const { buffer, bytesRead } = await file.read({ buffer: Buffer.alloc(START_BYTES), position: 0 })
  const start = buffer.subarray(0, bytesRead)
  const rest = () => file.createReadStream({ start: 0, autoClose: false })
  if (!start.subarray(0, 2).equals(GZIP_MAGIC)) return yield* bytesRead < START_BYTES || isStartOnly ? [start] : rest()
  try {
    // A stream costs several times as much, and most files are needed only for their first frame.
    if (isStartOnly) yield gunzipSync(start, { finishFlush: constants.Z_SYNC_FLUSH })
    else if (bytesRead < START_BYTES) return yield gunzipSync(start)
    // The iteration receives any error.
    else return yield* pipeline(rest(), createGunzip({ chunkSize: 64 * 1024 }), () => {})
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code !== 'Z_BUF_ERROR') throw code?.startsWith('Z_') ? new Error('it is damaged') : error
  }
  throw new Error('it is truncated')
}
