import { createHash } from 'node:crypto'
import { type FileHandle, open } from 'node:fs/promises'
import { pipeline } from 'node:stream'
import { createGunzip } from 'node:zlib'
import type { PatchEntry } from '../../../proto/gen/decree/v1/record.ts'
import { MiB } from '../../../proto/util/size.ts'
import { BACKUP_ENTRY_SUBJECT } from '../../../proto/wire/error-codes.ts'
import { DecreeError } from '../../errors.ts'
import { TemporaryFileError } from '../change-sorter.ts'
import { systemReason } from '../words.ts'
import { type BackupHead, type BackupTrailer, EntryLines, LineError, parseHead, parseTrailer } from './format.ts'

/** The maximum line length. A value can be up to 2 MiB, and JSON escaping can make it six times as large. */
const LINE_BYTES_MAX = 16 * MiB
/** How much text is decompressed and parsed at a time. */
const CHUNK_BYTES = 256 * 1024
const LINE_BREAK = 10
/** The third character of the trailer. Only lines that have it are worth parsing as a trailer. */
const TRAILER_LETTER = 'e'.charCodeAt(0)

/** An open backup file whose checksum has been verified. */
export interface BackupFile {
  readonly head: BackupHead
  readonly trailer: BackupTrailer
  /** False if no entry has an owner. */
  readonly mayHaveOwners: boolean
  /** Identifies the state if it was selected from a directory of backups. */
  readonly recovered?: { readonly revision: number; readonly time: Date }
  /**
   * Rereads the file, and parses its entries in key order. Throws the same errors as `openBackup`, and a DecreeError
   * for an invalid entry.
   */
  read(): AsyncIterable<readonly PatchEntry[]>
  close(): Promise<void>
}

/** Callbacks for the pass that verifies a backup. */
export interface BackupCheck {
  /** `share` is the part of the file that has been read, from 0 to 1. */
  readonly onChecked?: ((entries: number, share: number) => void) | undefined
  /** `read` parses the rest of the entry, which takes much longer than finding its key. */
  readonly onKey?: ((key: string, read: () => PatchEntry) => void) | undefined
}

/**
 * Opens a backup and verifies its checksum, without parsing the entries. Throws a DecreeError with a one-sentence
 * message if the file cannot be read or is not an intact backup in a supported format.
 */
export async function openBackup(path: string, { onChecked, onKey }: BackupCheck = {}): Promise<BackupFile> {
  const file = await openFile(path)
  try {
    const { size } = await file.stat()
    let share = 0
    const blocks = checkedBlocks(path, file, (bytes) => (share = bytes / size))
    let mayHaveOwners = false
    let next = await blocks.next()
    for (; next.done !== true; next = await blocks.next()) {
      // The search for `"owner"` is several times as fast if it begins with a rare character.
      mayHaveOwners ||= next.value.text.includes('wner"')
      if (onKey !== undefined)
        parseLines(path, next.value, (lines, start, end) =>
          onKey(lines.key(start, end), () => lines.entry(start, end, '')),
        )
      onChecked?.(next.value.entries, share)
    }
    return {
      ...next.value,
      mayHaveOwners,
      read: () => read(path, file),
      close: () => file.close(),
    }
  } catch (error) {
    await file.close()
    throw error
  }
}

/** Like `openBackup`, but also checks that every entry is valid. */
export async function openValidBackup(path: string, onValid?: (entries: number) => void): Promise<BackupFile> {
  const backup = await openBackup(path)
  try {
    let entries = 0
    for await (const page of backup.read()) {
      entries += page.length
      onValid?.(entries)
    }
    return backup
  } catch (error) {
    await backup.close()
    throw error
  }
}

/** Reads only the header of a backup. Throws the same errors as `openBackup`. */
export async function readBackupHead(path: string): Promise<BackupHead> {
  const file = await openFile(path)
  try {
    for await (const text of blocksOf(path, file))
      return headOf(path, text.toString('utf8', 0, text.indexOf(LINE_BREAK)))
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

/** Receives the number of the file's bytes that have been decompressed. */
type OnRead = (bytes: number) => void
type Checked = Pick<BackupFile, 'head' | 'trailer'>

/** Consecutive entry lines, with their line breaks. */
interface Block {
  readonly text: Buffer
  /** The number of the first line in the file, counted from 1. */
  readonly firstLine: number
  /** The number of entries up to the end of the block. */
  readonly entries: number
}

async function* read(path: string, file: FileHandle): AsyncGenerator<readonly PatchEntry[]> {
  let lastKey = ''
  for await (const block of checkedBlocks(path, file)) {
    yield parseLines(path, block, (lines, start, end) => {
      const entry = lines.entry(start, end, lastKey)
      lastKey = entry.key
      return entry
    })
  }
}

/** Yields the lines between the header and the trailer. Throws at the end if they do not match the trailer. */
async function* checkedBlocks(path: string, file: FileHandle, onRead?: OnRead): AsyncGenerator<Block, Checked> {
  const hash = createHash('sha256')
  let head: BackupHead | undefined
  let trailer: BackupTrailer | undefined
  let entries = 0
  for await (const text of blocksOf(path, file, onRead)) {
    const start = head === undefined ? text.indexOf(LINE_BREAK) + 1 : 0
    head ??= headOf(path, text.toString('utf8', 0, start))
    const firstLine = entries + 2
    let end = start
    for (let at = start; at < text.length; ) {
      if (trailer !== undefined) throw corruptBackupError(path, `line ${entries + 3} follows the end marker`)
      const next = text.indexOf(LINE_BREAK, at) + 1
      if (text[at + 2] === TRAILER_LETTER) trailer = parseTrailer(text.toString('utf8', at, next)) ?? undefined
      at = next
      if (trailer !== undefined) continue
      entries += 1
      end = next
    }
    hash.update(text.subarray(0, end))
    if (end > start) yield { text: text.subarray(start, end), firstLine, entries }
  }
  if (head === undefined || trailer === undefined) throw unusableBackupError(path, TRUNCATED)
  if (trailer.entries !== entries) throw corruptBackupError(path, `it has ${entries} of ${trailer.entries} entries`)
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

/** Calls `parse` for each line, and adds the line's number to an error. */
function parseLines<T>(
  path: string,
  { text, firstLine }: Block,
  parse: (lines: EntryLines, start: number, end: number) => T,
): T[] {
  const parsed: T[] = []
  try {
    const lines = new EntryLines(text.toString())
    for (let at = 0; at < lines.text.length; ) {
      const end = lines.text.indexOf('\n', at)
      parsed.push(parse(lines, at, end))
      at = end + 1
    }
    return parsed
  } catch (error) {
    if (error instanceof TemporaryFileError || !(error instanceof LineError || error instanceof DecreeError))
      throw error
    const why = error instanceof LineError ? error.message : `is invalid: ${error.message}`
    throw corruptBackupError(path, `line ${firstLine + parsed.length} ${why}`, BACKUP_ENTRY_SUBJECT)
  }
}

/** Yields the decompressed file in blocks of one or more whole lines. */
async function* blocksOf(path: string, file: FileHandle, onRead?: OnRead): AsyncGenerator<Buffer> {
  // Pipeline errors surface in the loop below.
  const text = pipeline(bytesOf(file), createGunzip({ chunkSize: CHUNK_BYTES }), () => undefined)
  let rest: Buffer[] = []
  let restBytes = 0
  try {
    for await (const chunk of text as AsyncIterable<Buffer>) {
      onRead?.(text.bytesWritten)
      const end = chunk.lastIndexOf(LINE_BREAK) + 1
      if (end > 0) {
        yield Buffer.concat([...rest, chunk.subarray(0, end)])
        rest = []
        restBytes = 0
      }
      rest.push(chunk.subarray(end))
      restBytes += chunk.length - end
      if (restBytes > LINE_BYTES_MAX) throw unusableBackupError(path, NOT_A_BACKUP)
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

function corruptBackupError(path: string, why: string, subject?: string): DecreeError {
  return unusableBackupError(path, `is damaged: ${why}; copy it again, or use another backup`, subject)
}

function unusableBackupError(path: string, why: string, subject?: string): DecreeError {
  return new DecreeError('invalid_argument', `${path} ${why}`, { subject })
}
