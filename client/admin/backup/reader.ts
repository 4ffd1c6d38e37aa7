import { createHash } from 'node:crypto'
import { type FileHandle, open } from 'node:fs/promises'
import { pipeline } from 'node:stream'
import { createGunzip } from 'node:zlib'
import type { PatchEntry } from '../../../proto/gen/decree/v1/record.ts'
import { invalid } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import { systemReason } from '../words.ts'
import { type BackupHead, type BackupTrailer, LineError, parseEntry, parseHead, parseTrailer } from './format.ts'

const MiB = 2 ** 20

/** The maximum line length. A value can be up to 2 MiB, and JSON escaping can make it six times as large. */
const LINE_BYTES_MAX = 16 * MiB
/** How much text is decompressed and parsed at a time. */
const CHUNK_BYTES = 256 * 1024
const LINE_BREAK = 10

/** An open backup file that has been fully validated. */
export interface BackupFile {
  readonly head: BackupHead
  readonly trailer: BackupTrailer
  /** Identifies the state if it was selected from a directory of backups. */
  readonly recovered?: { readonly revision: number; readonly time: Date }
  /** Rereads and revalidates the entries, in key order. Throws the same errors as `openBackup`. */
  read(): AsyncIterable<readonly PatchEntry[]>
  close(): Promise<void>
}

/**
 * Opens a backup and validates the whole file. Throws a DecreeError with a one-sentence message if the file cannot be
 * read or is not an intact backup in a supported format.
 */
export async function openBackup(path: string, onChecked?: (entries: number) => void): Promise<BackupFile> {
  const file = await openFile(path)
  try {
    const entries = read(path, file)
    let next = await entries.next()
    for (let count = 0; next.done !== true; next = await entries.next()) {
      count += next.value.length
      onChecked?.(count)
    }
    return { ...next.value, read: () => read(path, file), close: () => file.close() }
  } catch (error) {
    await file.close()
    throw error
  }
}

/** Reads only the header of a backup. Throws the same errors as `openBackup`. */
export async function readBackupHead(path: string): Promise<BackupHead> {
  const file = await openFile(path)
  try {
    for await (const [line] of linesOf(path, file)) if (line !== undefined) return headOf(path, line.toString())
    throw unusableBackupError(path, TRUNCATED)
  } finally {
    await file.close()
  }
}

function openFile(path: string): Promise<FileHandle> {
  return open(path, 'r').catch((error: unknown) => {
    throw unusableBackupError(path, `cannot be read: ${systemReason(error)}`)
  })
}

type Checked = Pick<BackupFile, 'head' | 'trailer'>

async function* read(path: string, file: FileHandle): AsyncGenerator<readonly PatchEntry[], Checked> {
  const hash = createHash('sha256')
  let head: BackupHead | undefined
  let trailer: BackupTrailer | undefined
  let [lines, count, lastKey] = [0, 0, '']
  for await (const chunk of linesOf(path, file)) {
    const entries: PatchEntry[] = []
    for (const bytes of chunk) {
      lines += 1
      if (trailer !== undefined) throw corruptBackupError(path, `line ${lines} follows the end marker`)
      const line = bytes.toString()
      if (head === undefined) head = headOf(path, line)
      else trailer = parseTrailer(line) ?? undefined
      if (trailer !== undefined) continue
      hash.update(bytes)
      if (lines === 1) continue
      const entry = entryOf(path, line, lines, lastKey)
      entries.push(entry)
      lastKey = entry.key
    }
    count += entries.length
    if (entries.length > 0) yield entries
  }
  if (head === undefined || trailer === undefined) throw unusableBackupError(path, TRUNCATED)
  if (trailer.entries !== count) throw corruptBackupError(path, `it has ${count} of ${trailer.entries} entries`)
  if (trailer.sha256 !== hash.digest('hex')) throw corruptBackupError(path, 'its checksum does not match')
  return { head, trailer }
}

function headOf(path: string, line: string): BackupHead {
  const head = parseHead(line)
  if (head === null) throw unusableBackupError(path, NOT_A_BACKUP)
  if (typeof head !== 'number') return head
  throw unusableBackupError(
    path,
    `is a backup in format ${head}, which is unsupported; use the Decree release that wrote it`,
  )
}

function entryOf(path: string, line: string, number: number, before: string): PatchEntry {
  try {
    return parseEntry(line, before)
  } catch (error) {
    if (error instanceof LineError || error instanceof DecreeError) {
      throw corruptBackupError(
        path,
        `line ${number} ${error instanceof LineError ? error.message : `is invalid: ${error.message}`}`,
      )
    }
    throw error
  }
}

/**
 * Yields the lines of the decompressed file, including their line breaks. Lines come in batches, because yielding them
 * one by one is much slower.
 */
async function* linesOf(path: string, file: FileHandle): AsyncGenerator<readonly Buffer[]> {
  // Pipeline errors surface in the loop below.
  const text = pipeline(bytesOf(file), createGunzip({ chunkSize: CHUNK_BYTES }), () => undefined)
  let rest: Buffer[] = []
  let restBytes = 0
  try {
    for await (const chunk of text as AsyncIterable<Buffer>) {
      const lines: Buffer[] = []
      let from = 0
      for (let at = chunk.indexOf(LINE_BREAK); at >= 0; at = chunk.indexOf(LINE_BREAK, from)) {
        const end = chunk.subarray(from, at + 1)
        lines.push(rest.length === 0 ? end : Buffer.concat([...rest, end]))
        rest = []
        restBytes = 0
        from = at + 1
      }
      rest.push(chunk.subarray(from))
      restBytes += chunk.length - from
      if (restBytes > LINE_BYTES_MAX) throw unusableBackupError(path, NOT_A_BACKUP)
      yield lines
    }
  } catch (error) {
    throw error instanceof DecreeError ? error : translateReadError(path, error)
  }
  if (restBytes > 0) throw unusableBackupError(path, TRUNCATED)
}

/** Reads the file from the start, and leaves it open. A read stream would close the file on reaching the end. */
async function* bytesOf(file: FileHandle): AsyncGenerator<Buffer> {
  let position = 0
  for (;;) {
    const { buffer, bytesRead } = await file.read(Buffer.alloc(CHUNK_BYTES), 0, CHUNK_BYTES, position)
    if (bytesRead === 0) return
    position += bytesRead
    yield buffer.subarray(0, bytesRead)
  }
}

/** Converts a zlib or file system error to a DecreeError. */
function translateReadError(path: string, error: unknown): DecreeError {
  const code = error instanceof Error && 'code' in error ? error.code : undefined
  if (code === 'Z_BUF_ERROR') return unusableBackupError(path, TRUNCATED)
  if (error instanceof Error && error.message === 'incorrect header check')
    return unusableBackupError(path, NOT_A_BACKUP)
  if (typeof code === 'string' && code.startsWith('Z_')) return corruptBackupError(path, 'it cannot be decompressed')
  return unusableBackupError(path, `cannot be read: ${systemReason(error)}`)
}

const NOT_A_BACKUP = 'is not a backup; specify a file written by `decree-client backup`'
const TRUNCATED = 'is incomplete: the file is truncated; copy it again, or use another backup'

function corruptBackupError(path: string, why: string): DecreeError {
  return unusableBackupError(path, `is damaged: ${why}; copy it again, or use another backup`)
}

function unusableBackupError(path: string, why: string): DecreeError {
  return invalid(`${path} ${why}`)
}
