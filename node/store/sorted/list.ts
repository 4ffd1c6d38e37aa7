// The list of files is the root of all stored data. It is kept in two files, each with a line of JSON and its checksum.
import { crc32 } from 'node:zlib'
import type { Gap } from '../../shared/gaps.ts'
import { partitionPoint } from '../../shared/sorted-keys.ts'
import { isBadSector, StoreError } from '../errors.ts'
import { forEachTable, type Table } from '../tables.ts'
import { type Files, readAll, withNewFile, writeAll } from './files.ts'

/** A range of a file, with its CRC-32. */
export interface Extent {
  readonly offset: number
  readonly length: number
  readonly checksum: number
}

/** A sorted file. Keys are in the form of `Key.text`. */
export interface FileInfo {
  readonly name: string
  /** No row is before this key. A merge raises it to hide the rows that it has copied, and then sets `isTrimmed`. */
  readonly first: string
  readonly last: string
  readonly isTrimmed?: true
  /** The size of all keys and values in the file. */
  readonly rowBytes: number
  readonly tombstones: number
  readonly index: Extent
  readonly filter: Extent
  /** The parity of everything before it, and the footer, which ends the file. */
  readonly parity: Extent
}

/** Files in key order, whose ranges do not overlap. A run has at most one version of each key. */
export type Run = readonly FileInfo[]

export interface List {
  readonly format: number
  /** Counts the lists that have been saved. */
  readonly sequence: number
  /** Oldest first. A row hides the versions of its key in all earlier runs. */
  readonly runs: readonly Run[]
  /** The number of live rows in each table. */
  readonly counts: Readonly<Record<Table, number>>
  /** The size of the live rows' keys and values. */
  readonly liveBytes: number
  /** Ranges with many tombstones and no live row, which scans skip. */
  readonly gaps: readonly Gap[]
}

const FORMAT = 1
export const EMPTY_LIST: List = {
  format: FORMAT,
  sequence: 0,
  runs: [],
  counts: forEachTable(() => 0),
  liveBytes: 0,
  gaps: [],
}

export const LIST_FILES: readonly string[] = ['list-1', 'list-2']

export const NEW_LIST_FILE = 'list-new'

/** The name of a job's `index`th file. No two jobs have the same number, unless all files of the first one are gone. */
export function sortedFileName(job: number, index: number): string {
  return `sorted-${job}-${index}`
}

/** Returns the number of the job that wrote a file, or undefined if the name is not that of a sorted file. */
export function jobOf(name: string): number | undefined {
  const job = /^sorted-(\d{1,15})-\d+$/.exec(name)?.[1]
  return job === undefined ? undefined : Number(job)
}

/** Whether a file is a copy of the list, or a sorted file. */
export function isEngineFile(name: string): boolean {
  return LIST_FILES.includes(name) || jobOf(name) !== undefined
}

export function sizeOf({ parity }: FileInfo): number {
  return parity.offset + parity.length
}

/** Whether a run has a file with keys from `from` up to `to`, which is excluded. */
export function overlaps(run: Run, from: string, to: string): boolean {
  const file = run[partitionPoint(run, ({ last }) => last < from)]
  return file !== undefined && file.first < to
}

export function sum(files: readonly FileInfo[], of: (file: FileInfo) => number): number {
  return files.reduce((total, file) => total + of(file), 0)
}

/** The size of the stored rows that are replaced, deleted or trimmed, including tombstones. */
export function garbageBytes({ runs, liveBytes }: List): number {
  return sum(runs.flat(), (file) => file.rowBytes) - liveBytes
}

export function encodeList(list: List): Buffer {
  const line = `${JSON.stringify(list)}\n`
  return Buffer.from(`${line}${crc32(line)}\n`)
}

/** Returns undefined if the bytes are damaged. Throws a StoreError `newer_format` for the list of a later release. */
export function decodeList(bytes: Buffer, place: string): List | undefined {
  const line = bytes.subarray(0, bytes.indexOf('\n') + 1)
  if (line.length === 0 || bytes.toString('latin1', line.length) !== `${crc32(line)}\n`) return undefined
  const list: List = JSON.parse(line.toString())
  if (list.format <= FORMAT) return list
  const message = `${place} was written by a newer release, with files in format ${list.format}; this node reads format ${FORMAT}.`
  throw new StoreError('newer_format', message)
}

/** Like `newestList`. In a new directory, saves an empty list, so that sorted files never exist without one. */
export async function loadList(files: Files, warn: (message: string) => void): Promise<List> {
  const newest = newestList(files, warn)
  if (newest === undefined) await saveList(files, EMPTY_LIST)
  return newest ?? EMPTY_LIST
}

/**
 * Returns the newer of the intact copies, or undefined in a new directory. The copies differ after a crash in `saveList`,
 * or if the disk has lost a write.
 */
export function newestList(files: Files, warn: (message: string) => void): List | undefined {
  const copies = LIST_FILES.flatMap((name) => readList(files, name) ?? [])
  const [newest] = copies.sort((a, b) => b.sequence - a.sequence)
  // A crash while the first list is saved can leave just one copy.
  const isOld = (name: string) => jobOf(name) !== undefined || (LIST_FILES.includes(name) && newest?.sequence !== 0)
  if (!files.names().some(isOld)) return undefined
  if (newest === undefined)
    throw new StoreError('corrupt', `both copies of the list of files in ${files.place} are damaged or missing.`)
  if (copies.length < LIST_FILES.length) warn(damagedCopy(files))
  return newest
}

/** Returns the `sequence` of each copy, or -1 for a copy that is not intact. */
export function sequencesOnDisk(files: Files): readonly number[] {
  return LIST_FILES.map((name) => readList(files, name)?.sequence ?? -1)
}

export function damagedCopy({ place }: Files): string {
  return `a copy of the list of files in ${place} is damaged; no data was lost, and the copy will be rewritten`
}

/** Returns undefined if the copy is missing, unreadable or damaged. */
function readList(files: Files, name: string): List | undefined {
  try {
    return decodeList(readWhole(files, name), files.place)
  } catch (thrown) {
    if (isBadSector(thrown) || ['ENOENT', 'EIO'].includes((thrown as NodeJS.ErrnoException).code ?? ''))
      return undefined
    throw thrown
  }
}

/** Durably replaces both copies. The files in the list must be synced. If this fails, either list may be in effect. */
export async function saveList(files: Files, list: List): Promise<void> {
  const bytes = encodeList(list)
  // A list must not outlive the names of its files.
  await files.syncNames()
  for (const name of LIST_FILES) {
    await withNewFile(files, NEW_LIST_FILE, async (file) => {
      writeAll(file, bytes)
      await file.sync()
    })
    files.rename(NEW_LIST_FILE, name)
  }
  await files.syncNames()
}

function readWhole(files: Files, name: string): Buffer {
  const file = files.open(name)
  try {
    for (let length = 16 * 1024; ; length *= 4) {
      const bytes = Buffer.allocUnsafe(length)
      const count = readAll(file, bytes, 0)
      if (count < length) return bytes.subarray(0, count)
    }
  } finally {
    file.close()
  }
}
